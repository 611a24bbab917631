#!/usr/bin/python3
"""slow_tpm.py tss|qemu SOCKET SWTPM-SOCKET: makes a software TPM as slow as a chip.

Each command takes the milliseconds in the file SOCKET.delay, which may change at any time, even during a command.
Making an RSA primary key also takes those in SOCKET.rsa, and one kind of command those in a file such as SOCKET.Quote. A
missing file means 0.

tss:  SOCKET is for "swtpm:path=SOCKET". There is no kernel on that way, so the relay also waits for the commands that
      Linux's resource manager would add: it loads, saves and flushes a program's objects around each command, and loads
      and saves its sessions.
qemu: SOCKET is for QEMU's "-tpmdev emulator", and SWTPM-SOCKET is swtpm's control socket.

The relay prints a line for each command: its name or code, and how many commands the chip gets for it.
"""

import socket
import struct
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

HEADER = struct.Struct(">HII")
NAMES = {
    0x120: "EvictControl",
    0x131: "CreatePrimary",
    0x134: "NV_Increment",
    0x144: "Startup",
    0x147: "ActivateCredential",
    0x14E: "NV_Read",
    0x157: "Load",
    0x158: "Quote",
    0x161: "ContextLoad",
    0x165: "FlushContext",
    0x176: "StartAuthSession",
    0x17E: "PCR_Read",
}
ALGORITHM_RSA = 1
TRANSIENT_OBJECT = 0x80


def word(message: bytes, offset: int, size: int = 4) -> int:
    return int.from_bytes(message[offset : offset + size], "big")


def receive(connection: socket.socket) -> bytes:
    """Returns a whole command or response, or nothing if the other end has hung up."""
    header = connection.recv(HEADER.size, socket.MSG_WAITALL)
    if len(header) < HEADER.size:
        return b""
    rest = word(header, 2) - HEADER.size
    return header + (connection.recv(rest, socket.MSG_WAITALL) if rest > 0 else b"")


def connect(path: str) -> socket.socket:
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(path)
    return connection


def makes_rsa_key(command: bytes) -> bool:
    """The template of a CreatePrimary follows a handle, the authorization and the sensitive part."""
    sensitive = HEADER.size + 8 + word(command, HEADER.size + 4)
    template = sensitive + 2 + word(command, sensitive, 2)
    return word(command, template + 2, 2) == ALGORITHM_RSA


class Chip:
    def __init__(self, path: str, has_manager: bool) -> None:
        self.path = path
        self.has_manager = has_manager
        self.handles: set[int] = set()

    def wait(self, setting: str, times: int) -> None:
        start = time.monotonic()
        while True:
            try:
                milliseconds = int(Path(f"{self.path}.{setting}").read_text() or 0)
            except FileNotFoundError:
                milliseconds = 0
            left = start + times * milliseconds / 1000 - time.monotonic()
            if left <= 0:
                return
            time.sleep(min(left, 0.5))

    def manage(self, name: str, command: bytes, response: bytes) -> int:
        """Returns how many commands the resource manager adds to this one."""
        loads = len(self.handles)
        if word(response, 6) == 0:
            if name in ("CreatePrimary", "Load", "ContextLoad", "StartAuthSession"):
                self.handles.add(word(response, HEADER.size))
            elif name == "Startup":
                self.handles.clear()
            elif name == "FlushContext":
                self.handles.discard(word(command, HEADER.size))
                loads += 1  # The manager finds out by trying to save it.
        return loads + sum(2 if handle >> 24 == TRANSIENT_OBJECT else 1 for handle in self.handles)

    def serve(self, client: socket.socket, exchange: Callable[[bytes], bytes]) -> None:
        with client, suppress(OSError):
            while command := receive(client):
                name = NAMES.get(word(command, 6), hex(word(command, 6)))
                is_rsa = name == "CreatePrimary" and makes_rsa_key(command)
                response = exchange(command)
                if not response:
                    return
                count = 1 + (self.manage(name, command, response) if self.has_manager else 0)
                print(f"{name}-RSA" if is_rsa else name, count, flush=True)
                self.wait("delay", count)
                self.wait("rsa", int(is_rsa))
                self.wait(name, 1)
                client.sendall(response)


def ask(tpm: socket.socket, command: bytes) -> bytes:
    tpm.sendall(command)
    return receive(tpm)


def relay_tss(listener: socket.socket, chip: Chip, tpm_path: str) -> None:
    def exchange(command: bytes) -> bytes:
        with connect(tpm_path) as tpm:
            return ask(tpm, command)

    while True:
        chip.serve(listener.accept()[0], exchange)


def copy(source: socket.socket, sink: socket.socket) -> None:
    with suppress(OSError):
        while data := source.recv(4096):
            sink.sendall(data)
        sink.shutdown(socket.SHUT_RDWR)


def relay_qemu(listener: socket.socket, chip: Chip, control_path: str) -> None:
    """QEMU passes the socket for commands over the control channel. swtpm gets another one in its place."""
    qemu, control = listener.accept()[0], connect(control_path)
    ours, theirs = socket.socketpair()
    threading.Thread(target=copy, args=(control, qemu), daemon=True).start()
    while True:
        data, descriptors, _, _ = socket.recv_fds(qemu, 4096, 1)
        if not data:
            return
        if not descriptors:
            control.sendall(data)
            continue
        client = socket.socket(fileno=descriptors[0])
        client.setblocking(True)
        threading.Thread(target=chip.serve, args=(client, lambda command: ask(ours, command)), daemon=True).start()
        socket.send_fds(control, [data], [theirs.fileno()])
        theirs.close()


def main() -> None:
    if len(sys.argv) != 4 or sys.argv[1] not in ("tss", "qemu"):
        sys.exit(__doc__)
    mode, path, tpm_path = sys.argv[1:]
    if mode == "tss":
        Path(f"{path}.ctrl").unlink(missing_ok=True)
        Path(f"{path}.ctrl").symlink_to(f"{tpm_path}.ctrl")
    # Callers wait for the socket, so it appears only when it listens.
    listener = socket.create_server(f"{path}.new", family=socket.AF_UNIX)
    Path(f"{path}.new").replace(path)
    relay = relay_tss if mode == "tss" else relay_qemu
    relay(listener, Chip(path, has_manager=mode == "tss"), tpm_path)


main()

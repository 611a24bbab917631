"""Runs the programs for one sequence: the hosts, tccpctl and the guests' consoles."""
import json
import os
import re
import select
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

Reading = dict[str, tuple[int | str, ...]]  # The stamps of each disk. A damaged block is a word.

PATIENCE_S = int(os.environ.get("TCCP_PATIENCE_S", 120))


class Failure(Exception):
    """The sequence has failed."""


class NotYet(Failure):
    """This is a failure only if it persists."""


class Refused(NotYet):
    def __init__(self, command: str, status: int, errors: str) -> None:
        super().__init__(f"`{command}` exited with {status}: {' '.join(errors.split())}")
        code = re.search(r'"code": "(.*?)"', errors)
        self.code = code and code[1]


def patiently(action: Callable[..., object], *arguments: object) -> object:
    deadline = time.monotonic() + PATIENCE_S
    pause_s = 0.1
    while True:
        try:
            return action(*arguments)
        except NotYet as reason:
            if time.monotonic() > deadline:
                raise Failure(f"after {PATIENCE_S} s: {reason}") from None
        time.sleep(pause_s)
        pause_s = min(pause_s * 1.3, 3)


def stamps_of(disk: bytes) -> tuple[int | str, ...]:
    """The layout is that of guest.c."""
    blocks = (disk[cluster << 16:][:512] for cluster in range(1, 5))
    return tuple(int.from_bytes(block[:4], "little") if block == block[:4] * 128 else "torn" for block in blocks)


class Cloud:
    def __init__(self, kind: str) -> None:
        self.kind = kind
        self.directory = Path(tempfile.mkdtemp(prefix="tccp-test-", dir=os.environ.get("TCCP_TEST_TMP", "/tmp")))
        self.request_count = 0

    def log(self, text: str) -> None:
        with open(self.directory / "transcript", "a", encoding="utf-8") as transcript:
            print(time.strftime("%T", time.gmtime()), " ".join(text.split()), file=transcript)

    def hosts(self, *arguments: str) -> None:
        result = subprocess.run([Path(__file__).with_name("hosts"), self.kind, *arguments], cwd=self.directory,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if result.returncode != 0:
            raise Failure(f"`hosts {' '.join(arguments)}` failed:\n{result.stdout[-1500:]}")

    def spawn(self, user: str, arguments: list[str], **options: Any) -> subprocess.Popen[Any]:
        ports = re.findall(r"member \S+ (\d+)", (self.directory / "hosts").read_text())
        environment = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        environment.update(HOME=str(self.directory), TCCP_IDENTITY=f"{user}.key",
                           TCCP_ADDR=",".join(f"127.0.0.1:{port}" for port in ports),
                           TCCP_PERIMETER=(self.directory / "id").read_text().strip())
        self.log(f"{user}$ {' '.join(arguments)}")
        return subprocess.Popen([os.environ["TOP_BUILDDIR"] + "/cli/tccpctl", *arguments], cwd=self.directory,
                                env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, **options)

    def run(self, user: str, command: str) -> Any:
        process = self.spawn(user, [*command.split(), "-o", "json"], stderr=subprocess.PIPE, text=True)
        output, errors = process.communicate()
        if process.returncode != 0:
            self.log(errors)
            raise Refused(command, process.returncode, errors)
        return json.loads(output or "null")

    def customer(self, command: str) -> Any:
        try:
            return self.run("carol", command)
        except Refused as refusal:
            # This follows the hint. The caller then repeats its step.
            if refusal.code == "owners-outdated":
                self.run("carol", "vm owner restore")
            raise

    def colleague(self, command: str) -> Any:
        if not (self.directory / "dave.key.crt").exists():
            self.run("dave", "user enroll")
        return self.run("dave", command)

    def operator(self, command: str) -> Any:
        return self.run("operator", command)

    def epoch(self, backup: str = ".") -> str:
        return (self.directory / backup / "epoch").read_text()

    def unseal(self, backup: str) -> Reading:
        """Returns what a guest would read from the disks of a backup."""
        self.customer(f"image unseal {backup} --out {backup}.plain --format raw")
        return {file.stem.removeprefix("data-"): stamps_of(file.read_bytes())
                for file in self.directory.glob(f"{backup}.plain/*.raw")}

    def guest(self, vm: str, serial: str = "none", block: str = "0", stamp: str = "0") -> Reading:
        """Has the guest write that block, if any. Returns what it then reads from all its disks."""
        self.request_count += 1
        request = f"!{self.request_count} {serial} {block} {stamp} ".encode()
        output = b""
        with self.spawn("carol", ["vm", "console", vm], stderr=subprocess.STDOUT, bufsize=0) as console:
            assert console.stdin and console.stdout
            try:
                console.stdin.write(request)
                while not (answer := re.search(rb"<%d (.*?)>" % self.request_count, output)):
                    more = console.stdout.read(4096) if select.select([console.stdout], [], [], 10)[0] else b""
                    if not more:
                        raise BrokenPipeError
                    output += more
            except BrokenPipeError:
                raise NotYet(f"the guest of {vm} does not answer: {output[-300:]!r}") from None
            finally:
                console.kill()
        self.log(answer[1].decode())
        return {name: tuple(int(word) if word.isdigit() else word for word in blocks.split(","))
                for name, blocks in re.findall(r"(\S+)=(\S+),", answer[1].decode())}

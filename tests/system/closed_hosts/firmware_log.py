#!/usr/bin/python3
"""firmware_log.py QUIRK... <LOG >LOG: gives a boot log of OVMF the quirks of servers' firmware.

The log must have only the SHA-256 bank. The function of each quirk says where it has been seen.
"""

import hashlib
import struct
import sys
import uuid
from collections.abc import Callable
from typing import NamedTuple

SEPARATOR, VARIABLE, APPLICATION = 0x4, 0x80000001, 0x80000003
DRIVER, ACTION, BLOB, AUTHORITY = 0x80000004, 0x80000007, 0x80000008, 0x800000E0
CALLING = b"Calling EFI Application from Boot Option"
RETURNING = b"Returning from EFI Application from Boot Option"
SHA256 = 0xB


class Event(NamedTuple):
    pcr: int
    type: int
    digest: bytes
    data: bytes


Log = list[Event]


def measured(pcr: int, kind: int, data: bytes) -> Event:
    return Event(pcr, kind, hashlib.sha256(data).digest(), data)


def application(node_subtype: int, name: bytes) -> Event:
    path = struct.pack("<BBH", 4, node_subtype, 4 + len(name)) + name + b"\x7f\xff\x04\x00"
    data = struct.pack("<24xQ", len(path)) + path
    return Event(4, APPLICATION, hashlib.sha256(b"MZ\0" + name).digest(), data)


def from_file(path: str) -> Event:
    return application(4, (path + "\0").encode("utf-16le"))


def before(log: Log, pcr: int, kind: int | None, *events: Event) -> Log:
    """Inserts the events before the first one of that PCR and, unless it is None, of that type."""
    at = next(i for i, event in enumerate(log) if event.pcr == pcr and kind in (None, event.type))
    return [*log[:at], *events, *log[at:]]


def silent(log: Log) -> Log:
    """Supermicro and Lenovo do not note that they call a boot option."""
    return [event for event in log if event.data != CALLING]


def misplaced(log: Log) -> Log:
    """HPE notes it in PCR 5."""
    return [event._replace(pcr=5) if event.data == CALLING else event for event in log]


def other_firmware(log: Log) -> Log:
    """Another model has other code."""
    return before(log, 0, SEPARATOR, measured(0, BLOB, bytes(16)))


def codeless(log: Log) -> Log:
    """Some Supermicro boards measure only a version into PCR 0."""
    return [event for event in log if event.type != BLOB]


def vendor(log: Log) -> Log:
    """Dell starts an application of its own before any boot option."""
    return before(log, 4, None, from_file("\\efi\\Vendor\\Services.efi"))


def setup(log: Log) -> Log:
    """EDK II's setup is an application in the firmware's volume."""
    return before(log, 4, None, application(6, uuid.UUID("462caa21-7614-4503-836e-8ab6f4662331").bytes_le))


def shell(log: Log) -> Log:
    """A shell that runs as a SysPrep option, before the separator."""
    return before(log, 4, None, from_file("\\EFI\\tools\\Shell.efi"))


def network_program(log: Log) -> Log:
    """The first boot option starts a program, which gives up."""
    return before(log, 7, AUTHORITY, from_file("\\pxe.efi"), measured(4, ACTION, RETURNING), measured(4, ACTION, CALLING))


def network_first(log: Log) -> Log:
    """The first boot option finds nothing to start."""
    return before(log, 7, AUTHORITY, measured(4, ACTION, RETURNING), measured(4, ACTION, CALLING))


def late_driver(log: Log) -> Log:
    """An option ROM, which another certificate accepts, is loaded after the separator."""
    return before(log, 7, AUTHORITY, measured(7, AUTHORITY, b"a NIC's signer"), measured(2, DRIVER, b"a NIC's ROM"))


def driver(log: Log) -> Log:
    """A `Driver####` option loads a file from the drive, which the operator has signed."""
    return before(log, 2, None, from_file("\\EFI\\operator\\extra.efi")._replace(pcr=2, type=DRIVER))


def option(log: Log, number: str) -> Log:
    """Version 1.06 of the TCG's profile names the option."""
    at = max(i for i, event in enumerate(log) if event.type == APPLICATION)
    return [*log[:at], measured(4, ACTION, f"Booting to Boot{number} Option".encode()), *log[at:]]


def no_variables(log: Log) -> Log:
    """The Supermicro X11SCH does not measure Secure Boot's variables."""
    return [event for event in log if (event.pcr, event.type) != (7, VARIABLE)]


def secure_boot_off(log: Log) -> Log:
    name = "SecureBoot".encode("utf-16le")
    return [measured(7, VARIABLE, event.data[:-1] + b"\0") if name + b"\1" in event.data else event for event in log]


def debug(log: Log) -> Log:
    return before(log, 7, SEPARATOR, measured(7, ACTION, b"UEFI Debug Mode"))


QUIRKS: dict[str, Callable[[Log], Log]] = {
    quirk.__name__: quirk
    for quirk in (silent, misplaced, other_firmware, codeless, vendor, setup, shell, network_program, network_first,
                  late_driver, driver, no_variables, secure_boot_off, debug)
}


def main() -> None:
    content = sys.stdin.buffer.read()
    header_size = offset = 32 + struct.unpack_from("<I", content, 28)[0]
    log: Log = []
    while offset < len(content):
        pcr, kind, digest, size = struct.unpack_from("<II6x32sI", content, offset)
        offset += 50 + size
        log.append(Event(pcr, kind, digest, content[offset - size : offset]))
    for name in sys.argv[1:]:
        log = option(log, name.removeprefix("option=")) if name.startswith("option=") else QUIRKS[name](log)
    sys.stdout.buffer.write(content[:header_size])
    for event in log:
        sys.stdout.buffer.write(struct.pack("<IIIH32sI", event.pcr, event.type, 1, SHA256, event.digest, len(event.data)))
        sys.stdout.buffer.write(event.data)


main()

"""Approvals as an operator can write them, and a key holder who reviews them with the real tccpctl.

The messages are read through proto/*.proto, so that the tests meet every field that is added later.
"""

import hashlib
import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple, Union

Value = Union[int, bytes, "Message"]
Message = dict[str, list[Value]]


class Field(NamedTuple):
    name: str
    number: int
    kind: str
    is_repeated: bool


def schema_read() -> dict[str, list[Field]]:
    schema = {}
    for name in ("approval", "perimeter", "policy"):
        text = re.sub(r"//.*", "", Path(os.environ["TOP_SRCDIR"], "proto", name + ".proto").read_text())
        for message, body in re.findall(r"message (\w+) \{(.*?)\}", text, re.S):
            fields = re.findall(r"(repeated )?(\w+) (\w+) = (\d+);", body)
            schema[message] = sorted(
                (Field(field, int(number), kind, bool(repeated)) for repeated, kind, field, number in fields),
                key=lambda field: field.number,
            )
    return schema


SCHEMA = schema_read()


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def varint_read(content: bytes, at: int) -> tuple[int, int]:
    number = shift = 0
    while True:
        number |= (content[at] & 127) << shift
        at, shift = at + 1, shift + 7
        if content[at - 1] < 128:
            return number, at


def decode(kind: str, content: bytes) -> Message:
    fields = {field.number: field for field in SCHEMA[kind]}
    message: Message = {field.name: [] for field in SCHEMA[kind]}
    at = 0
    while at < len(content):
        tag, at = varint_read(content, at)
        number, at = varint_read(content, at)
        field = fields[tag >> 3]
        value: Value = number
        if tag & 7 == 2:
            part, at = content[at : at + number], at + number
            value = decode(field.kind, part) if field.kind in SCHEMA else part
        message[field.name].append(value)
    return message


def encode(kind: str, message: Message) -> bytes:
    content = b""
    for field in SCHEMA[kind]:
        for value in message.get(field.name, []):
            if value in (0, b"") and not field.is_repeated:
                continue
            if isinstance(value, int):
                content += varint(field.number << 3) + varint(value)
            else:
                part = value if isinstance(value, bytes) else encode(field.kind, value)
                content += varint(field.number << 3 | 2) + varint(len(part)) + part
    return content


def parts(message: Message, name: str) -> list[Message]:
    return [value for value in message[name] if isinstance(value, dict)]


def strings(message: Message, name: str) -> list[bytes]:
    return [value for value in message[name] if isinstance(value, bytes)]


def number_of(message: Message, name: str) -> int:
    return next((value for value in message[name] if isinstance(value, int)), 0)


def policy_named(manifest: Message, name: bytes) -> Message:
    return next(policy for policy in parts(manifest, "policies") if policy["name"] == [name])


def member_values(versions: list[int]) -> dict[int, set[bytes]]:
    """Joins the policies that `policy predict` has written for single member images."""
    values: dict[int, set[bytes]] = {}
    for version in versions:
        for pcr, value in re.findall(r"pcr (\d+) = (\w+)", Path(f"member-{version}.policy").read_text()):
            values.setdefault(int(pcr), set()).add(bytes.fromhex(value))
    return values


def manifest_draft(version: int, members: dict[int, set[bytes]], sets: list[bytes]) -> Message:
    document = strings(decode("SignedDocument", Path("template.signed").read_bytes()), "document")[0]
    manifest = decode("PerimeterManifest", document)
    manifest["version"] = [version]
    policy_named(manifest, b"members")["pcrs"] = [
        {"pcr": [pcr], "values": [*sorted(members[pcr])]} for pcr in sorted(members)
    ]
    references_set(manifest, sets)
    return manifest


def references_set(manifest: Message, sets: list[bytes]) -> None:
    digests = sorted({hashlib.sha256(content).digest() for content in sets})
    policy_named(manifest, b"compute")["references"] = [
        {"digest": [digest], "not_after_s": [], "staged": []} for digest in digests
    ]


def approval_draft(manifest: Message, sets: list[bytes], members: list[int], nodes: list[int]) -> Message:
    # The manifest may be in any form that `ete sign` reads, and this one can hold what a text cannot.
    document = encode("SignedDocument", {"document": [encode("PerimeterManifest", manifest)]})
    return decode("Approval", b"") | {
        "format": [1],
        "manifest": [document],
        "policies": [*sets],
        "event_logs": [Path("node-1-plain/eventlog.bin").read_bytes()],
        "variant": [b"vm"],
        "member_versions": [str(version).encode() for version in members],
        "node_versions": [str(version).encode() for version in nodes],
    }


class Holder:
    """Key 1, in a copy of the directory `holder`."""

    def __init__(self, directory: str, source: str = "holder") -> None:
        self.directory = directory
        shutil.rmtree(directory, ignore_errors=True)
        shutil.copytree(source, directory, symlinks=True)

    def run(self, *arguments: str) -> tuple[int, str]:
        """Returns the exit status and the screen."""
        command = [os.environ["TOP_BUILDDIR"] + "/cli/tccpctl", "ete", *arguments, "--key", "key-1.pem", "--yes"]
        result = subprocess.run(command, cwd=self.directory, capture_output=True, text=True, check=False)
        assert result.returncode >= 0, f"tccpctl crashed: {result.stderr}"
        return result.returncode, re.sub(r"tccp-approval-\w+", "DIRECTORY", result.stderr)

    def approve(self, approval: Message, *options: str) -> tuple[int, str]:
        Path(self.directory, "approval").write_bytes(encode("Approval", approval))
        return self.run("approve", "approval", *options)

#!/usr/bin/python3
"""approval_mutations.py SEED [all | CHALLENGE]: changes each field, PCR and file of an honest approval in turn.

Each change has to be refused, or be named on the key holder's screen, or be listed below as harmless. Of the places
that have the same field, the seed chooses one for each kind of change, unless `all` is given. approvals.bats makes the
files for a manifest's approval. With a challenge, the file `approval` is a renewal from site_apply.bats.
"""

import base64
import copy
import hashlib
import random
import re
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from approval_messages import (SCHEMA, Field, Holder, Message, Value, approval_draft, decode, encode, manifest_draft,
                               member_values, number_of, parts, policy_named, references_set, strings)

OTHER_PCRS = r"PCR (1|3|5|6|8|10|1[2-9]|2\d)"
MUST_BE_KNOWN = r"(manifest\.members|set\.events|set\.pcrs) of PCR (0|2|4|7|9|11) added"
EVENT_EFI_ACTION = 0x80000007
HARMLESS = {
    rf"set\.(events|pcrs).* of {OTHER_PCRS} ": "No code is measured there, and a policy need not judge it at all.",
    r"set\.events\.(type|role) ": "Events are accepted by their digests; the rest only describes them.",
    r"set\.events\.digests of PCR 4 removed": "A step with fewer digests accepts fewer boots.",
    r"set\.events of PCR 4 removed": "Only a text or the separator can go, and what remains is still the image alone.",
    r"set\.events\.optional of PCR 4 added to a text": "The firmware's notes differ between boots, and run no code.",
    r"set\.events of PCR 7 added": "The set's Secure Boot keys are judged too, so an event can only exclude a boot.",
    r"set\.firmware added": "A list of the TPM's firmware versions can only exclude hosts.",
    r"(approval|renewal)\.signed_(closed|strict) added": "A statement without its signed manifest is discarded.",
    r"set\.pcrs of PCR (4|9|11) ": "The events of these PCRs are judged too, so a value can only exclude a boot.",
    r"set\.(judged_pcrs|no_initrd) ": "The check of the host profile fixes which PCRs and events must be judged.",
    r"set\.secure_boot\.(pk|kek|db|authority|other) removed": "Fewer keys accept fewer boots.",
    r"set\.secure_boot\.dbx ": "All code that runs is allowed by its digest, so a revocation adds nothing.",
    r"set\.files\.allowed ": "The image itself stops every program that is not in its root file system.",
    r"(approval|renewal)\.(event_logs|policies) ": "They explain the manifest and add nothing to it. The holder keeps copies.",
    r"approval\.format changed": "The next format only keeps earlier releases from reading a strict approval.",
    r"(approval|renewal)\.variant ": "It appears only in the hint that says how to build a missing image.",
    r"approval\.(member|node)_versions removed": "The screen lists the images that the manifest allows.",
    r"approval\.(confirmations|backup) ": "Only an endorsement reads them; withdrawal.bats changes them there.",
    r"bundle\.(endorsement|successions)": "Only the manifest is read from the bundle. The holder has the successions.",
    r"renewal\.(closed|strict|proposes_strict) (removed|changed)": "The ledger knows the epoch as closed and strict.",
    r"request\.(can_unlock|evidence\.ek_\w+) ": "A renewal is not locked to a TPM, because the seed has signed it.",
    r"request\.evidence\.(event|ima)_log added": "Members are judged by their quoted values alone.",
}


class Change(NamedTuple):
    name: str
    root: Message
    text: bytes = b""  # A new value, which the screen has to show.


def changed(value: Value, field: Field, chance: random.Random) -> Value:
    if isinstance(value, int):
        return 1 - value if field.kind == "bool" else value + 1
    assert isinstance(value, bytes)
    if field.kind == "string":
        last = value[-1:]
        return value[:-1] + {b"9": b"8", b"z": b"y"}.get(last, bytes([last[0] + 1]))
    # The first bytes of a TPM's name or of a certificate are its format, and would only make it malformed.
    at = chance.randrange(len(value) // 2, len(value))
    return value[:at] + bytes([value[at] ^ 1 << chance.randrange(8)]) + value[at + 1 :]


def invented(field: Field, chance: random.Random) -> Value:
    if field.kind in SCHEMA:
        inner = [each for each in SCHEMA[field.kind] if each.kind not in SCHEMA and each.kind != "bool"]
        return decode(field.kind, b"") | {each.name: [invented(each, chance)] for each in inner}
    if field.kind == "string":
        return b"zz"
    if field.name.startswith("excepted"):
        return b"/opt/"
    if field.kind == "bytes":
        return (b"\x00\x0b" if field.name == "replaces" else b"") + chance.randbytes(32)
    return chance.randbytes(8) if field.kind == "fixed64" else 1


def variants(values: list[Value], field: Field, chance: random.Random) -> Iterator[tuple[str, list[Value], Value]]:
    """Yields the kind of change, the field's new values, and the value that is new."""
    if not values or field.is_repeated:
        new = invented(field, chance)
        if values and field.kind not in SCHEMA:
            new = changed(values[-1], field, chance)
        yield "added", [*values, new], new
    for index, value in enumerate(values):
        yield "removed", values[:index] + values[index + 1 :], 0
        if not isinstance(value, dict):
            new = changed(value, field, chance)
            yield "changed", [*values[:index], new, *values[index + 1 :]], new


def changes(root: Message, kind: str, message: Message, path: str, chance: random.Random) -> Iterator[Change]:
    place = f" of PCR {number_of(message, 'pcr')}" if "pcr" in message else ""
    for field in SCHEMA[kind]:
        original = message[field.name]
        for verb, values, new in variants(original, field, chance):
            if verb == "removed" and original == [0]:
                continue
            name = f"{path}.{field.name}{place} {verb}"
            if field.name == "optional" and verb == "added" and number_of(message, "type") == EVENT_EFI_ACTION:
                name += " to a text"
            if verb == "removed" and field.kind in ("EventStep", "PcrValues"):
                gone = next(old for old in parts(message, field.name) if not any(old is kept for kept in values))
                name = f"{path}.{field.name} of PCR {number_of(gone, 'pcr')} removed"
            elif verb == "added" and field.kind in ("EventStep", "PcrValues"):
                continue
            # Lists of digests have one encoding, in which they are sorted.
            if kind != "Approval" and all(isinstance(value, bytes) for value in values):
                values = sorted(values, key=repr_bytes)
            message[field.name] = values
            yield Change(name, copy.deepcopy(root), new if isinstance(new, bytes) else b"")
            message[field.name] = original
        for part in parts(message, field.name):
            yield from changes(root, field.kind, part, f"{path}.{field.name}", chance)


def repr_bytes(value: Value) -> bytes:
    return value if isinstance(value, bytes) else b""


def value_allow(policy: Message, pcr: int, value: bytes) -> None:
    lists = parts(policy, "pcrs")
    if not any(number_of(each, "pcr") == pcr for each in lists):
        lists.append({"pcr": [pcr], "values": []})
    for each in lists:
        if number_of(each, "pcr") == pcr:
            each["values"] = sorted([*each["values"], value], key=repr_bytes)
    policy["pcrs"] = [*sorted(lists, key=lambda each: number_of(each, "pcr"))]


def pcr_changes(manifest: Message, reference_set: Message, chance: random.Random) -> Iterator[Change]:
    """Adds one event or value to every PCR of the members' policy and of the set."""
    for pcr in range(24):
        digest = chance.randbytes(32)
        root = copy.deepcopy(manifest)
        value_allow(policy_named(root, b"members"), pcr, digest)
        yield Change(f"manifest.members of PCR {pcr} added", root, digest)
        root = copy.deepcopy(reference_set)
        value_allow(root, pcr, digest)
        yield Change(f"set.pcrs of PCR {pcr} added", root)
        for optional in (0, 1):
            root = copy.deepcopy(reference_set)
            step: Message = {"pcr": [pcr], "type": [0x80000004], "optional": [optional], "digests": [digest]}
            root["events"] = [*sorted([step, *parts(root, "events")], key=lambda each: number_of(each, "pcr"))]
            root["judged_pcrs"] = [number_of(root, "judged_pcrs") | 1 << pcr]
            yield Change(f"set.events of PCR {pcr} added" + optional * " as optional", root)


def is_shown(text: bytes, lines: str) -> bool:
    return any(form in lines for form in (text.hex(), base64.b64encode(text).decode(), text.decode("latin-1")))


class Update:
    """The holder has signed version 1 of the manifest, and is now asked to allow the images of version 2."""

    def __init__(self) -> None:
        self.old_set, self.new_set = (Path(f"node-{version}-plain.policy.set").read_bytes() for version in (1, 2))
        first = manifest_draft(1, member_values([1]), [self.old_set])
        status, screen = Holder("before").approve(approval_draft(first, [self.old_set], [1], [1]))
        assert status == 0, screen
        self.manifest = manifest_draft(2, member_values([1, 2]), [self.old_set, self.new_set])
        self.approval = approval_draft(self.manifest, [self.old_set, self.new_set], [1, 2], [1, 2])
        status, self.screen = Holder("after", "before").approve(self.approval)
        assert status == 0, self.screen

    def changes(self, chance: random.Random) -> list[Change]:
        reference_set = decode("ReferenceSet", self.new_set)
        return [
            *changes(self.manifest, "PerimeterManifest", self.manifest, "manifest", chance),
            *changes(reference_set, "ReferenceSet", reference_set, "set", chance),
            *changes(self.approval, "Approval", self.approval, "approval", chance),
            *pcr_changes(self.manifest, reference_set, chance),
        ]

    def review(self, change: Change) -> tuple[int, str]:
        manifest, new_set = copy.deepcopy(self.manifest), self.new_set
        if change.name.startswith("approval."):
            return Holder("after", "before").approve(change.root)
        if change.name.startswith("set."):
            new_set = encode("ReferenceSet", change.root)
            references_set(manifest, [self.old_set, new_set])
        else:
            manifest = change.root
        status, screen = Holder("after", "before").approve(
            approval_draft(manifest, [self.old_set, new_set], [1, 2], [1, 2])
        )
        # Nobody can tell from a set's digest what it allows.
        return status, screen.replace(hashlib.sha256(new_set).hexdigest(), hashlib.sha256(self.new_set).hexdigest())


class Renewal:
    """The holder is asked to renew the endorsement of a running coordinator."""

    PARTS = {"request": "EndorsementRequest", "bundle": "PerimeterBundle"}

    def __init__(self, challenge: str) -> None:
        self.challenge = challenge
        self.approval = decode("Approval", Path("approval").read_bytes())
        status, self.screen = self.review(Change("renewal.", self.approval))
        assert status == 0, self.screen

    def changes(self, chance: random.Random) -> list[Change]:
        every = list(changes(self.approval, "Approval", self.approval, "renewal", chance))
        for name, kind in self.PARTS.items():
            part = decode(kind, strings(self.approval, name)[0])
            every += changes(part, kind, part, name, chance)
        return every

    def review(self, change: Change) -> tuple[int, str]:
        name = change.name.split(".")[0]
        approval = change.root
        if name in self.PARTS:
            approval = self.approval | {name: [encode(self.PARTS[name], change.root)]}
        status, screen = Holder("after").approve(approval, "--challenge", self.challenge)
        return status, re.sub(r"valid from .*", "valid from now", screen)


def outcome_of(subject: Update | Renewal, change: Change) -> str:
    status, screen = subject.review(change)
    if status != 0:
        return "refused as untrusted" if status == 3 else "refused otherwise"
    lines, honest = set(screen.splitlines()), set(subject.screen.splitlines())
    must_show = change.text if change.name.startswith("manifest.") else b""
    if lines != honest and is_shown(must_show, "\n".join(lines - honest)):
        # The code that may run has to be known, and a line on the screen is not enough.
        return "UNNOTICED" if re.match(MUST_BE_KNOWN, change.name) else "named"
    return "harmless" if any(re.match(pattern, change.name) for pattern in HARMLESS) else "UNNOTICED"


def main() -> int:
    seed, mode = sys.argv[1], "".join(sys.argv[2:])
    chance = random.Random(seed)
    subject: Update | Renewal = Update() if mode in ("", "all") else Renewal(mode)
    every = subject.changes(chance)
    chance.shuffle(every)
    chosen = every if mode else list({change.name: change for change in every}.values())
    counts: Counter[str] = Counter()
    for change in sorted(chosen, key=lambda change: change.name):
        outcome = outcome_of(subject, change)
        counts[outcome] += 1
        print(f"{change.name}: {outcome}")
    print(f"seed {seed}: {dict(counts)}")
    # If nearly all changes were malformed, the test would show nothing.
    return int(counts["UNNOTICED"] > 0 or counts["refused as untrusted"] < 30 or counts["named"] == 0)


sys.exit(main())

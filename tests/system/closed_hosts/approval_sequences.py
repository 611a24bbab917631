#!/usr/bin/python3
"""approval_sequences.py SEED STEPS: over a random sequence of manifests, what the screens showed equals what can boot.

What can boot is decided without the holder's code: by the coordinator's appraisal of real TPMs' evidence for nodes, and
by those TPMs' quoted values for members. approvals.bats makes the files.
"""

import os
import random
import re
import subprocess
import sys
from pathlib import Path

from approval_messages import Holder, approval_draft, manifest_draft, member_values

VERSIONS = [1, 2, 3]
# The holder knows the first two models, and has never seen the one with the driver.
NODE_BOOTS = [(1, "plain"), (2, "plain"), (3, "plain"), (1, "other"), (2, "other"), (2, "driver")]


def quoted(boot: str, pcr: int) -> bytes:
    return Path(boot, "quote/pcrs_quoted.bin").read_bytes()[32 * pcr : 32 * pcr + 32]


def boot_items(role: str, version: int, model: str) -> set[str]:
    """Names what such a boot needs, as the screen does."""
    boot = f"{role}-{version}-{model}"
    firmware = {f"{role} PCR {pcr} {quoted(boot, pcr).hex()[:16]}" for pcr in (0, 2)}
    return {f"{role} image {version}"} | firmware


def admitted_by(reference_set: str) -> set[str]:
    items: set[str] = set()
    for version, model in NODE_BOOTS:
        command = [os.environ["TOP_BUILDDIR"] + "/cli/tccpctl", "policy", "try", reference_set, f"node-{version}-{model}"]
        status = subprocess.run(command, capture_output=True, check=False).returncode
        assert status in (0, 3), command
        if status == 0:
            items |= boot_items("node", version, model)
    assert items, reference_set
    return items


def members_admitted(values: dict[int, set[bytes]]) -> set[str]:
    items: set[str] = set()
    for version in VERSIONS:
        if all(quoted(f"member-{version}-plain", pcr) in allowed for pcr, allowed in values.items()):
            items |= boot_items("member", version, "plain")
    return items


def listed(screen: str, heading: str) -> set[str]:
    section = "".join(re.findall(rf"^{heading}:\n((?:  .*\n)*)", screen, re.M))
    items = set(re.findall(r"(?:member|node) image \d", section))
    for pcr, value, whom in re.findall(r"\(PCR ([02])\) (\w+) for (\w+)", section):
        items |= {f"{role} PCR {pcr} {value}" for role in ("member", "node") if whom in (role + "s", "all")}
    return items


def entries(items: set[str]) -> set[str]:
    """Firmware is withdrawn only when neither role may use it."""
    return {re.sub(r"^\w+ PCR", "PCR", item) for item in items}


class Sequence:
    def __init__(self, seed: str) -> None:
        self.chance = random.Random(seed)
        self.holder = Holder("sequence")
        self.sets = {boot: admitted_by("node-{}-{}.policy.set".format(*boot)) for boot in NODE_BOOTS}
        self.shown: set[str] = set()
        self.withdrawn: set[str] = set()
        self.counts = {"signed": 0, "withdrawn": 0, "unknown": 0, "partial": 0}

    def restore(self, screen: str) -> None:
        """Follows the hint of a refusal."""
        identifier = re.findall(r"--restore (\w+)", screen)[0]
        status, answer = self.holder.run("inventory", "--restore", identifier)
        assert status == 0, answer
        self.withdrawn = {entry for entry in self.withdrawn if entry not in answer and identifier not in entry}

    def step(self, version: int) -> None:
        members = self.chance.sample(VERSIONS, self.chance.randint(1, 2))
        nodes = self.chance.sample(NODE_BOOTS, self.chance.randint(1, 2))
        values = member_values(members)
        is_partial = len(members) == 2 and self.chance.random() < 0.2
        if is_partial:
            pcr = self.chance.choice([4, 9, 11])
            values[pcr] = member_values(members[:1])[pcr]
        can_boot = members_admitted(values).union(*(self.sets[boot] for boot in nodes))
        sets = [Path("node-{}-{}.policy.set".format(*boot)).read_bytes() for boot in nodes]
        # The operator names only some of the images. The others are in the holder's inventory.
        approval = approval_draft(manifest_draft(version, values, sets), sets, members[:1], [nodes[0][0]])
        is_unknown = (2, "driver") in nodes
        while True:
            status, screen = self.holder.approve(approval)
            print(f"version {version}: members {members}, partly {is_partial}, nodes {nodes}: status {status}")
            if is_partial or is_unknown:
                assert status == 3, screen
                self.counts["partial" if is_partial else "unknown"] += 1
                return
            if not entries(can_boot) & self.withdrawn:
                break
            assert status == 3 and "is withdrawn" in screen, screen
            self.counts["withdrawn"] += 1
            if self.chance.random() < 0.2:
                return
            self.restore(screen)
        assert status == 0, screen
        self.counts["signed"] += 1
        self.withdrawn |= entries(self.shown) - entries(can_boot)
        self.shown = (self.shown | listed(screen, "Newly allowed")) - listed(screen, "Withdrawn")
        assert self.shown == can_boot, f"{self.shown} != {can_boot}\n{screen}"
        for role in ("member", "node"):
            versions = re.findall(rf"^Allowed {role} images: (.*)", screen, re.M)[0].split(", ")
            assert {f"{role} image {each}" for each in versions} == {i for i in can_boot if f"{role} image" in i}


def main() -> None:
    sequence = Sequence(sys.argv[1])
    status, screen = sequence.holder.run("inventory", *(f"images/{v}/{r}.efi" for v in VERSIONS for r in ("member", "node")))
    assert status == 0, screen
    for version in range(1, int(sys.argv[2]) + 1):
        sequence.step(version)
    print(f"seed {sys.argv[1]}: {sequence.counts}")
    assert all(sequence.counts.values()), "the sequence is too short to meet every case"


main()

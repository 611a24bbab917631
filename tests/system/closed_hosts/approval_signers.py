#!/usr/bin/python3
"""approval_signers.py SEED STEPS: a random two of three keys sign each manifest, as in tests/formal/inventory.pml.

An image returns only if a holder has restored it since it was last allowed, or was warned. A holder is refused only for
an image that was withdrawn. approvals.bats makes the files.
"""

import random
import re
import shutil
import sys
from pathlib import Path

from approval_messages import Holder, approval_draft, decode, manifest_draft, member_values, strings

VERSIONS = [1, 2, 3]


def main() -> None:
    chance = random.Random(sys.argv[1])
    holders = [Holder(f"signer-{key}") for key in (1, 2, 3)]
    for key, holder in enumerate(holders, 1):
        shutil.copy(f"ete/key-{key}.pem", f"{holder.directory}/key-1.pem")
    in_force: list[bytes] = []
    allowed: set[str] = set()
    withdrawn: set[str] = set()
    ever_withdrawn: set[str] = set()
    caught_count = 0

    for version in range(1, int(sys.argv[2]) + 1):
        members, nodes = (chance.sample(VERSIONS, chance.randint(1, 2)) for _ in range(2))
        images = {f"member image {each}" for each in members} | {f"node image {each}" for each in nodes}
        sets = [Path(f"node-{each}-plain.policy.set").read_bytes() for each in nodes]
        approval = approval_draft(manifest_draft(version, member_values(members), sets), sets, members, nodes)
        approval["bundle"] = [*in_force]
        noticed: set[str] = set()
        for holder in chance.sample(holders, 2):
            status, screen = holder.approve(approval)
            while status != 0:
                image, identifier = re.findall(r"allows the (\w+ image \d).* withdrawn.*--restore (\w+)", screen, re.S)[0]
                assert image in ever_withdrawn, screen
                assert holder.run("inventory", "--restore", identifier)[0] == 0
                noticed.add(image)
                caught_count += "by other key holders" in screen
                status, screen = holder.approve(approval)
            assert "have not been shown" not in screen, screen
            noticed.update(re.findall(r"node image \d", "".join(re.findall("may have withdrawn.*", screen))))
            approval = decode("Approval", Path(holder.directory, "approval").read_bytes())
        print(f"version {version}: {sorted(images)}, noticed {sorted(noticed)}")
        assert images & withdrawn <= noticed
        withdrawn = (withdrawn | allowed) - images
        ever_withdrawn |= withdrawn
        allowed = images
        in_force = strings(approval, "signed_document")
    assert caught_count > 0, "the sequence is too short for a key to skip a withdrawal"


main()

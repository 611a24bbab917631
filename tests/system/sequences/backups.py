"""The scheduled backups of a sequence, the faults that they meet, and what has to hold for them at its end.

Every backup that is listed as stored restores for each administrator, and shows what its VM's disks held at one moment.
In the image store, only the owner of the directory finds all of those that a recovery has forgotten.
The backup that was made last is still listed, unless a recovery has forgotten it.
"""
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from cloud import Cloud, Failure, NotYet, Refused, patiently
from model import Blocks, Model
from owner import WAIT

BLOCK_SIZE = 4096


def flip_blocks(file: Path) -> None:
    """Changes one bit in each block that holds data. Calling it again undoes that."""
    descriptor = os.open(file, os.O_RDWR)
    for offset in range(0, file.stat().st_size, BLOCK_SIZE):
        block = os.pread(descriptor, BLOCK_SIZE, offset)
        if any(block[1:]):
            os.pwrite(descriptor, bytes([block[0] ^ 1]), offset)
    os.close(descriptor)


class Backups:
    def __init__(self, cloud: Cloud, model: Model, ids: dict[str, str]) -> None:
        self.cloud = cloud
        self.model = model
        self.ids = ids
        self.buckets: dict[str, str] = {}  # The bucket that each VM uses, if it is not the first.
        self.made: dict[tuple[str, str], dict[str, Blocks]] = {}  # What each requested backup of a VM holds.
        self.latest: dict[str, str] = {}  # The backup that each VM must still have.
        self.remembered: set[tuple[str, str]] = set()  # The requested backups since the last recovery.
        self.restore_count = 0

    def bucket_options(self, vm: str) -> str:
        url = (self.cloud.directory / "store/url").read_text().strip()
        bucket = self.buckets.get(vm, "bucket")
        return f"{url}/{bucket} --login-file logins/{bucket} --ca store/certificate.pem"

    def schedule(self, vm: str, options: str = "") -> None:
        # Closed hosts trust only the image store's certificate. A removed administrator knows a bucket's last login.
        destination = "image-store"
        if self.cloud.kind != "closed":
            self.cloud.hosts("login", self.buckets.get(vm, "bucket"))
            destination = self.bucket_options(vm)
        self.cloud.customer(f"vm backup schedule {self.ids[vm]} --keep 2 --full-every 3 --to {destination} {options}")

    def create(self, vm: str, options: str = "") -> str:
        backup: str = self.cloud.customer(f"vm backup create {self.ids[vm]} {options} {WAIT}")["backup"]
        self.made[vm, backup] = self.model.contents(vm)
        self.latest[vm] = backup
        self.remembered.add((vm, backup))
        return backup

    def stored(self, vm: str, user: str = "carol") -> list[str]:
        listed = (self.cloud.colleague if user == "dave" else self.cloud.customer)(f"vm backup list {self.ids[vm]}")
        return [backup["backup"] for backup in listed if backup["state"] == "stored"]

    def files(self, vm: str, pattern: str) -> list[Path]:
        return sorted((self.cloud.directory / "store/objects").glob(f"**/*.{self.ids[vm][:16]}*/{pattern}"))

    def lose_part(self, vm: str) -> None:
        """The destination loses a part in the middle of a chain, which the next backup has to notice."""
        self.create(vm, "--full")
        middle = self.create(vm)
        self.files(vm, f"{middle}/*.0")[0].unlink()
        self.create(vm)

    @contextmanager
    def damaged(self, vm: str) -> Iterator[None]:
        files = list(self.cloud.directory.glob(f"**/{self.ids[vm]}/0.data"))
        if not files:
            raise Failure(f"the boot disk of {vm} was not found")
        for file in files:
            flip_blocks(file)
        try:
            yield
        finally:
            for file in files:
                flip_blocks(file)

    def create_damaged(self, vm: str) -> None:
        """Makes enough attempts for all earlier backups to expire. One that succeeds has to restore like any other."""
        with self.damaged(vm):
            for _ in range(2):
                with suppress(Refused):
                    self.create(vm, "--full")

    def expect_manifest(self, vm: str, earlier: list[Path]) -> None:
        if set(self.files(vm, "*/manifest")) <= set(earlier):
            raise NotYet(f"no backup of {vm} has come by itself")

    def create_at_wrong_date(self, vm: str, hours: str) -> None:
        """A scheduled backup comes while the member's date is ahead, and a requested one when it is right again."""
        clock = self.cloud.directory / "clock"
        self.schedule(vm, "--every 1h")
        self.create(vm)
        earlier = self.files(vm, "*/manifest")
        clock.write_text(str(int(hours) * 3600))
        try:
            # The leader would sleep for minutes if nothing changed.
            self.cloud.customer(f"vm backup schedule {self.ids[vm]} --every 1h")
            patiently(self.expect_manifest, vm, earlier)
        finally:
            clock.unlink()
        patiently(self.create, vm)

    def check_restore(self, vm: str, backup: str, user: str, source: str) -> None:
        self.restore_count += 1
        out = f"restored{self.restore_count}"
        run = self.cloud.colleague if user == "dave" else self.cloud.customer
        run(f"vm backup restore {self.ids[vm]} {backup} {source} --out {out} --yes")
        found = self.cloud.unseal(out)
        allowed = [self.made[vm, backup]] if (vm, backup) in self.made else self.model.past[vm]
        if found not in allowed:
            raise Failure(f"the backup {backup} of {vm} gives {user} {found}, but must give one of {allowed}")

    def newest_in_bucket(self, vm: str) -> str:
        """After a rekey or a recovery, the present bucket may have no backup of the VM yet."""
        url = self.cloud.customer(f"vm backup schedule {self.ids[vm]}")["destination"]
        listed = self.cloud.customer(f"vm backup list {self.ids[vm]}")
        names = [each["backup"] for each in listed if each["state"] == "stored" and url.endswith(each["directory"])]
        return str(names[-1]) if names else self.create(vm)

    def check(self, vm: str) -> None:
        stored = self.stored(vm)
        if vm in self.latest and not any(backup >= self.latest[vm] for backup in stored):
            raise Failure(f"{vm} has lost the backup {self.latest[vm]}, and lists {stored}")
        for user in ["carol", "dave"] if self.model.roles.get(vm) == "admin" else ["carol"]:
            reachable = self.stored(vm, user) if self.cloud.kind == "closed" else stored
            for backup in stored:
                if backup in reachable or (vm, backup) in self.remembered:
                    self.check_restore(vm, backup, user, "")
            if stored and self.cloud.kind != "closed":
                self.check_restore(vm, self.newest_in_bucket(vm), user, f"--from {self.bucket_options(vm)}")

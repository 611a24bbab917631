"""An owner who brings VMs into a wanted state, as the manual and the hints say.

After a recovery, the owner repairs a VM only when a step needs it. Other steps therefore meet what the coordinator has
forgotten. Every method can be repeated after it has raised NotYet.
"""
from collections.abc import Callable, Collection
from typing import Any

from cloud import PATIENCE_S, Cloud, NotYet, Refused
from model import Model

WAIT = f"--wait --timeout {PATIENCE_S}s"


class Owner:
    def __init__(self, cloud: Cloud, model: Model) -> None:
        self.cloud = cloud
        self.run = cloud.customer
        self.model = model
        self.ids: dict[str, str] = {}  # Maps the model's names of VMs and disks to the product's ids.
        self.launches: dict[str, str] = {}  # The options that repeat each VM's launch.
        self.unchecked: set[str] = set()  # No guest has read these since a recovery. Only they may need repair.
        self.stranded: set[str] = set()  # These were unchecked when an epoch ended. Only they may need a rescue.
        # These have not been started since a recovery. If one ran through it, and then ends before its next
        # checkpoint, the coordinator remembers an earlier writer.
        self.carried_over: set[str] = set()
        # For a disk and a snapshot that its replacement lacks: the copy that has the snapshot, and its position there.
        self.left_behind: dict[tuple[str, str], tuple[str, int]] = {}
        self.rescue_count = 0

    def launch(self, vm: str, verb: str, image: str, name: str, options: str = "") -> None:
        if self.cloud.kind == "closed":
            options += " --needs-host-profile"
        # A launch that was placed while its node restarted leaves the VM lost, and the hint is to start it.
        if self.launches.get(vm) == f"{image} --name {name}":
            for placed in self.run("vm list"):
                if placed["name"] == name:
                    self.ids[vm] = placed["vm"]
                    self.run(f"vm start {placed['vm']} --if-needed {WAIT}")
                    return
        self.launches[vm] = f"{image} --name {name}"
        self.ids[vm] = self.run(f"vm {verb} {self.launches[vm]} --may-migrate {options} {WAIT}")["vm"]

    def restore_backup(self, backup: str, vm: str, name: str) -> None:
        self.launch(vm, "import", backup, name)
        for disk in self.run(f"vm disk list {name}")[1:]:
            self.ids[f"{vm}.{disk['disk']}"] = disk["disk_id"]

    def rekey(self, vm: str) -> None:
        self.launches.pop(vm, None)
        self.ids[vm] = self.run(f"vm rekey {self.ids[vm]} --yes --timeout {PATIENCE_S}s")["vm"]
        names = {disk.serial: name for name, disk in self.model.disks_of(vm).items()}
        for disk in self.run(f"vm disk list {self.ids[vm]}")[1:]:
            self.ids[names[disk["disk"]]] = disk["disk_id"]

    def latest_copies(self, disks: Collection[str]) -> list[str]:
        copies = sorted(self.run("vm disk copies"), key=lambda copy: (copy["writer"] or 0, copy["sequence"] or 0))
        latest = {copy["disk_id"]: copy["copy"] for copy in copies}
        if missing := [disk for disk in disks if self.ids[disk] not in latest]:
            raise NotYet(f"no node lists a copy of {missing}")
        return [latest[self.ids[disk]] for disk in disks]

    def rescue(self, disk: str) -> str:
        """Returns the directory of a backup of that disk."""
        return self.rescue_copy(self.latest_copies([disk])[0])

    def rescue_snapshot(self, disk: str, snapshot: str) -> str:
        copy, position = self.left_behind[disk, snapshot]
        return self.rescue_copy(copy, f"--nth-snapshot {position}")

    def rescue_copy(self, copy: str, options: str = "") -> str:
        self.rescue_count += 1
        backup = f"rescued{self.rescue_count}"
        self.run(f"vm rescue --from-nodes {copy} {options} --out {backup}")
        return backup

    def replace(self, name: str) -> None:
        """Replaces a forgotten disk by a rescued copy. Its snapshots stay with the original's files."""
        disk = self.model.disks[name]
        original = self.latest_copies([name])[0]
        backup = self.rescue_copy(original)
        held = [snapshot for snapshot in disk.snapshots if (name, snapshot) not in self.left_behind]
        for position, snapshot in enumerate(reversed(held), 1):
            self.left_behind[name, snapshot] = original, position
        if disk.serial == "boot":
            self.restore_backup(backup, name, backup)
            self.model.roles.pop(name, None)
        else:
            self.restore_backup(backup, backup, backup)
            self.ids[name] = self.ids[f"{backup}.{disk.serial}"]

    def end_unknown_vms(self, is_wanted: Callable[[Any], object]) -> None:
        for vm in self.cloud.operator("vm list"):
            if vm["state"] == "unknown" and is_wanted(vm):
                self.cloud.operator(f"vm delete {vm['vm']} --yes {WAIT}")

    def status(self, vm: str) -> Any:
        try:
            return self.run(f"vm get {self.ids[vm]}")
        except Refused as refusal:
            if refusal.code != "not-found" or vm not in self.unchecked:
                raise
        self.end_unknown_vms(lambda unknown: unknown["vm"] == self.ids[vm])
        # The launch of a rekey cannot be repeated, because nobody keeps the key of its image.
        if vm in self.stranded or vm not in self.launches:
            self.replace(vm)
        else:
            self.run(f"vm launch {self.launches[vm]} --again {WAIT}")
        return self.status(vm)

    def power_off(self, vm_id: str) -> None:
        self.run(f"vm stop {vm_id} --force --yes --if-needed {WAIT}")

    def listed(self, disk: str) -> Any:
        for each in self.run("vm disk list"):
            if each["disk_id"] == self.ids[disk]:
                return each
        self.end_unknown_vms(lambda _: True)
        if disk in self.stranded:
            self.replace(disk)
        raise NotYet(f"the disk {disk} is not listed")

    def detach(self, disk: str, may_run: bool = False) -> None:
        listed = self.listed(disk)
        if listed["name"]:
            if not may_run:
                self.power_off(listed["name"])
            self.run(f"vm disk detach {listed['name']} {listed['disk']} {WAIT}")

    def attach(self, vm: str, disk: str) -> None:
        self.detach(disk)
        # Files that are newer than the coordinator remembers can be accepted only at a start.
        if self.status(vm)["state"] != "running" or disk in self.stranded & self.unchecked:
            self.power_off(self.ids[vm])
        self.run(f"vm disk attach {self.ids[vm]} {self.ids[disk]} {WAIT}")

    def repair(self, vm: str) -> None:
        """Repeats what a recovered coordinator has forgotten, and accepts the files that a start has found."""
        vm_id = self.ids[vm]
        try:
            self.run(f"vm policy show {vm_id}")
        except Refused as refusal:
            if refusal.code != "policy-outdated":
                raise
            self.power_off(vm_id)
            self.run(f"vm policy set {vm_id}")
        wanted = {self.ids[name]: name for name in self.model.disks_of(vm)}
        for disk in self.run(f"vm disk list {vm_id}"):
            if not wanted.pop(disk["disk_id"], None):
                self.power_off(vm_id)
                self.run(f"vm disk detach {vm_id} {disk['disk']} {WAIT}")
            elif disk["condition"] in ("disk-newer", "disk-older"):
                self.power_off(vm_id)
                self.run(f"vm disk accept {vm_id} --yes " + (f"--disk {disk['disk']}" if disk["disk"] else ""))
        for name in wanted.values():
            self.attach(vm, name)

    def start_rescue(self, vm: str) -> None:
        try:
            self.run(f"vm start {self.ids[vm]} --rescue image {WAIT}")
        except Refused as refusal:
            # The launches have reserved that image for closed hosts, so a VM of an earlier epoch needs another one.
            if refusal.code != "not-closed" or self.status(vm)["epoch"] == int(self.cloud.epoch()):
                raise
            if not (self.cloud.directory / "unreserved").exists():
                self.run("image seal guest.raw --out unreserved --vcpu 1 --memory 32M --no-kernel-profile")
            self.run(f"vm start {self.ids[vm]} --rescue unreserved {WAIT}")

    def start(self, vm: str) -> None:
        status = self.status(vm)
        is_refused_as_newer = vm in self.carried_over and "disk-newer" in (status["detail"] or "")
        if is_refused_as_newer or self.unchecked & self.model.disks_of(vm).keys():
            self.repair(vm)
            status = self.status(vm)
        if status["state"] == "suspended":
            self.run(f"vm resume {self.ids[vm]} --accept-replay --yes {WAIT}")
        elif status["state"] in ("stopped", "lost"):
            self.run(f"vm start {self.ids[vm]} {WAIT}")
            self.carried_over.discard(vm)
        elif status["state"] != "running":
            raise NotYet(f"{vm} is {status['state']}: {status['detail']}")

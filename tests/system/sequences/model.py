"""What each disk must hold after a list of steps. This knows nothing about the product.

The guest flushes each write before it answers, so a disk has exactly one right content. Only a write or a restore
changes it. No failure, recovery or deletion does, which is why most steps have no method here.
"""
from dataclasses import dataclass, field

BLANK = (0, 0, 0, 0)


@dataclass
class Disk:
    serial: str  # Its name in the guest, which an imported disk shares with the original.
    vm: str | None
    blocks: tuple = BLANK
    snapshots: dict = field(default_factory=dict)
    is_deleted: bool = False


class Model:
    def __init__(self):
        self.disks = {}  # A boot disk has the name of its VM.
        self.exports = {}

    def apply(self, step):
        getattr(self, "on_" + step[0], lambda *_: None)(*step[1:])

    def vms(self):
        return [name for name, disk in self.disks.items() if disk.vm == name]

    def disks_of(self, vm):
        """With None, returns the detached disks."""
        return {name: disk for name, disk in self.disks.items() if disk.vm == vm and not disk.is_deleted}

    def contents(self, vm):
        return {disk.serial: disk.blocks for disk in self.disks_of(vm).values()}

    def snapshots(self):
        return {(name, snapshot) for name, disk in self.disks.items() for snapshot in disk.snapshots}

    def on_launch(self, vm, _node):
        self.disks[vm] = Disk("boot", vm)

    def on_add(self, vm, disk):
        self.disks[disk] = Disk(disk, vm)

    def on_write(self, disk, block, stamp):
        blocks = list(self.disks[disk].blocks)
        blocks[int(block)] = int(stamp)
        self.disks[disk].blocks = tuple(blocks)

    def on_snapshot(self, vm, snapshot):
        for disk in self.disks_of(vm).values():
            disk.snapshots[snapshot] = disk.blocks

    def on_restore(self, disk, snapshot):
        self.disks[disk].blocks = self.disks[disk].snapshots[snapshot]

    def on_attach(self, vm, disk):
        self.disks[disk].vm = vm

    def on_detach(self, disk):
        self.disks[disk].vm = None

    def on_export(self, vm, export):
        self.exports[export] = self.contents(vm)

    def on_import(self, export, vm):
        for serial, blocks in self.exports[export].items():
            self.disks[vm if serial == "boot" else f"{vm}.{serial}"] = Disk(serial, vm, blocks)

    def on_delete(self, vm):
        for disk in self.disks_of(vm).values():
            disk.vm = None
        self.disks[vm].is_deleted = True

    def on_remove(self, disk):
        self.disks[disk].is_deleted = True

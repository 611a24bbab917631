"""What each disk must hold after a list of steps. This knows nothing about the product.

The guest flushes each write before it answers, so a disk has exactly one right content. Only a write or a restore
changes it. No failure, recovery or deletion does, which is why most steps have no method here.
"""
from dataclasses import dataclass, field

Step = tuple[str, ...]
Blocks = tuple[int, ...]

BLANK = (0, 0, 0, 0)


@dataclass
class Disk:
    serial: str  # Its name in the guest, which an imported disk shares with the original.
    vm: str | None
    blocks: Blocks = BLANK
    snapshots: dict[str, Blocks] = field(default_factory=dict)
    is_deleted: bool = False


class Model:
    def __init__(self) -> None:
        self.disks: dict[str, Disk] = {}  # A boot disk has the name of its VM.
        self.exports: dict[str, dict[str, Blocks]] = {}
        self.roles: dict[str, str] = {}  # The colleague's role on each VM. No failure or recovery changes it.
        self.past: dict[str, list[dict[str, Blocks]]] = {}  # All that the disks of each VM have held together.
        self.uploads: dict[str, str] = {}  # The export that each VM's last upload gave, under its present keys.

    def apply(self, step: Step) -> None:
        getattr(self, "on_" + step[0], lambda *_: None)(*step[1:])
        for vm in self.vms():
            self.past.setdefault(vm, []).append(self.contents(vm))

    def vms(self) -> list[str]:
        return [name for name, disk in self.disks.items() if disk.vm == name]

    def disks_of(self, vm: str | None) -> dict[str, Disk]:
        """With None, returns the detached disks."""
        return {name: disk for name, disk in self.disks.items() if disk.vm == vm and not disk.is_deleted}

    def vm_of(self, disk: str) -> str:
        vm = self.disks[disk].vm
        assert vm, f"{disk} is not attached"
        return vm

    def contents(self, vm: str) -> dict[str, Blocks]:
        return {disk.serial: disk.blocks for disk in self.disks_of(vm).values()}

    def snapshots(self) -> set[tuple[str, str]]:
        return {(name, snapshot) for name, disk in self.disks.items() for snapshot in disk.snapshots}

    def on_launch(self, vm: str, _node: str) -> None:
        self.disks[vm] = Disk("boot", vm)

    def on_add(self, vm: str, disk: str) -> None:
        self.disks[disk] = Disk(disk, vm)

    def on_write(self, disk: str, block: str, stamp: str) -> None:
        blocks = list(self.disks[disk].blocks)
        blocks[int(block)] = int(stamp)
        self.disks[disk].blocks = tuple(blocks)

    def on_snapshot(self, vm: str, snapshot: str) -> None:
        for disk in self.disks_of(vm).values():
            disk.snapshots[snapshot] = disk.blocks

    def on_restore(self, disk: str, snapshot: str) -> None:
        self.disks[disk].blocks = self.disks[disk].snapshots[snapshot]

    def on_attach(self, vm: str, disk: str) -> None:
        self.disks[disk].vm = vm

    def on_detach(self, disk: str) -> None:
        # Another disk could take its name, and a restore in place would leave that one alone.
        self.uploads.pop(self.vm_of(disk), None)
        self.disks[disk].vm = None

    def on_share(self, vm: str, role: str) -> None:
        self.roles[vm] = role

    def on_export(self, vm: str, export: str) -> None:
        self.exports[export] = self.contents(vm)

    def on_upload(self, vm: str, export: str) -> None:
        self.on_export(vm, export)
        self.uploads[vm] = export

    def on_revert(self, vm: str, export: str) -> None:
        for disk in self.disks_of(vm).values():
            disk.blocks = self.exports[export].get(disk.serial, disk.blocks)

    def on_rekey(self, vm: str) -> None:
        self.uploads.pop(vm, None)
        for disk in self.disks_of(vm).values():
            disk.snapshots.clear()

    def on_import(self, export: str, vm: str) -> None:
        for serial, blocks in self.exports[export].items():
            self.disks[vm if serial == "boot" else f"{vm}.{serial}"] = Disk(serial, vm, blocks)

    def on_delete(self, vm: str) -> None:
        self.uploads.pop(vm, None)
        for disk in self.disks_of(vm).values():
            disk.vm = None
        self.disks[vm].is_deleted = True

    def on_remove(self, disk: str) -> None:
        self.disks[disk].is_deleted = True

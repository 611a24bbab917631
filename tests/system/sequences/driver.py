"""Carries out steps, and compares what the guests read with the model.

A step that is refused is repeated for a while, because the hosts may be recovering from the step before. A disk with
the wrong content fails the sequence at once.
"""
import time
from collections.abc import Iterable, Iterator

from backups import Backups
from cloud import Cloud, Failure, NotYet, Refused, patiently
from generator import NODES
from model import Model, Step
from owner import WAIT, Owner

SKIPPED = "skipped"  # The step had no effect on the model. The steps that return this say why.


def compare(what: str, found: object, expected: object) -> None:
    if found != expected:
        raise Failure(f"{what} holds {found}, but must hold {expected}")


class Driver:
    def __init__(self, cloud: Cloud) -> None:
        self.cloud = cloud
        self.model = Model()
        self.owner = Owner(cloud, self.model)
        self.ids = self.owner.ids
        self.backups = Backups(cloud, self.model, self.ids)
        self.uploaded: dict[str, str] = {}  # The backup from which each export was restored.
        self.position = ""
        self.has_member = True
        self.forgotten_snapshots: set[tuple[str, str]] = set()
        self.snapshots_in_backup: dict[str, set[tuple[str, str]]] = {}

    def run(self, steps: list[Step]) -> None:
        self.perform("the start", ("create",))
        for number, step in enumerate(steps, 1):
            self.perform(f"step {number}", step)
        for step in self.read_back():
            self.perform("the read-back", step)

    def perform(self, phase: str, step: Step) -> None:
        self.position = f"{phase} ({' '.join(step)})"
        self.cloud.log(f"--- {self.position}")
        if patiently(getattr(self, "on_" + step[0]), *step[1:]) != SKIPPED:
            self.model.apply(step)
        if step[0] in ("write", "restore", "revert"):
            patiently(self.on_start, self.model.vm_of(step[1]))

    def read_back(self) -> Iterator[Step]:
        """Yields steps that read every disk, snapshot, export and backup."""
        for vm in self.model.vms():
            yield "start", vm
            if any(made == vm for made, _ in self.backups.made):
                yield "history", vm
        if self.model.disks_of(None):
            yield "launch", "reader", NODES[0]
        for name, disk in self.model.disks.items():
            restores = [("restore", name, snapshot) for snapshot in disk.snapshots]
            if disk.is_deleted:
                yield "rescue", name
            elif disk.vm:
                yield from restores
            else:
                yield from [("attach", "reader", name), ("start", "reader"), *restores, ("detach", name)]
        for export in self.model.exports:
            yield "unseal", export

    def on_rescue(self, name: str) -> None:
        disk = self.model.disks[name]
        compare(name, self.cloud.unseal(self.owner.rescue(name)).get(disk.serial), disk.blocks)

    def on_unseal(self, export: str) -> None:
        compare(export, self.cloud.unseal(export), self.model.exports[export])

    def on_start(self, vm: str) -> None:
        self.owner.start(vm)
        compare(vm, self.cloud.guest(self.ids[vm]), self.model.contents(vm))
        self.owner.unchecked -= self.model.disks_of(vm).keys()
        self.check_role(vm)

    def check_role(self, vm: str) -> None:
        role = self.model.roles.get(vm, "none")
        owners = {owner["user"]: owner["role"] for owner in self.cloud.customer(f"vm owner list {self.ids[vm]}")}
        compare(f"the owner list of {vm}", owners.get("dave", "none"), role)
        try:
            self.cloud.colleague(f"vm policy show {self.ids[vm]}")
            answer = "admin"
        except Refused as refusal:
            if refusal.code not in ("not-authorized", "not-found"):
                raise
            answer = "none" if refusal.code == "not-found" else "power"
        compare(f"the colleague's role on {vm}", answer, role)

    def settle(self, vm: str) -> str:
        """Leaves the VM either running or stopped, with the right disks. Returns its id."""
        if (self.owner.unchecked & self.model.disks_of(vm).keys()
                or self.owner.status(vm)["state"] not in ("running", "stopped")):
            self.on_start(vm)
        return self.ids[vm]

    def on_launch(self, vm: str, node: str) -> None:
        self.owner.launch(vm, "launch", "image", vm, f"--node {node}")

    def on_write(self, name: str, block: str, stamp: str) -> None:
        vm = self.model.vm_of(name)
        self.on_start(vm)
        patiently(self.cloud.guest, self.ids[vm], self.model.disks[name].serial, block, stamp)

    def on_stop(self, vm: str) -> None:
        self.owner.power_off(self.settle(vm))

    def on_migrate(self, vm: str) -> None:
        self.on_start(vm)
        self.cloud.operator(f"vm migrate {self.ids[vm]} {WAIT}")

    def on_suspend(self, vm: str) -> None:
        self.on_start(vm)
        self.cloud.customer(f"vm suspend {self.ids[vm]} {WAIT}")

    def on_snapshot(self, vm: str, snapshot: str) -> None:
        self.cloud.customer(f"vm snapshot create {self.settle(vm)} {snapshot} --all-disks {WAIT}")

    def on_restore(self, name: str, snapshot: str) -> object:
        disk = self.model.disks[name]
        option = "" if disk.serial == "boot" else f"--disk {disk.serial}"
        vm_id = self.settle(self.model.vm_of(name))
        if (name, snapshot) in self.owner.left_behind:
            # It cannot be restored in place, but a rescue must still read it.
            rescued = self.cloud.unseal(self.owner.rescue_snapshot(name, snapshot))
            compare(f"the snapshot {snapshot} of {name}", rescued.get(disk.serial), disk.snapshots[snapshot])
            return SKIPPED
        try:
            return self.cloud.customer(f"vm snapshot restore {vm_id} {snapshot} {option} --yes {WAIT}")
        except Refused as refusal:
            # A snapshot that the backup lacks comes back from its disk's label, which cannot be verified once its
            # seed has been replaced. Only a rescue can read such a snapshot, and the sequences do not check that.
            may_be_lost = name in self.owner.stranded and (name, snapshot) in self.forgotten_snapshots
            if refusal.code == "not-found" and may_be_lost:
                return SKIPPED
            raise

    def on_add(self, vm: str, disk: str) -> None:
        self.ids[disk] = self.cloud.customer(f"vm disk add {self.settle(vm)} {disk} 1M {WAIT}")["disk_id"]

    def on_attach(self, vm: str, disk: str) -> None:
        self.settle(vm)
        self.owner.attach(vm, disk)

    def on_detach(self, disk: str) -> None:
        self.settle(self.model.vm_of(disk))
        self.owner.detach(disk, may_run=True)

    def on_policy(self, vm: str) -> None:
        self.on_stop(vm)
        change = "--unset may-suspend" if self.owner.status(vm)["may_suspend"] else "--may-suspend"
        self.cloud.customer(f"vm policy set {self.ids[vm]} {change}")

    def on_share(self, vm: str, role: str) -> None:
        change = "remove {} dave.key.pub" if role == "none" else "add {} dave.key.pub --role " + role
        self.cloud.customer("vm owner " + change.format(self.settle(vm)))

    def on_label(self, vm: str, label: str) -> None:
        self.cloud.customer(f"vm label {self.settle(vm)} step={label}")
        compare(f"the labels of {vm}", self.owner.status(vm)["labels"], {"step": label})

    def on_repair(self, vm: str) -> None:
        """Boots the same guest as a rescue image, whose own disk takes the name of the boot disk."""
        self.on_start(vm)
        self.owner.power_off(self.ids[vm])
        self.owner.start_rescue(vm)
        try:
            found = self.cloud.guest(self.ids[vm])
        finally:
            self.owner.power_off(self.ids[vm])
        found["boot"] = found.pop("_boot", ())
        compare(f"the rescue boot of {vm}", found, self.model.contents(vm))

    def on_export(self, vm: str, export: str) -> None:
        self.cloud.customer(f"vm export {self.settle(vm)} {export} --complete {WAIT}")

    def on_upload(self, vm: str, export: str) -> None:
        """Makes an incremental backup, and restores its chain into a directory like that of an export."""
        vm_id = self.prepare_backup(vm)
        self.uploaded[export] = self.backups.create(vm)
        self.cloud.customer(f"vm backup restore {vm_id} --out {export}")

    def prepare_backup(self, vm: str) -> str:
        vm_id = self.settle(vm)
        self.backups.schedule(vm)
        return vm_id

    def on_revert(self, vm: str, export: str) -> object:
        """Restores the backup of that upload in place, unless it has expired or a recovery has forgotten it."""
        vm_id = self.prepare_backup(vm)
        if self.uploaded[export] not in self.backups.stored(vm):
            return SKIPPED
        return self.cloud.customer(f"vm backup restore {vm_id} {self.uploaded[export]} --in-place --yes {WAIT}")

    def on_rekey(self, vm: str) -> None:
        self.on_start(vm)
        self.owner.rekey(vm)

    def on_redirect(self, vm: str) -> None:
        self.backups.buckets[vm] = "bucket" if self.backups.buckets.get(vm) == "other" else "other"
        self.prepare_backup(vm)
        self.backups.create(vm)

    def on_damage(self, vm: str) -> None:
        """Garbles the boot disk of the stopped VM during two backups. Only these kinds have their files in reach."""
        if self.cloud.kind in ("local", "shared"):
            self.owner.power_off(self.prepare_backup(vm))
            self.backups.create_damaged(vm)

    def on_vanish(self, vm: str) -> None:
        self.prepare_backup(vm)
        self.backups.lose_part(vm)

    def on_date(self, vm: str, hours: str) -> None:
        """Closed hosts take their date only from authenticated servers."""
        if self.cloud.kind != "closed":
            self.on_start(vm)
            self.backups.create_at_wrong_date(vm, hours)

    def on_history(self, vm: str) -> None:
        self.prepare_backup(vm)
        self.backups.check(vm)

    def on_import(self, export: str, vm: str) -> None:
        self.owner.restore_backup(export, vm, vm)

    def on_delete(self, vm: str) -> None:
        self.on_stop(vm)
        self.cloud.customer(f"vm delete {self.ids[vm]} --yes")

    def on_remove(self, disk: str) -> None:
        self.owner.detach(disk)
        self.cloud.customer(f"vm disk remove {self.ids[disk]} --yes")

    # The remaining steps are the operator's, or nobody's.

    def registrations(self) -> dict[str, int]:
        return {node["name"]: node["registration"] for node in self.cloud.operator(f"node list {WAIT}")
                if node["state"] == "live" and node["guest_version"]}

    def expect_nodes(self, outdated: Iterable[object] = ()) -> None:
        current = self.registrations()
        if len(current) < len(NODES) or current.items() & outdated:
            raise NotYet("a node has not registered")

    def on_create(self) -> None:
        self.cloud.hosts("create")
        patiently(self.expect_nodes)

    def on_drain(self, node: str) -> None:
        self.owner.end_unknown_vms(lambda vm: vm["node"] == node)
        try:
            self.cloud.operator(f"node drain {node} {WAIT}")
        except Refused as refusal:
            # A node knows of a change of policy that a recovery has forgotten. Only the owner can repeat it.
            if "an owner has signed number" in str(refusal):
                for name in sorted(self.owner.unchecked):
                    if self.model.disks[name].serial == "boot":
                        self.on_start(name)
            raise
        self.cloud.operator(f"node uncordon {node}")

    def on_rotate(self) -> None:
        before = self.registrations()
        self.cloud.hosts("rotate")
        self.owner.stranded |= self.owner.unchecked
        patiently(self.expect_nodes, before.items())

    def on_backup(self, backup: str) -> None:
        self.cloud.hosts("backup", backup)
        self.snapshots_in_backup[backup] = self.model.snapshots() - self.forgotten_snapshots

    def on_lose(self) -> None:
        self.cloud.hosts("lose")
        self.has_member = False

    def on_recover(self, backup: str) -> None:
        self.forgotten_snapshots |= self.model.snapshots() - self.snapshots_in_backup[backup]
        self.owner.unchecked = set(self.model.disks)
        self.owner.carried_over = set(self.model.disks)
        self.backups.remembered.clear()
        self.backups.latest.clear()
        if self.cloud.epoch(backup) != self.cloud.epoch():
            self.owner.stranded = set(self.model.disks)
        self.cloud.hosts("recover", backup)
        self.has_member = True
        patiently(self.expect_nodes)
        patiently(self.owner.latest_copies, self.model.disks)

    def on_kill(self, victim: str, *node: str) -> None:
        before = self.registrations() if self.has_member and victim in ("host", "agent") else {}
        self.cloud.hosts("kill", victim, *node)
        if self.has_member:
            patiently(self.expect_nodes, {(name, before.get(name)) for name in node})

    def on_interrupt(self, verb: str, vm: str, delay_ms: str, *victim: str) -> None:
        """Kills something during a migration or suspension, which may then end either way."""
        self.on_start(vm)
        self.cloud.customer(f"vm {verb} {self.ids[vm]}")
        # This waits for nothing. It varies the moment of the kill, and every moment must be safe.
        time.sleep(int(delay_ms) / 1000)
        self.on_kill(*victim)

"""Turns a seed into a list of steps. A step is a tuple of words; driver.py says what each one does.

The steps depend only on the seed. They need not track whether a VM runs, because the driver starts or stops it as a
step requires. That also keeps a sequence valid when you remove steps from it to narrow a failure down.
"""
import hashlib
from collections.abc import Iterable, Sequence
from itertools import product
from typing import TypeVar

from model import BLANK, Model, Step

Choice = TypeVar("Choice")

KINDS = ("closed", "local", "closed", "shared", "closed", "local", "pool", "shared")
NODES = ("n1", "n2")
VICTIMS: list[Step] = [("member",), ("member",), *product(("host", "agent", "qemu", "disk"), NODES)]
CHOICE_COUNT = 20
VM_COUNT_MAX = 3
DISKS_PER_VM_MAX = 3


class Generator:
    def __init__(self, seed: int) -> None:
        self.state = str(seed).encode()
        self.model = Model()
        self.steps: list[Step] = []

    def pick(self, choices: Sequence[Choice]) -> Choice:
        # The random module may change between versions of Python.
        self.state = hashlib.sha256(self.state).digest()
        return choices[int.from_bytes(self.state, "big") % len(choices)]

    def emit(self, *words: object) -> None:
        self.steps.append(tuple(map(str, words)))
        self.model.apply(self.steps[-1])

    def new_name(self, letter: str) -> list[str]:
        return [f"{letter}{len(self.steps) + 1}"]

    def operations(self) -> dict[str, tuple[int, list[Step]]]:
        """Returns the weight of each operation, and all arguments that it could have now."""
        model = self.model
        vms = model.vms()
        new_vm = self.new_name("v") if len(vms) < VM_COUNT_MAX else []
        with_room = [vm for vm in vms if len(model.disks_of(vm)) < DISKS_PER_VM_MAX]
        attached = [name for vm in vms for name in model.disks_of(vm)]
        detached = model.disks_of(None)
        table: dict[str, tuple[int, Iterable[Step]]] = {
            "launch": (4, product(new_vm, NODES)),
            "write": (5, product(attached)),
            "stop": (5, product(vms)),
            "start": (2, product(vms)),
            "migrate": (5, product(vms)),
            "suspend": (3, product(vms)),
            "snapshot": (3, product(vms, self.new_name("s"))),
            "restore": (4, ((name, snapshot) for name in attached for snapshot in model.disks[name].snapshots)),
            "add": (4, product(with_room, self.new_name("d"))),
            "detach": (3, ((name,) for name in attached if name not in vms)),
            "attach": (6, ((vm, name) for vm, name in product(with_room, detached)
                           if detached[name].serial not in model.contents(vm))),
            "policy": (2, product(vms)),
            "share": (4, product(vms, ("admin", "power", "none"))),
            "label": (1, product(vms, self.new_name("l"))),
            "repair": (1, product(vms)),
            "export": (2, product(vms, self.new_name("e"))),
            "upload": (6, product(vms, self.new_name("e"))),
            "revert": (4, model.uploads.items()),
            "rekey": (2, product(vms)),
            "redirect": (2, product(model.uploads)),
            "damage": (2, product(model.uploads)),
            "vanish": (2, product(model.uploads)),
            "date": (2, product(model.uploads, ("2", "6"))),
            "import": (2, product(model.exports, new_vm)),
            "delete": (2, product(vms)),
            "remove": (2, product(detached)),
            "drain": (2, product(NODES)),
            "rotate": (1, [()]),
            "backup": (4, product(self.new_name("b"))),
            "recover": (3, (step[1:] for step in self.steps if step[0] == "backup")),
            "kill": (3, VICTIMS),
            "interrupt": (2, ((verb, vm, delay_ms, *victim) for verb, vm, delay_ms, victim
                              in product(("migrate", "suspend"), vms, ("0", "100", "200", "400"), VICTIMS))),
        }
        return {verb: (weight, list(arguments)) for verb, (weight, arguments) in table.items()}

    def write(self, disk: str) -> None:
        self.emit("write", disk, self.pick(range(len(BLANK))), len(self.steps) + 1)

    def extend(self, verb: str | None = None) -> None:
        operations = self.operations()
        verb = verb or self.pick([name for name, (weight, cases) in operations.items() if cases for _ in range(weight)])
        arguments = self.pick(operations[verb][1])
        if verb == "write":
            self.write(*arguments)
            return
        if verb == "recover":
            self.emit("lose")
            if self.pick(range(3)) == 0:
                self.emit("kill", self.pick(("agent", "qemu")), self.pick(NODES))
        self.emit(verb, *arguments)
        # Without a write, a blank disk or an earlier copy would pass for the right one.
        if verb in ("add", "attach", "import"):
            self.write(arguments[1])
        elif verb in ("launch", "migrate", "snapshot", "upload", "rekey"):
            for disk in self.model.disks_of(arguments[0]):
                self.write(disk)


def generate(seed: int) -> tuple[str, list[Step]]:
    """Returns the kind of hosts and the steps. Every sequence has a recovery, and most have an upload."""
    generator = Generator(seed)
    fixed = {0: "launch", generator.pick(range(1, 6)): "backup", CHOICE_COUNT - generator.pick(range(1, 7)): "recover"}
    fixed.setdefault(1, "upload")
    for number in range(CHOICE_COUNT):
        generator.extend(fixed.get(number))
    return KINDS[seed % len(KINDS)], generator.steps

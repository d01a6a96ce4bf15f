"""Carries out the faults of a plan."""

import contextlib
import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager

from links import drop, filtering
from machines import Cluster, Machine
from seed_journal import Journal
from seed_plan import FOLLOWER, LEADER, Fault, FaultKind
from seed_watch import Watch

LOSS_PERCENT = 30
RESET = "meta l4proto tcp reject with tcp reset"


class Faults:
    def __init__(self, cluster: Cluster, storage: Machine, watch: Watch, journal: Journal) -> None:
        self.cluster, self.storage, self.watch, self.journal = cluster, storage, watch, journal
        # Two faults may choose the same machine, and only one of them can kill it.
        self.processes = threading.Lock()

    def carry_out(self, fault: Fault) -> None:
        """Waits for a fault's time, and returns once the fault has ended."""
        self.journal.sleep_until(fault.at_s)
        machine = self.find(fault.target)

        with self.effect(fault.kind, machine):
            self.journal.note("fault", f"{machine.name} begins: {fault}")
            self.journal.sleep_until(fault.at_s + fault.lasts_s)
        self.journal.note("fault", f"{machine.name} ends: {fault}")

    def find(self, target: str) -> Machine:
        leader = self.watch.leader
        if target == LEADER:
            return leader
        if target == FOLLOWER:
            return next(member for member in self.cluster.members if member is not leader)
        return next(worker for worker in self.cluster.workers if worker.name == target)

    def effect(self, kind: FaultKind, machine: Machine) -> AbstractContextManager[object]:
        others = [other for other in self.cluster.machines if other is not machine]
        sent, received = ([machine], others), (others, [machine])
        to_storage, from_storage = ([machine], [self.storage]), ([self.storage], [machine])

        match kind:
            case FaultKind.KILL:
                return self.killed(machine)
            case FaultKind.STORAGE_SILENT:
                return filtering([to_storage, from_storage], drop())
            case FaultKind.STORAGE_REFUSED:
                return filtering([to_storage], RESET)
            case FaultKind.ISOLATED:
                return filtering([sent, received], drop())
            case FaultKind.MUTE:
                return filtering([sent], drop())
            case FaultKind.DEAF:
                return filtering([received], drop())
            case FaultKind.LOSSY:
                return filtering([sent, received], drop(LOSS_PERCENT))

    @contextlib.contextmanager
    def killed(self, machine: Machine) -> Iterator[None]:
        """Kills a process unless it is down already, and starts it again on the same disk."""
        with self.processes:
            was_running = machine.process is not None
            machine.end()

        yield

        if was_running:
            with self.processes:
                machine.start()

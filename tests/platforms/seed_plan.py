"""What a seed stands for: faults and changes of deployments, with their times. The plan depends on nothing but the seed."""

import random
from dataclasses import dataclass
from enum import Enum

DURATION_S = 120
TASK_MANAGERS, SLOTS = 4, 3
# The first deployment runs before the plan begins. The plan creates the others.
DEPLOYMENTS = ("first", "second", "third")
# All deployments still fit after the loss of one TaskManager.
PARALLELISM_MAX = 3

# A fault finds the machine in such a role when it begins.
LEADER, FOLLOWER = "the leader", "a follower"

# The TaskManagers' links have one of these delays throughout. It prolongs the steps of a change, so that faults hit more of them.
DELAYS_MS = (0, 10, 40)
FAULT_GAP_S = (4, 16)
# A change takes about a second, so a fault that follows it this closely interrupts one of its steps.
HEAD_START_S = (0.0, 1.5)
CHANGE_AFTER_FAULT_S = (0.5, 8.0)


class FaultKind(Enum):
    KILL = "is killed"
    STORAGE_SILENT = "gets no answer from S3"
    STORAGE_REFUSED = "is refused by S3"
    ISOLATED = "reaches no other process"
    MUTE = "cannot send to the other processes"
    DEAF = "cannot receive from the other processes"
    LOSSY = "loses packets"


# A leader hands over after 20 s without storage, and requests to S3 are retried for 60 s. Outages end on both sides of these.
OUTAGES_S = (3, 10, 30, 30, 70, 70)
# The heartbeat's timeout lies between these.
CUTS_S = (1.5, 4, 8)

# How often each kind is chosen, and how long it may last.
FAULTS: dict[FaultKind, tuple[int, tuple[float, ...]]] = {
    FaultKind.KILL: (10, (0.5, 5, 15)),
    FaultKind.STORAGE_SILENT: (5, OUTAGES_S),
    FaultKind.STORAGE_REFUSED: (3, OUTAGES_S),
    FaultKind.ISOLATED: (2, CUTS_S),
    FaultKind.MUTE: (1, CUTS_S),
    FaultKind.DEAF: (1, CUTS_S),
    FaultKind.LOSSY: (1, CUTS_S),
}


class ChangeKind(Enum):
    CREATE = "create"
    UPGRADE = "upgrade"
    RESCALE = "rescale"
    ROLL_BACK = "roll back"


@dataclass(frozen=True)
class Fault:
    at_s: float
    lasts_s: float
    kind: FaultKind
    # A role, or the name of a TaskManager.
    target: str

    def __str__(self) -> str:
        return f"{self.target} {self.kind.value} for {self.lasts_s:.1f} s"


@dataclass(frozen=True)
class Change:
    at_s: float
    kind: ChangeKind
    deployment: str
    # Only a creation and a rescale use this.
    parallelism: int

    def __str__(self) -> str:
        if self.kind in (ChangeKind.CREATE, ChangeKind.RESCALE):
            return f"{self.kind.value} {self.deployment} with parallelism {self.parallelism}"
        return f"{self.kind.value} {self.deployment}"


@dataclass(frozen=True)
class Plan:
    delay_ms: int
    first: Change
    faults: list[Fault]
    changes: list[Change]

    def __str__(self) -> str:
        events: list[Fault | Change] = [self.first, *self.faults, *self.changes]
        events.sort(key=lambda event: event.at_s)
        lines = [f"{event.at_s:7.1f} s  {event}" for event in events]
        return "\n".join([f"    The TaskManagers' links have a delay of {self.delay_ms} ms.", *lines])


def plan_of(seed: int) -> Plan:
    chance = random.Random(seed)
    faults = choose_faults(chance)

    # Each fault interrupts the changes of two deployments, and another change follows it.
    turns = []
    for fault in faults:
        for name in chance.sample(DEPLOYMENTS, 2):
            turns.append((fault.at_s - chance.uniform(*HEAD_START_S), name))
        turns.append((fault.at_s + chance.uniform(*CHANGE_AFTER_FAULT_S), chance.choice(DEPLOYMENTS)))

    first = Change(0, ChangeKind.CREATE, DEPLOYMENTS[0], chance.randint(1, PARALLELISM_MAX))
    changes = choose_changes(chance, first, sorted((at_s, name) for at_s, name in turns if at_s < DURATION_S))
    return Plan(chance.choice(DELAYS_MS), first, faults, changes)


def choose_faults(chance: random.Random) -> list[Fault]:
    """Returns faults that may overlap. The last one ends with the plan."""
    weights = [weight for weight, _ in FAULTS.values()]
    faults = []

    at_s = chance.uniform(*FAULT_GAP_S)
    while at_s < DURATION_S:
        kind = chance.choices(list(FAULTS), weights)[0]
        _, durations_s = FAULTS[kind]
        task_manager = f"tm{chance.randint(1, TASK_MANAGERS)}"
        target = chance.choice([LEADER, LEADER, LEADER, FOLLOWER, task_manager, task_manager, task_manager])
        next_at_s = at_s + chance.uniform(*FAULT_GAP_S)

        lasts_s = min(chance.choice(durations_s), DURATION_S - at_s)
        if next_at_s >= DURATION_S:
            lasts_s = DURATION_S - at_s
        faults.append(Fault(at_s, lasts_s, kind, target))
        at_s = next_at_s

    return faults


def choose_changes(chance: random.Random, first: Change, turns: list[tuple[float, str]]) -> list[Change]:
    """Returns a change for each time and deployment. A deployment is created first, and rolled back only once it has two versions."""
    # The parallelism of each version, if all changes succeed. A rescale has to choose another than the last.
    histories = {first.deployment: [first.parallelism]}
    changes = []

    for at_s, name in turns:
        history = histories.setdefault(name, [])

        if not history:
            kind = ChangeKind.CREATE
        elif len(history) == 1:
            kind = chance.choice([ChangeKind.UPGRADE, ChangeKind.RESCALE])
        else:
            # A rescale ends one job and starts another, so it has the most steps to interrupt.
            kind = chance.choice([ChangeKind.UPGRADE, ChangeKind.RESCALE, ChangeKind.RESCALE, ChangeKind.ROLL_BACK])

        if kind == ChangeKind.UPGRADE:
            parallelism = history[-1]
        elif kind == ChangeKind.ROLL_BACK:
            parallelism = history[-2]
        else:
            parallelism = chance.choice([number for number in range(1, PARALLELISM_MAX + 1) if number not in history[-1:]])

        history.append(parallelism)
        changes.append(Change(at_s, kind, name, parallelism))

    return changes

"""Three JobManagers and eight TaskManagers on a network that is cut, loses packets and delays them. Jobs and streams stay exact.

The last step adds storage outages, kills and changes of deployments. `seeds.py` runs it alone.
"""

import os
import random
import shutil
import time
from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path

import seeds
import suite
from counting import Counting, build
from links import connect, delaying, dropping
from machines import Cluster, Machine

SEED = int(os.environ.get("MILLRACE_SEED", "0"))
# Each seed takes about two and a half minutes of the suite's budget.
SEEDS = range(SEED, SEED + int(os.environ.get("MILLRACE_SEEDS", "2")))
SIDE_BY_SIDE = int(os.environ.get("MILLRACE_SIDE_BY_SIDE", "1"))
RANDOM_ROUNDS = 10
# One fault is shorter than the heartbeat's timeout, one longer, and one longer than tasks run without a leader.
BRIEF_S, LONG_S, LONGEST_S = 1.5, 8, 35


class Network:
    def __init__(self) -> None:
        self.cluster = Cluster(task_managers=8, slots=2, options={}, place=connect)
        self.cluster.start()
        bundle = build("sql")
        self.jobs = [Counting(self.cluster.tenant(f"tenant-{tasks}"), bundle, tasks) for tasks in (1, 4, 8)]
        self.chance = random.Random(SEED)

    def others(self, some: Sequence[Machine]) -> list[Machine]:
        return [machine for machine in self.cluster.machines if machine not in some]

    def cutting_off(self, some: Sequence[Machine]) -> AbstractContextManager[None]:
        return dropping((some, self.others(some)), (self.others(some), some))

    def survives(self, what: str, fault: AbstractContextManager[None], seconds: float) -> None:
        with fault:
            time.sleep(seconds)
        self.recovers(f"{what} for {seconds} s")

    def recovers(self, what: str) -> None:
        began = time.monotonic()
        self.cluster.is_whole()
        self.catches_up()
        print(f"    {what}: caught up after {time.monotonic() - began:.0f} s", flush=True)

    def catches_up(self) -> None:
        for counting in self.jobs:
            counting.catches_up()

    def finish(self) -> None:
        """Checks the jobs' output and ends the cluster, unless that has happened already."""
        if self.jobs:
            print(f"    {sum(counting.finish() for counting in self.jobs)} records, each exactly once", flush=True)
            self.jobs = []
            self.cluster.kill()


def partitions(network: Network) -> None:
    """Cuts off the leader, the leader with half of the TaskManagers, and two TaskManagers."""
    cluster = network.cluster
    for seconds in (BRIEF_S, LONG_S):
        network.survives("the leader alone", network.cutting_off([cluster.leader()]), seconds)
    network.survives(
        "the leader with four TaskManagers", network.cutting_off([cluster.leader(), *cluster.workers[:4]]), LONGEST_S
    )
    # The others have enough slots, so the jobs must not wait for the network.
    with network.cutting_off(cluster.workers[:1]):
        time.sleep(LONG_S)
        network.catches_up()
    network.recovers("a TaskManager alone until the jobs run")


def one_sided(network: Network) -> None:
    """Lets the leader, and then a TaskManager, only send or only receive."""
    for kind, choose in (("the leader", network.cluster.leader), ("a TaskManager", lambda: network.cluster.workers[1])):
        mute = [choose()]
        network.survives(f"{kind} cannot send", dropping((mute, network.others(mute))), LONG_S)
        deaf = [choose()]
        network.survives(f"{kind} cannot receive", dropping((network.others(deaf), deaf)), LONG_S)


def partial(network: Network) -> None:
    """Cuts single links: between TaskManagers, between two members, and between the leader and the TaskManagers."""
    cluster = network.cluster
    left, right = cluster.workers[:4], cluster.workers[4:]
    network.survives("TaskManagers miss each other", dropping((left, right), (right, left)), LONGEST_S)
    leader = [cluster.leader()]
    follower = [member for member in cluster.members if member not in leader][:1]
    with dropping((leader, follower), (follower, leader)):
        time.sleep(LONG_S)
        network.catches_up()
    network.recovers("two members miss each other until the jobs run")
    leader = [cluster.leader()]
    network.survives("TaskManagers miss the leader", dropping((leader, cluster.workers), (cluster.workers, leader)), LONG_S)


def loss(network: Network) -> None:
    """Loses a few packets, with which jobs go on, and then many."""
    everywhere = (network.cluster.machines, network.cluster.machines)
    with dropping(everywhere, percent=3):
        time.sleep(LONG_S)
        network.catches_up()
    network.survives("30 % loss", dropping(everywhere, percent=30), LONGEST_S)


def delay(network: Network) -> None:
    """Delays all packets as between regions, and then the leader's beyond its timeouts."""
    with delaying(network.cluster.machines, ms=25, jitter_ms=10):
        time.sleep(LONG_S)
        network.catches_up()
    network.survives("a slow leader", delaying([network.cluster.leader()], ms=1500, jitter_ms=500), 2 * LONG_S)


def random_links(network: Network) -> None:
    """Drops packets between random groups of machines, by MILLRACE_SEED."""
    chance, machines = network.chance, network.cluster.machines
    for _ in range(RANDOM_ROUNDS):
        some = [chance.choice(network.cluster.members), *chance.sample(network.cluster.workers, chance.randrange(5))]
        directions = chance.sample([(some, network.others(some)), (network.others(some), some)], chance.randint(1, 2))
        percent, slow = chance.choice([50, 100]), chance.sample(machines, 3)
        with delaying(slow, ms=chance.choice([20, 200]), jitter_ms=15):
            what = f"{percent} % loss, {len(directions)} ways, around {' '.join(machine.name for machine in some)}"
            network.survives(what, dropping(*directions, percent=percent), chance.choice([BRIEF_S, 4, LONG_S]))


def at_random(network: Network) -> None:
    """Kills processes and cuts them off from S3 and each other while deployments change, by MILLRACE_SEED and MILLRACE_SEEDS."""
    # Each seed has its own cluster, which should not compete with this one for the processors.
    network.finish()

    binary = shutil.which("millrace")
    assert binary, "millrace is not on the PATH"
    failed = seeds.run_all(SEEDS, SIDE_BY_SIDE, Path(binary))
    assert not failed, f"these seeds have failed: {failed}"


if __name__ == "__main__":
    suite.main("network", Network, [partitions, one_sided, partial, loss, delay, random_links, at_random], Network.finish)

"""A rolling upgrade from the binary of the previous release, as docs/operate/upgrading.md has it."""

import contextlib
import signal
from collections.abc import Iterator

import suite
from counting import PROGRAM_FLAGS, Counting, build, build_program
from deployed import Deployments
from machines import Cluster, Machine

RELEASED, CURRENT = "millrace-released", "millrace"


class Rolling:
    def __init__(self) -> None:
        self.cluster = Cluster(task_managers=3, slots=6, options={})
        self.cluster.start(RELEASED)
        self.released_version = suite.until("the newest version", self.newest_version_in_force)
        self.cluster.admin.millrace("runtimes install python", RELEASED)
        self.jobs = [Counting(self.cluster.tenant(language), build(language, RELEASED), 2) for language in ("sql", "python")]
        self.jobs.append(Counting(self.cluster.tenant("program"), build_program(), 2, flags=PROGRAM_FLAGS))

        self.named = Deployments(self.cluster.tenant("named"), RELEASED)
        for name, label in ("changed", "a"), ("changed", "b"), ("idle", "a"), ("short-lived", "a"):
            self.named.deploy(name, label)
        self.named.check()

    def newest_version_in_force(self) -> int | None:
        """Returns the newest protocol version of the leader's release, if the cluster speaks it."""
        group = self.cluster.admin.get("/cluster/members")
        return int(group["cluster-version"]) if group["cluster-version"] == group["newest-version"] else None

    @contextlib.contextmanager
    def undisturbed(self) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            for counting in self.jobs:
                stack.enter_context(counting.job.undisturbed())
            yield

    def replace(self, machines: list[Machine], binary: str) -> None:
        for machine in machines:
            machine.end(signal.SIGTERM)
            machine.start(binary)
            self.cluster.is_whole()
            for counting in self.jobs:
                counting.catches_up()
            print(f"    {machine.name} runs {binary}", flush=True)


def there_and_back(rolling: Rolling) -> None:
    """Replaces all JobManagers and one TaskManager, and takes that back. Each release sees the other's deployments."""
    machines, named = rolling.cluster.members + rolling.cluster.workers[:1], rolling.named
    with rolling.undisturbed():
        rolling.replace(machines, CURRENT)
        named.binary = CURRENT
        named.check()
        named.deploy("changed", "c")
        named.deploy("added", "a")
        named.pause("idle")
        named.remove("short-lived")
        named.check()
        assert rolling.cluster.admin.get("/cluster/members")["cluster-version"] == rolling.released_version

        rolling.replace(machines[::-1], RELEASED)
        named.binary = RELEASED
        named.check()
        # The next step must not use what the newer leader knew before these changes.
        named.roll_back("changed", 1)
        named.remove("added")
        named.deploy("late", "a")
        named.check()


def upgrade(rolling: Rolling) -> None:
    """Replaces the JobManagers, and then the TaskManagers. The cluster speaks the newest protocol, and has all deployments."""
    named = rolling.named
    with rolling.undisturbed():
        named.pause("idle")
        rolling.replace(rolling.cluster.machines, CURRENT)
        version = suite.until("the newest version", rolling.newest_version_in_force)
        print(f"    protocol version {rolling.released_version} has become {version}", flush=True)
        rolling.cluster.admin.millrace("runtimes install python", CURRENT)

        named.binary = CURRENT
        named.check()
        named.roll_back("changed", 2)
        named.resume("idle")
        named.deploy("newest", "a")
        named.check()

        # What the earlier release has stored must not undo these changes under the next leader.
        named.pause("changed")
        named.remove("idle")
        rolling.replace([rolling.cluster.leader()], CURRENT)
        named.check()


def end(rolling: Rolling) -> None:
    print(f"    {sum(counting.finish() for counting in rolling.jobs)} records, each exactly once")


if __name__ == "__main__":
    suite.main("upgrade", Rolling, [there_and_back, upgrade], end)

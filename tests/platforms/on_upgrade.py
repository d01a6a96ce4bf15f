"""A rolling upgrade from the binary of the previous release, as docs/operate/upgrading.md has it."""

import contextlib
import signal
from collections.abc import Iterator

import suite
from counting import PROGRAM_FLAGS, Counting, build, build_program
from machines import Cluster, Machine

RELEASED, CURRENT = "millrace-released", "millrace"


class Rolling:
    def __init__(self) -> None:
        self.cluster = Cluster(task_managers=3, slots=4, options={})
        self.cluster.start(RELEASED)
        self.cluster.admin.millrace("runtimes install python", RELEASED)
        self.jobs = [Counting(self.cluster.tenant(language), build(language, RELEASED), 2) for language in ("sql", "python")]
        self.jobs.append(Counting(self.cluster.tenant("program"), build_program(), 2, flags=PROGRAM_FLAGS))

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
    """Replaces all JobManagers and one TaskManager, and takes that back."""
    machines = rolling.cluster.members + rolling.cluster.workers[:1]
    with rolling.undisturbed():
        rolling.replace(machines, CURRENT)
        rolling.replace(machines[::-1], RELEASED)


def upgrade(rolling: Rolling) -> None:
    """Replaces the JobManagers, and then the TaskManagers. The cluster then speaks the newest protocol version."""

    def speaks_newest() -> bool:
        group = rolling.cluster.admin.get("/cluster/members")
        return bool(group["cluster-version"] == group["newest-version"])

    with rolling.undisturbed():
        rolling.replace(rolling.cluster.machines, CURRENT)
        suite.until("the newest version", speaks_newest)
        rolling.cluster.admin.millrace("runtimes install python", CURRENT)


def end(rolling: Rolling) -> None:
    print(f"    {sum(counting.finish() for counting in rolling.jobs)} records, each exactly once")


if __name__ == "__main__":
    suite.main("upgrade", Rolling, [there_and_back, upgrade], end)

"""Runs one seed on a new cluster, in the current folder and namespaces. `seeds.py` provides both.

A seed passes if all streams and answers are exact, and every deployment runs by itself within a minute of the last fault.
"""

import shutil
import sys
import threading
import time
import traceback
from functools import partial
from http import HTTPStatus
from pathlib import Path

import seaweed
from links import connect, connect_directly, delaying
from machines import Cluster, Machine
from seed_changes import INPUT, Owner, Version
from seed_checks import check_answers, check_input, check_output
from seed_client import Client
from seed_faults import Faults
from seed_journal import FILE, Journal
from seed_plan import DEPLOYMENTS, DURATION_S, SLOTS, TASK_MANAGERS, Plan, plan_of
from seed_traffic import Traffic
from seed_watch import POLL_INTERVAL_S, POLL_TIMEOUT_S, Watch

RECOVERY_S_MAX = 60
# A late deployment gets this much longer, so that the report can tell a slow one from one that is stuck.
GRACE_S = 45
# How long threads may take to end once nothing holds them up.
JOIN_S_MAX = 30
STORAGE_NUMBER = 99


class Run:
    def __init__(self, plan: Plan, journal: Journal, compile_cache: str) -> None:
        self.plan, self.journal = plan, journal

        self.storage = connect_directly("s3", STORAGE_NUMBER)
        seaweed.start(self.storage)
        options = seaweed.options(self.storage) | {
            "taskmanager.sandbox.compile.cache": compile_cache,
            # Otherwise such small state would travel through the leader, and TaskManagers would hardly need the storage.
            "execution.checkpointing.data-inline-threshold": "0",
        }
        self.cluster = Cluster(TASK_MANAGERS, SLOTS, options, place=place)
        seaweed.create_bucket(self.storage)
        self.cluster.start()

        self.client = Client(self.cluster, journal)
        self.watch = Watch(self.cluster, journal)
        self.traffic = Traffic(self.cluster, journal)
        names = sorted({change.deployment for change in [plan.first, *plan.changes]})
        self.owners = {name: Owner(name, Client(self.cluster, journal), journal) for name in names}

    def run(self) -> str:
        """Returns a summary. Problems go to the journal."""
        self.traffic.append_batch(self.client)
        self.owners[self.plan.first.deployment].create(self.plan.first)

        self.journal.start_clock()
        users = self.start_users()
        with delaying(self.cluster.workers, self.plan.delay_ms, jitter_ms=0):
            self.inject_faults()
        recovery_s = self.await_recovery()

        self.traffic.is_over.set()
        join("the clients", users, JOIN_S_MAX)
        self.check_versions()
        self.check_streams()
        self.check_processes()

        versions = sum(len(owner.succeeded) for owner in self.owners.values())
        return (
            f"{len(self.plan.faults)} faults, {versions} versions, {len(self.traffic.acknowledged)} records, "
            f"{len(self.traffic.answers)} answers; all ran {recovery_s:.0f} s after the last fault"
        )

    def start_users(self) -> list[threading.Thread]:
        start = self.journal.in_background
        start(self.watch.follow_leader)
        start(self.watch.follow_deployments)

        users = [start(self.traffic.produce)]
        for name, owner in self.owners.items():
            changes = [change for change in self.plan.changes if change.deployment == name]
            users.append(start(partial(owner.carry_out, changes)))
            users.append(start(partial(self.traffic.keep_calling, owner)))
        return users

    def inject_faults(self) -> None:
        faults = Faults(self.cluster, self.storage, self.watch, self.journal)
        threads = [self.journal.in_background(partial(faults.carry_out, fault)) for fault in self.plan.faults]
        join("the faults", threads, DURATION_S + JOIN_S_MAX)

    def await_recovery(self) -> float:
        """Waits until each deployment runs and has processed a batch from after the last fault. Returns how long that took."""
        healed_s = self.journal.now_s()
        input_length = self.traffic.append_batch(self.client)

        waiting = set(self.owners)
        while True:
            recovered = {name for name in waiting if self.has_recovered(name, input_length)}
            waited_s = self.journal.now_s() - healed_s
            waiting -= recovered
            for name in sorted(recovered):
                self.journal.note(name, f"runs {waited_s:.0f} s after the last fault")
                if waited_s > RECOVERY_S_MAX:
                    self.journal.fail(f"{name} needed {waited_s:.0f} s to run again, and the limit is {RECOVERY_S_MAX} s")

            if not waiting:
                return waited_s
            assert waited_s < RECOVERY_S_MAX + GRACE_S, f"{sorted(waiting)} do not run {waited_s:.0f} s after the last fault"
            time.sleep(POLL_INTERVAL_S)

    def has_recovered(self, name: str, input_length: int) -> bool:
        deployment = self.client.ask("GET", f"/deployments/{name}", timeout_s=POLL_TIMEOUT_S)
        if deployment.status != HTTPStatus.OK or deployment.json()["status"] != "running":
            return False

        # The output has one record for each record of the input.
        record = self.client.ask("GET", f"/streams/{name}?from={input_length - 1}&limit=1", timeout_s=POLL_TIMEOUT_S)
        return record.status == HTTPStatus.OK and bool(record.text)

    def check_versions(self) -> None:
        """Checks that the code and parallelism that run now agree with the outcomes that the owners were told."""
        for name, owner in self.owners.items():
            answer = self.traffic.call(self.client, name)
            job = self.client.insist("GET", f"/deployments/{name}").json()["jobId"]
            vertices = self.client.insist("GET", f"/jobs/{job}").json()["vertices"]

            running = Version(answer["revision"], max(vertex["parallelism"] for vertex in vertices))
            if running not in owner.may_run_now:
                self.journal.fail(f"{name} runs {running}, but its owner expects one of {owner.may_run_now}")

    def check_streams(self) -> None:
        stored_input = self.client.records(INPUT)

        # An output that is still too short after this wait is reported below, with the records that it lacks.
        deadline = time.monotonic() + JOIN_S_MAX
        while time.monotonic() < deadline and not all(self.has_recovered(name, len(stored_input)) for name in self.owners):
            time.sleep(POLL_INTERVAL_S)

        self.watch.is_over.set()
        problems = list(check_input(stored_input, self.traffic))
        for name, owner in self.owners.items():
            # A pause commits everything, so no repeated record can appear after the check.
            self.client.insist("POST", f"/deployments/{name}/pause")
            output = self.client.records(name)
            problems.extend(check_output(output, stored_input, owner))
            problems.extend(check_answers(output, name, self.traffic))

        for problem in problems:
            self.journal.fail(problem)
        if not problems:
            self.journal.note("data", "all streams and answers are exact")

    def check_processes(self) -> None:
        """Ends the cluster, which fails if a process has ended by itself."""
        for machine in [*self.cluster.machines, self.storage]:
            machine.end()


def place(name: str, number: int) -> Machine:
    # Only the TaskManagers' links are delayed. The leader moves so much data that such a link would take a third of a core.
    machine = connect(name, number) if name.startswith("tm") else connect_directly(name, number)

    # A TaskManager's id begins with its host name, so errors and logs then name the machine as the plan does.
    machine.enter = [*machine.enter, "unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', name]
    return machine


def join(what: str, threads: list[threading.Thread], limit_s: float) -> None:
    deadline = time.monotonic() + limit_s
    for thread in threads:
        thread.join(max(0, deadline - time.monotonic()))
    assert not any(thread.is_alive() for thread in threads), f"{what} have not ended within {limit_s} s"


def report_failure(seed: int, plan: Plan, journal: Journal) -> None:
    sections = {
        "Problems": "\n".join(journal.problems),
        "Data": journal.about("data") or "not exact, or not checked",
        "Plan": str(plan),
        "Faults and leaders": journal.about("fault", "leader"),
        **{f"Deployment {name}": journal.about(name) for name in DEPLOYMENTS},
    }
    print(f"seed {seed} FAILED")
    for heading, text in sections.items():
        print(f"\n{heading}:\n{text}")

    print(f"\nThe logs of seed {seed} are in {Path.cwd()}. {FILE} there also has the requests that failed.")
    print(f"To repeat its plan: MILLRACE_SEED={seed} tests/platforms/seeds.py")


def main(seed: int, compile_cache: str) -> int:
    plan, journal = plan_of(seed), Journal()
    summary = ""
    try:
        summary = Run(plan, journal, compile_cache).run()
    except Exception:  # noqa: BLE001 (the report shows it)
        journal.fail(traceback.format_exc())

    if journal.problems:
        report_failure(seed, plan, journal)
        return 1

    print(f"seed {seed} passed: {summary}")
    shutil.rmtree("data")
    return 0


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]), sys.argv[2]))

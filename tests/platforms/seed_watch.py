"""Follows who leads and what the deployments report, and writes each difference to the journal."""

import threading
from http import HTTPStatus
from typing import Any

from machines import Cluster
from seed_client import Client
from seed_journal import Journal

POLL_INTERVAL_S = 1
POLL_TIMEOUT_S = 3
SHOWN_FIELDS = ("status", "version", "pendingVersion", "jobId", "jobStatus", "waitingFor", "error", "failure", "warnings")
# A deployment leaves any other status only when a user asks for it.
ALIVE = ("running", "restarting", "changing")


class Watch:
    def __init__(self, cluster: Cluster, journal: Journal) -> None:
        self.cluster, self.journal = cluster, journal
        # During an election, this is still the previous leader.
        self.leader = cluster.leader()
        self.reports: dict[str, dict[str, Any]] = {}
        self.is_over = threading.Event()

    def follow_leader(self) -> None:
        client = Client(self.cluster, self.journal)
        self.journal.note("leader", self.leader.name)

        while not self.is_over.wait(POLL_INTERVAL_S):
            response = client.ask("GET", "/cluster/members", timeout_s=POLL_TIMEOUT_S)
            if response.status != HTTPStatus.OK or not response.json().get("leader"):
                continue

            leader = self.cluster.members[int(response.json()["leader"]) - 1]
            if leader is not self.leader:
                self.leader = leader
                self.journal.note("leader", leader.name)

    def follow_deployments(self) -> None:
        client = Client(self.cluster, self.journal)

        while not self.is_over.wait(POLL_INTERVAL_S):
            response = client.ask("GET", "/deployments", timeout_s=POLL_TIMEOUT_S)
            if response.status == HTTPStatus.OK and not self.is_over.is_set():
                for deployment in response.json()["deployments"]:
                    self.note(deployment)

    def note(self, deployment: dict[str, Any]) -> None:
        name = deployment["name"]
        report = {field: deployment[field] for field in SHOWN_FIELDS if deployment.get(field)}
        previous = self.reports.get(name, {})
        if report == previous:
            return

        self.reports[name] = report
        self.journal.note(name, f"reports {report}")

        # The plan's next change would start it again, so the check after the last fault could miss this.
        has_run = "version" in report
        if has_run and report["status"] not in ALIVE and report["status"] != previous.get("status"):
            self.journal.fail(f"{name} will not run again by itself: {report}")

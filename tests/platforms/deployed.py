"""A tenant's deployments, and a model of what the cluster has to say about them and to write for them."""

import json
from dataclasses import dataclass, field
from pathlib import Path

from suite import Api, until

SOURCE = """
import os


def handle(record, context):
    context.state = (context.state or 0) + 1
    return {"label": os.environ["LABEL"], "n": context.state}
"""


@dataclass
class Expected:
    # The variable LABEL of each version, oldest first.
    labels: list[str] = field(default_factory=list)
    status: str = "running"
    rows: list[dict[str, str | int]] = field(default_factory=list)


class Deployments:
    """Each deployment numbers the records of its own stream. `binary` is the command line that makes the requests."""

    def __init__(self, api: Api, binary: str) -> None:
        self.api, self.binary = api, binary
        self.expected: dict[str, Expected] = {}
        Path("labels.py").write_text(SOURCE)

    def request(self, name: str, label: str) -> str:
        """Deploys a version, and returns the cluster's action."""
        flags = f"--env LABEL={label} --from stream:{name}-in --key k --to stream:{name}-out"
        return str(json.loads(self.api.millrace(f"deploy --json {name} labels.py {flags}", self.binary))["action"])

    def deploy(self, name: str, label: str) -> None:
        self.request(name, label)
        self.expected.setdefault(name, Expected()).labels.append(label)

    def roll_back(self, name: str, version: int) -> None:
        self.api.millrace(f"deployments rollback {name} {version}", self.binary)
        labels = self.expected[name].labels
        labels.append(labels[version - 1])

    def pause(self, name: str) -> None:
        self.api.millrace(f"deployments pause {name}", self.binary)
        self.expected[name].status = "paused"

    def resume(self, name: str) -> None:
        self.api.millrace(f"deployments resume {name}", self.binary)
        self.expected[name].status = "running"

    def remove(self, name: str) -> None:
        self.api.millrace(f"deployments remove {name}", self.binary)
        del self.expected[name]

    def check(self) -> None:
        """Compares the list, the jobs and the histories with the model, and gives each running deployment a record."""
        statuses = {name: expected.status for name, expected in self.expected.items()}
        running = sorted(name for name, status in statuses.items() if status == "running")

        def listed() -> dict[str, str]:
            return {one["name"]: one["status"] for one in self.api.get("/deployments")["deployments"]}

        # A new leader may still be adopting the jobs.
        until("no deployment to change or restart", lambda: not {"changing", "restarting"} & set(listed().values()))
        assert listed() == statuses, f"{listed()}, not {statuses}"
        jobs = self.api.get("/jobs/overview")["jobs"]
        assert sorted(job["name"] for job in jobs if job["end-time"] < 0) == running, jobs

        for name, expected in self.expected.items():
            versions = sorted(self.api.get(f"/deployments/{name}/versions")["versions"], key=lambda one: one["version"])
            history = [(one["env"]["LABEL"], one["outcome"]) for one in versions]
            assert history == [(label, "succeeded") for label in expected.labels], (name, history)
        for name in running:
            assert self.request(name, self.expected[name].labels[-1]) == "keep", name
            self.counts_on(name)

    def counts_on(self, name: str) -> None:
        """Appends a record, and checks that the current version continues with the deployment's state."""
        expected = self.expected[name]
        count = len(expected.rows) + 1
        until("an append", lambda: self.api.text(f"/streams/{name}-in", '{"k": 1}', key=str(count)))
        expected.rows.append({"label": expected.labels[-1], "n": count})

        def written() -> list[object]:
            rows = [json.loads(line) for line in self.api.text(f"/streams/{name}-out").splitlines()]
            return rows if len(rows) >= count else []

        rows = until(f"row {count} of {name}", written)
        assert rows == expected.rows, (name, rows)

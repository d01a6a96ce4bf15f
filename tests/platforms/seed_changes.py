"""The owner of a deployment, who requests the plan's changes and knows which versions may run as a result.

Each deployment numbers the records of each key, from the stream `in` to a stream with its own name.
"""

import json
import time
from dataclasses import dataclass, replace
from enum import Enum
from http import HTTPStatus

from seed_client import NO_RESPONSE, REQUEST_TIMEOUT_S, RETRY_PAUSE_S, Client, Response
from seed_journal import Journal
from seed_plan import DURATION_S, Change, ChangeKind
from seed_watch import POLL_TIMEOUT_S
from suite import PATIENCE_S

INPUT = "in"
# A change that takes longer gets a 202, and the owner then polls for its outcome.
MAX_WAIT_S = 10
BOUNDARY = "next-field"

# Each record of the output says which revision of the code has written it.
QUERY = """
CREATE TABLE i (id STRING, k INT, p AS PROCTIME()) WITH ('connector' = 'stream', 'stream' = '{input}', 'format' = 'json');
CREATE TABLE o (id STRING, k INT, n BIGINT, revision INT) WITH ('connector' = 'stream', 'stream' = '{output}', 'format' = 'json');
INSERT INTO o SELECT id, k, COUNT(*) OVER (PARTITION BY k ORDER BY p), {revision} FROM i;
"""


@dataclass(frozen=True)
class Version:
    revision: int
    parallelism: int


@dataclass(frozen=True)
class Request:
    path: str
    content_type: str
    body: str
    # What runs if the request succeeds.
    target: Version


class Outcome(Enum):
    SUCCEEDED = "has succeeded"
    FAILED = "has failed"
    # The owner repeats the request after these two.
    NOT_ACCEPTED = "was not accepted"
    UNKNOWN = "has an unknown outcome"


class Owner:
    def __init__(self, name: str, client: Client, journal: Journal) -> None:
        self.name, self.client, self.journal = name, client, journal
        self.revisions = 0
        # The versions that are known to have succeeded, oldest first, by the cluster's number.
        self.succeeded: dict[int, Version] = {}
        self.may_run_now: set[Version] = set()
        self.may_have_run: set[Version] = set()
        self.last_outcome_is_unknown = False
        # A request without a response may still be on its way, and take effect after a later one.
        self.unanswered: set[Version] = set()

    def carry_out(self, changes: list[Change]) -> None:
        """Requests each change at its time, or as soon as the previous one has ended."""
        for change in changes:
            self.journal.sleep_until(change.at_s)
            if change.kind == ChangeKind.CREATE:
                self.create(change)
            else:
                self.change(change)

    def create(self, change: Change) -> None:
        """Repeats a creation until it succeeds. If a first version fails, the cluster has no other to return to."""
        request = self.request_for(change)
        self.journal.note(self.name, f"requests to {change}: {request.target}")

        deadline = time.monotonic() + PATIENCE_S
        while self.attempt(change, request) != Outcome.SUCCEEDED:
            assert time.monotonic() < deadline, f"{self.name} could not be created"
            time.sleep(RETRY_PAUSE_S)

    def change(self, change: Change) -> None:
        """Repeats a change until its outcome is known. After the last fault, the cluster gets no such help."""
        if self.journal.now_s() >= DURATION_S:
            return

        request = self.request_for(change)
        self.journal.note(self.name, f"requests to {change}: {request.target}")

        while self.journal.now_s() < DURATION_S:
            if self.attempt(change, request) in (Outcome.SUCCEEDED, Outcome.FAILED):
                return
            time.sleep(RETRY_PAUSE_S)

    def request_for(self, change: Change) -> Request:
        if change.kind == ChangeKind.CREATE:
            return self.deployment_of(Version(self.revisions, change.parallelism))

        numbers = list(self.succeeded)
        current = self.succeeded[numbers[-1]]
        if change.kind == ChangeKind.UPGRADE:
            self.revisions += 1
            return self.deployment_of(replace(current, revision=self.revisions))
        if change.kind == ChangeKind.RESCALE:
            return self.deployment_of(replace(current, parallelism=change.parallelism))

        # If all changes so far have failed, there is only one version to return to.
        earlier = numbers[-2] if len(numbers) > 1 else numbers[0]
        body = json.dumps({"version": earlier})
        return Request(f"/deployments/{self.name}/rollback", "application/json", body, self.succeeded[earlier])

    def deployment_of(self, version: Version) -> Request:
        fields = {
            'name="code"; filename="query.sql"': QUERY.format(input=INPUT, output=self.name, revision=version.revision),
            'name="parallelism"': str(version.parallelism),
        }
        parts = [f"--{BOUNDARY}\r\nContent-Disposition: form-data; {name}\r\n\r\n{value}\r\n" for name, value in fields.items()]
        body = "".join(parts) + f"--{BOUNDARY}--\r\n"
        return Request(f"/deployments/{self.name}", f"multipart/form-data; boundary={BOUNDARY}", body, version)

    def attempt(self, change: Change, request: Request) -> Outcome:
        may_join = self.last_outcome_is_unknown and self.may_be_changing()

        path, headers = f"{request.path}?max-wait={MAX_WAIT_S}s", {"Content-Type": request.content_type}
        response = self.client.ask("POST", path, request.body, headers, MAX_WAIT_S + REQUEST_TIMEOUT_S)

        # A request that joins a change also gets this action, if the change has already stopped the old job.
        was_accepted = response.status in (HTTPStatus.OK, HTTPStatus.ACCEPTED)
        if was_accepted and response.json()["action"] == "resume" and not may_join:
            self.journal.fail(f"{self.name} had stopped, and only the request to {change} has started it again")

        outcome = self.outcome_of(change, response)
        if outcome != Outcome.NOT_ACCEPTED:
            self.last_outcome_is_unknown = outcome == Outcome.UNKNOWN

        # The client has noted temporary errors already, and an election causes dozens of them.
        if not response.is_temporary():
            self.journal.note(self.name, f"the request {outcome.value}: {response}")

        if response.status == NO_RESPONSE:
            self.unanswered.add(request.target)
        if outcome == Outcome.SUCCEEDED:
            self.succeeded[response.json()["version"]] = request.target
            self.may_run_now = set(self.unanswered)
        if outcome in (Outcome.SUCCEEDED, Outcome.UNKNOWN):
            self.may_run_now.add(request.target)
            self.may_have_run.add(request.target)
        return outcome

    def may_be_changing(self) -> bool:
        response = self.client.ask("GET", f"/deployments/{self.name}", timeout_s=POLL_TIMEOUT_S)
        return response.status != HTTPStatus.OK or response.json()["status"] == "changing"

    def outcome_of(self, change: Change, response: Response) -> Outcome:
        if response.status == HTTPStatus.OK:
            return Outcome.SUCCEEDED
        if response.status == HTTPStatus.ACCEPTED:
            return self.await_outcome(response.json()["version"])
        if response.is_unknown():
            return Outcome.UNKNOWN
        if response.is_temporary() or response.status == HTTPStatus.CONFLICT:
            return Outcome.NOT_ACCEPTED

        if response.status != HTTPStatus.UNPROCESSABLE_ENTITY:
            self.journal.fail(f"the valid request to {change} was refused: {response}")
        return Outcome.FAILED

    def await_outcome(self, number: int) -> Outcome:
        deadline = time.monotonic() + PATIENCE_S
        while time.monotonic() < deadline:
            outcome = self.client.insist("GET", f"/deployments/{self.name}/versions/{number}").json()["outcome"]
            if outcome == "succeeded":
                return Outcome.SUCCEEDED
            if outcome != "pending":
                return Outcome.FAILED
            time.sleep(RETRY_PAUSE_S)

        return Outcome.UNKNOWN

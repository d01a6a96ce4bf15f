"""The clients that append to the input: a producer of batches, and callers who wait for a deployment's answer."""

import itertools
import json
import threading
from http import HTTPStatus
from typing import Any

from machines import Cluster
from seed_changes import INPUT, Owner
from seed_client import Client
from seed_journal import Journal

KEYS = 13
BATCH = 5
PRODUCER_PAUSE_S = 1
# Each call makes all jobs take a checkpoint, which costs more than the records do.
CALLER_PAUSE_S = 3
ANSWER_WAIT_S = 3

Record = dict[str, Any]


class Traffic:
    def __init__(self, cluster: Cluster, journal: Journal) -> None:
        self.cluster, self.journal = cluster, journal
        self.numbers = itertools.count()
        # Every append is repeated until it is acknowledged, so in the end these are the whole input.
        self.acknowledged: list[Record] = []
        # The positions in the input that the cluster has reported for batches.
        self.positions: dict[int, Record] = {}
        # Each answer with its deployment and the id of its event.
        self.answers: list[tuple[str, str, Record]] = []
        self.is_over = threading.Event()

    def new_record(self) -> Record:
        number = next(self.numbers)
        return {"id": f"record-{number}", "k": number % KEYS}

    def append_batch(self, client: Client) -> int:
        """Returns the length of the input after the batch."""
        records = [self.new_record() for _ in range(BATCH)]
        body = "\n".join(json.dumps(record) for record in records)
        headers = {"Content-Type": "text/plain", "Idempotency-Key": records[0]["id"]}
        receipt = client.insist("POST", f"/streams/{INPUT}", body, headers).json()

        self.acknowledged.extend(records)
        self.positions.update(enumerate(records, receipt["first"]))
        return int(receipt["next"])

    def produce(self) -> None:
        client = Client(self.cluster, self.journal)
        while not self.is_over.wait(PRODUCER_PAUSE_S):
            self.append_batch(client)

    def keep_calling(self, owner: Owner) -> None:
        client = Client(self.cluster, self.journal)
        while not self.is_over.wait(CALLER_PAUSE_S):
            if owner.succeeded:
                self.call(client, owner.name)

    def call(self, client: Client, deployment: str) -> Record:
        """Appends an event, and waits for a deployment's answer as docs/connect/answers.md says."""
        event = self.new_record()
        path = f"/streams/{INPUT}?answer={deployment}&match=id&wait={ANSWER_WAIT_S}s"
        headers = {"Content-Type": "application/json", "Idempotency-Key": event["id"]}
        response = client.insist("POST", path, json.dumps(event), headers)
        self.acknowledged.append(event)

        if response.status == HTTPStatus.ACCEPTED:
            response = client.insist("GET", response.json()["url"])

        answer: Record = response.json()
        self.answers.append((deployment, event["id"], answer))
        return answer

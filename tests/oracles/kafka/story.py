"""What the owner of the topics does in a story, with librdkafka."""

import itertools

from client import PATIENCE_S, SETTINGS, admin, create, delete, done, grow, records, until
from confluent_kafka import Producer
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType

# The key of records without a value. Jobs skip them, and compaction removes them.
FILLER = b"filler"

COMPACTED = {
    "cleanup.policy": "compact",
    "segment.ms": "10",
    "min.cleanable.dirty.ratio": "0",
    "delete.retention.ms": "0",
}


def take_over(transactional_id: str) -> Producer:
    """Returns a producer with this id. Kafka aborts what an earlier one has left open."""
    producer = Producer({**SETTINGS, "transactional.id": transactional_id, "retry.backoff.ms": 10, "linger.ms": 0})
    producer.list_topics(timeout=PATIENCE_S)
    producer.init_transactions(PATIENCE_S)
    return producer


class Input:
    """The topic that jobs read. It has numbers in committed transactions, and other records between them."""

    def __init__(self, topic: str, partitions: int) -> None:
        self.topic = topic
        self.partitions = partitions
        self.feeds = itertools.count()
        self.create()

    def create(self) -> None:
        create(self.topic, self.partitions)
        self.connect()

    def connect(self) -> None:
        self.producer = take_over(f"owner-{self.topic}")
        self.producer.list_topics(self.topic, PATIENCE_S)

    def delete(self) -> None:
        # A client that still knows the topic would create it again.
        del self.producer
        delete(self.topic)

    def add_partition(self) -> None:
        self.partitions += 1
        grow(self.topic, self.partitions)
        self.connect()

    def feed(self, first: int, end: int) -> None:
        if next(self.feeds) % 3 == 1:
            self.producer.begin_transaction()
            for partition in range(self.partitions):
                self.producer.produce(self.topic, key="aborted", value="no number", partition=partition)
            self.producer.flush(PATIENCE_S)
            self.producer.abort_transaction(PATIENCE_S)
        self.producer.begin_transaction()
        for number in range(first, end):
            self.producer.produce(self.topic, key=str(number), value=str(number), partition=number % self.partitions)
        for partition in range(self.partitions):
            self.producer.produce(self.topic, key=FILLER, partition=partition)
        self.producer.commit_transaction(PATIENCE_S)

    def compact(self) -> None:
        """Returns when the cleaner has removed all fillers that exist now."""
        self.feed(0, 0)
        before = self.fillers()
        entries = [ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET) for name, value in COMPACTED.items()]
        topic = ConfigResource(ResourceType.TOPIC, self.topic, incremental_configs=entries)
        done(admin.incremental_alter_configs([topic]))

        def is_cleaned() -> bool:
            # The cleaner leaves the newest segment alone, and only a write begins another one.
            self.feed(0, 0)
            return not before & self.fillers()

        until(is_cleaned)

    def fillers(self) -> set[tuple[int | None, int | None]]:
        return {(record.partition(), record.offset()) for record in records(self.topic) if record.key() == FILLER}


def rows(topic: str, isolation: str) -> list[tuple[int | None, int | None, str]]:
    """Returns the partition, offset and value of each record."""
    return [(row.partition(), row.offset(), (row.value() or b"").decode()) for row in records(topic, isolation)]

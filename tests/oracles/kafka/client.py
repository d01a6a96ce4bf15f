"""Runs code with another Kafka client, librdkafka, connected to the broker in the first argument.

Each line of the input is a piece of code, as a JSON string. A zero byte follows its output.

The tests of the Kafka connector write their input and read their output this way, so that no result depends on
Millrace's own client.
"""

import json
import sys
import time
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Future
from typing import Any

from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    IsolationLevel,
    KafkaError,
    KafkaException,
    Message,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient, OffsetSpec
from confluent_kafka.cimpl import NewPartitions, NewTopic

PATIENCE_S = 120
POLL_S = 0.05
SETTLE_S = 20
MANY_PARTITIONS = 100

SETTINGS: dict[str, Any] = {"bootstrap.servers": sys.argv[1], "log_level": 0, "reconnect.backoff.max.ms": 200}
admin = AdminClient(SETTINGS)


def until(holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {PATIENCE_S} s for the broker")
        time.sleep(POLL_S)


def done(futures: Mapping[Any, Future[Any]]) -> None:
    for future in futures.values():
        future.result(PATIENCE_S)


def partition_count(topic: str) -> int:
    # A request for one topic would create it.
    found = admin.list_topics(timeout=PATIENCE_S).topics.get(topic)
    return len(found.partitions) if found else 0


def is_served(partition: TopicPartition) -> bool:
    return admin.list_offsets({partition: OffsetSpec.latest()})[partition].exception(PATIENCE_S) is None


def create(topic: str, partitions: int = 1, config: Mapping[str, str] | None = None) -> None:
    done(admin.create_topics([NewTopic(topic, partitions, 1, config=dict(config or {}))]))
    until(lambda: partition_count(topic) == partitions)
    # The broker lists the partitions before it has made their logs, and makes no other topic meanwhile.
    if partitions >= MANY_PARTITIONS:
        until(lambda: all(is_served(TopicPartition(topic, number)) for number in range(0, partitions, 10)))


def grow(topic: str, count: int) -> None:
    done(admin.create_partitions([NewPartitions(topic, count)]))
    until(lambda: partition_count(topic) == count)


def delete(topic: str) -> None:
    done(admin.delete_topics([topic]))
    until(lambda: partition_count(topic) == 0)


def delete_records(topic: str, partition: int, before: int) -> None:
    done(admin.delete_records([TopicPartition(topic, partition, before)]))


def send(topic: str, values: Iterable[Any], settings: Mapping[str, Any] | None = None) -> None:
    """Writes records. Each is a value, or a dictionary of the arguments of `Producer.produce`."""
    errors: list[KafkaError | None] = []
    fast = {"enable.idempotence": True, "queue.buffering.max.messages": 0, "retry.backoff.ms": 20}
    producer = Producer({**SETTINGS, **fast, **(settings or {})})
    # Without this, librdkafka waits half a second before it asks for a producer id again.
    producer.list_topics(topic, PATIENCE_S)
    for value in values:
        record = value if isinstance(value, dict) else {"value": str(value) if isinstance(value, int) else value}
        producer.produce(topic, on_delivery=lambda error, _: errors.append(error), **record)
    if producer.flush(PATIENCE_S) > 0:
        raise TimeoutError(f"the broker did not take all records of {topic}")
    for error in filter(None, errors):
        raise KafkaException(error)


def ends(topic: str, isolation: IsolationLevel) -> list[int]:
    """Returns the offset after the last record of each partition."""
    partitions = [TopicPartition(topic, number) for number in range(partition_count(topic))]
    if not partitions:
        return []
    found = admin.list_offsets({partition: OffsetSpec.latest() for partition in partitions}, isolation_level=isolation)
    return [found[partition].result(PATIENCE_S).offset for partition in partitions]


def settle(topic: str) -> bool:
    """Waits for the transactions that are open now to end. Returns whether they did."""
    written = ends(topic, IsolationLevel.READ_UNCOMMITTED)
    deadline = time.monotonic() + SETTLE_S
    while any(stable < end for stable, end in zip(ends(topic, IsolationLevel.READ_COMMITTED), written)):
        if time.monotonic() > deadline:
            return False
        time.sleep(POLL_S)
    return True


def records(topic: str, isolation: str = "read_committed") -> list[Message]:
    """Reads all partitions to their ends."""
    reading = {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True, "fetch.wait.max.ms": 10}
    # By default, librdkafka pauses for a second whenever 100,000 records wait for the application.
    consumer = Consumer({**SETTINGS, **reading, "isolation.level": isolation, "fetch.queue.backoff.ms": 10})
    unread = set(range(partition_count(topic)))
    consumer.assign([TopicPartition(topic, number, OFFSET_BEGINNING) for number in unread])
    found = []
    while unread:
        record = consumer.poll(PATIENCE_S)
        if record is None:
            raise TimeoutError(f"the partitions {unread} of {topic} do not end")
        error = record.error()
        if error is None:
            found.append(record)
        elif error.code() == KafkaError._PARTITION_EOF:
            unread -= {record.partition()}
        else:
            raise KafkaException(error)
    consumer.close()
    return found


def values(topic: str, isolation: str = "read_committed") -> list[str]:
    return [(record.value() or b"").decode() for record in records(topic, isolation)]


def answer(value: object) -> None:
    """Passes a value to the test."""
    print(json.dumps(value))


if __name__ == "__main__":
    for line in sys.stdin:
        exec(json.loads(line))  # noqa: S102 - running the code of a test is what this program is for
        print(end="\0", flush=True)

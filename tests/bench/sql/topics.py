"""A Kafka broker whose topics are filled from files of lines, and read into such files."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

WAIT_S_MAX = 120
# Fewer than the producer's queue holds.
LINES_PER_FLUSH = 50_000


@contextmanager
def broker(server: Path) -> Iterator[str]:
    with subprocess.Popen([server, "kafka", "num.partitions=1"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout
        yield json.loads(process.stdout.readline())["address"]


def fill(address: str, file: Path) -> None:
    producer = Producer({"bootstrap.servers": address})
    lines = file.read_bytes().splitlines()
    for start in range(0, len(lines), LINES_PER_FLUSH):
        for line in lines[start : start + LINES_PER_FLUSH]:
            producer.produce(file.stem, line)
        if producer.flush(WAIT_S_MAX):
            raise RuntimeError(f"Kafka has not taken {file.name}")


def save(address: str, folder: Path) -> None:
    """Writes the topic with a folder's name into that folder."""
    folder.mkdir()
    consumer = Consumer({"bootstrap.servers": address, "group.id": "bench", "enable.partition.eof": True})
    with closing(consumer), (folder / "rows.json").open("wb") as file:
        consumer.assign([TopicPartition(folder.name, 0, OFFSET_BEGINNING)])
        while (record := consumer.poll(WAIT_S_MAX)) is not None and not record.error():
            file.write((record.value() or b"") + b"\n")

"""Writes seeded random logs with librdkafka, and compares a job's output with what librdkafka reads from them.

Runs inside client.py, whose names it uses. Each value is a line that begins with its topic and partition.
"""
# ruff: noqa: F821

import random
from collections import defaultdict
from pathlib import Path

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
KIB = 1024
MIB = 1024 * KIB
LARGE_BATCHES = {"message.max.bytes": 40 * MIB, "batch.size": 30 * MIB, "linger.ms": 10_000}
LARGE_TOPIC = {"max.message.bytes": str(40 * MIB)}
# The value of records that only make the broker roll a segment. Compaction goes on removing them.
TICK = b"tick"


class Logs:
    def __init__(self, prefix: str, seed: int, is_long: int) -> None:
        self.prefix = prefix
        self.random = random.Random(seed)
        self.scale = 10 if is_long else 1
        self.topics: list[str] = []
        self.written = 0
        self.bounds: dict[tuple[str, int], range] | None = None
        self.read: dict[str, list[Message]] = {}

    def create(self, name: str, partitions: int, config: dict[str, str]) -> str:
        topic = f"{self.prefix}-{name}"
        create(topic, partitions, config)
        self.topics.append(topic)
        return topic

    def record(self, topic: str, partition: int, size: int, keys: int = 1_000) -> dict[str, Any]:
        self.written += 1
        noise = self.random.randbytes(self.random.randint(1, size // 2 + 1)).hex()
        value = f"{topic}:{partition} {self.written} {(noise * (size // len(noise) + 1))[:size]}"
        headers = [("h", self.random.choice([None, b"", b"\xff" * 200]))] * self.random.randrange(3)
        return {
            "partition": partition,
            "key": str(self.random.randrange(keys)),
            "value": None if size < KIB and self.random.random() < 0.05 else value,
            "headers": headers,
        }

    def codecs(self) -> None:
        """Batches from one record to several blocks of each codec. A broker recompresses with Java's libraries."""
        for codec in CODECS:
            own = self.create(codec, 1, LARGE_TOPIC)
            java = self.create(f"java-{codec}", 1, {**LARGE_TOPIC, "compression.type": codec.replace("none", "uncompressed")})
            for topic, written_with in [(own, codec), (java, "gzip" if codec == "none" else "none")]:
                producer = Producer({**SETTINGS, **LARGE_BATCHES, "compression.type": written_with})
                producer.list_topics(topic, PATIENCE_S)
                for count, size in [(1, 0), (300, 500), (2, 150 * KIB * self.scale)] * self.scale:
                    for _ in range(count):
                        producer.produce(topic, **self.record(topic, 0, self.random.randint(size // 2, size)))
                    assert producer.flush(PATIENCE_S) == 0

    def aged(self) -> None:
        """Interleaved transactions: as they were written, after retention, and after compaction."""
        compaction = {
            "cleanup.policy": "compact",
            "segment.ms": "100",
            "delete.retention.ms": "0",
            "min.cleanable.dirty.ratio": "0",
        }
        plain, expired, compacted = (
            self.create(name, 2, config) for name, config in [("plain", {}), ("expired", {}), ("compacted", compaction)]
        )
        producers = []
        for number in range(3):
            settings = {"transactional.id": f"{self.prefix}-{number}", "compression.type": self.random.choice(CODECS)}
            producers.append(Producer({**SETTINGS, **settings, "retry.backoff.ms": 10}))
            producers[-1].init_transactions(PATIENCE_S)
            for topic in self.topics:
                producers[-1].list_topics(topic, PATIENCE_S)
        for _ in range(8 * self.scale):
            active = self.random.sample(producers, self.random.randint(1, 3))
            for producer in active:
                producer.begin_transaction()
            for producer in self.random.choices(active, k=4):
                for topic in self.random.choices(self.topics, k=12):
                    producer.produce(topic, **self.record(topic, self.random.randrange(2), 40, keys=5))
                assert producer.flush(PATIENCE_S) == 0
            for producer in active:
                self.random.choice([producer.commit_transaction, producer.abort_transaction])(PATIENCE_S)
        # A successor aborts this transaction with a new epoch. The cleaner keeps such a marker as an empty batch.
        producers[0].begin_transaction()
        for topic in self.topics:
            producers[0].produce(topic, **self.record(topic, 0, 40))
        assert producers[0].flush(PATIENCE_S) == 0
        Producer({**SETTINGS, "transactional.id": f"{self.prefix}-0"}).init_transactions(PATIENCE_S)
        assert all(settle(topic) for topic in self.topics)
        for partition, end in enumerate(ends(expired, IsolationLevel.READ_COMMITTED)):
            delete_records(expired, partition, self.random.randrange(end))
        assert records(plain, "read_uncommitted")
        self.compact(compacted)

    def compact(self, topic: str) -> None:
        """Lets the cleaner run until it has removed old values, and then tombstones and the records of markers."""
        producer = Producer(SETTINGS)
        quiet_rounds = 0

        def is_clean() -> bool:
            nonlocal quiet_rounds
            for partition in range(2):
                producer.produce(topic, TICK, TICK, partition)
            assert producer.flush(PATIENCE_S) == 0
            time.sleep(0.2)
            found = records(topic, "read_uncommitted")
            keys = [(record.partition(), record.key()) for record in found if record.value() != TICK]
            is_quiet = len(set(keys)) == len(keys) and all(record.value() for record in found)
            # Only a round that has removed an earlier tick shows that the cleaner keeps up.
            quiet_rounds += is_quiet and len(found) - len(keys) <= 6
            return quiet_rounds >= 8

        until(is_clean)

    def wide(self) -> None:
        """Batches above a partition's share of a fetch, and one above its limit or even that of the whole fetch."""
        partitions = 600 if self.scale > 1 else 200
        topic = self.create("wide", partitions, LARGE_TOPIC)
        sizes = [(partition, self.random.randrange(200)) for partition in self.random.choices(range(partitions), k=900)]
        sizes += [(partition, 200 * KIB) for partition in self.random.sample(range(partitions), 8 * self.scale)]
        sizes += [(partitions - 1, MIB)] * (2 * self.scale)
        for _ in range(2):
            self.random.shuffle(sizes)
            batch = [self.record(topic, partition, size) for partition, size in sizes]
            send(topic, batch, {**LARGE_BATCHES, "queue.buffering.max.kbytes": MIB})

    def choose_bounds(self, is_whole: int) -> str:
        """Returns the source's options `start` and `stop`."""
        self.bounds = None
        if is_whole:
            return 'stop = "latest"'
        self.bounds = {}
        for topic in self.topics:
            partitions = [TopicPartition(topic, number) for number in range(partition_count(topic))]
            firsts = admin.list_offsets({partition: OffsetSpec.earliest() for partition in partitions})
            for partition, end in zip(partitions, ends(topic, IsolationLevel.READ_COMMITTED)):
                first = firsts[partition].result(PATIENCE_S).offset
                offsets = sorted(self.random.randint(first, end) for _ in range(2))
                self.bounds[topic, partition.partition] = range(*offsets)

        def offsets_of(side: str) -> str:
            pairs = (f'"{topic}:{number}" = {getattr(span, side)}' for (topic, number), span in self.bounds.items())
            return f"{side} = {{ offsets = {{ {', '.join(pairs)} }} }}"

        return f"{offsets_of('start')}, {offsets_of('stop')}"

    def compare(self, folder: str, isolation: str) -> None:
        """Checks that the files of a folder have the same values as each partition, in the same order."""
        if isolation not in self.read:
            self.read[isolation] = [record for topic in self.topics for record in records(topic, isolation)]
        assert self.read[isolation]
        expected = [
            record.value()
            for record in self.read[isolation]
            if self.bounds is None or record.offset() in self.bounds[record.topic(), record.partition()]
        ]
        found = [line for file in sorted(Path(folder).glob("part*")) for line in file.read_bytes().splitlines()]
        expected, found = by_partition(expected), by_partition(found)
        for partition in expected.keys() | found.keys():
            numbers = [[int(line.split()[1]) for line in lines[partition]] for lines in (expected, found)]
            assert expected[partition] == found[partition], f"{partition}: expected {numbers[0]}, found {numbers[1]}"


def by_partition(lines: list[bytes | None]) -> dict[bytes, list[bytes]]:
    partitions = defaultdict(list)
    for line in lines:
        if line not in (None, TICK):
            partitions[line.split()[0]].append(line)
    return partitions

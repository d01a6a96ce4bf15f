"""Random records as Confluent's serializers write them, for `kafka_formats.rs`, which copies them to other topics."""

import json
import math
from collections.abc import Callable
from dataclasses import dataclass
from random import Random
from typing import Any

import avro_values
import json_values
import protobuf_values
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import SerializationContext

RECORDS = 100


@dataclass
class Topic:
    format: str
    records: list[bytes]
    # Returns what a record holds. Protobuf has several encodings of the same message.
    content: Callable[[bytes], Any] = bytes


class Topics:
    def __init__(self, seed: int, prefix: str) -> None:
        self.prefix = prefix
        self.registry = SchemaRegistryClient.new_client({"url": "mock://"})
        rng = Random(seed)
        event = [{"type": "record", "name": name, "fields": [{"name": "order", "type": "long"}]} for name in ("Paid", "Refunded")]
        events = [(rng.choice(["Paid", "Refunded"]), {"order": rng.randrange(1000)}) for _ in range(RECORDS)]
        generator = avro_values.Generator(rng)
        mixed = generator.record(4, [f"f{at}" for at in range(30)])
        self.all = {
            "doubles": self.avro("doubles", "double", [rng.uniform(0, 1000) for _ in range(RECORDS)]),
            "not-finite": self.avro("not-finite", ["null", "double"], [None, math.nan, math.inf, -math.inf]),
            "events": self.avro("events", event, events),
            "avro": self.avro("avro", mixed, [generator.value(mixed)[0] for _ in range(RECORDS)]),
            "protobuf": self.protobuf(rng),
            "json": self.json(rng),
        }
        id, name = {"name": "id", "type": "long"}, {"name": "name", "type": "string", "default": "unknown"}
        versions = [([id], {"id": 1}), ([id, name], {"id": 2, "name": "b"})]
        self.versions = []
        for fields, row in versions:
            serializer = AvroSerializer(self.registry, json.dumps({"type": "record", "name": "Customer", "fields": fields}))
            self.versions += self.serialized("versions", serializer, [row])

    def serialized(self, name: str, serializer: Any, values: list[Any]) -> list[bytes]:
        return [serializer(value, SerializationContext(f"{self.prefix}-{name}", "value")) for value in values]

    def avro(self, name: str, schema: Any, values: list[Any]) -> Topic:
        record = {"type": "record", "name": "Row", "fields": [{"name": "v", "type": schema}]}
        serializer = AvroSerializer(self.registry, json.dumps(record))
        return Topic("avro-confluent", self.serialized(name, serializer, [{"v": value} for value in values]))

    def protobuf(self, rng: Random) -> Topic:
        pool = protobuf_values.compiled({"p.proto": protobuf_values.source(rng, "p")})
        messages = [protobuf_values.random_message(rng, pool.FindMessageTypeByName("p.Root")) for _ in range(RECORDS)]
        root = type(messages[0])
        records = self.serialized("protobuf", ProtobufSerializer(root, self.registry), messages)
        return Topic(
            "protobuf-confluent", records, lambda record: (record[:6], protobuf_values.content(root.FromString(record[6:])))
        )

    def json(self, rng: Random) -> Topic:
        serializer = JSONSerializer(json.dumps({"title": "Row", "type": "object", "required": ["v"]}), self.registry)
        return Topic(
            "json-confluent", self.serialized("json", serializer, [{"v": json_values.value(rng)} for _ in range(RECORDS)])
        )

    def answers(self) -> dict[str, Any]:
        """Returns the registry's answers by their paths."""
        found = {}
        for subject in self.registry.get_subjects():
            for number in sorted(self.registry.get_versions(subject)):
                version = self.registry.get_version(subject, number)
                answer = {"id": version.schema_id, "schema": version.schema.schema_str, "schemaType": version.schema.schema_type}
                found[f"/schemas/ids/{version.schema_id}"] = found[f"/subjects/{subject}/versions/latest"] = answer
        return found

    def changed(self, name: str, copies: list[bytes]) -> int:
        """Returns how many records of a topic differ from their copies, or lack one."""
        topic = self.all[name]
        same = sum(topic.content(record) == topic.content(copy) for record, copy in zip(topic.records, copies, strict=False))
        return max(len(topic.records), len(copies)) - same

"""Random Avro schemas and values, encoded by fastavro, with the JSON that docs/connect/kafka-formats.md promises for them."""

import io
import json
import math
import struct
from base64 import b64encode
from collections.abc import Iterator
from dataclasses import dataclass
from decimal import Decimal
from functools import partial
from random import Random
from typing import Any

import fastavro
from cases import Case, Results, Value, integer, number, text

PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"]
NAMED = ["record", "enum", "fixed"]

# The kinds of JSON that the values of each type can have.
KINDS = {
    "null": "",
    "boolean": "b",
    "int": "n",
    "long": "n",
    "float": "ns",
    "double": "ns",
    "array": "a",
    "map": "o",
    "record": "o",
}


@dataclass
class Float:
    code: str
    value: float


@dataclass
class Branch:
    """The value of a union. It may name its type only if another branch has the same kind of JSON."""

    name: str
    is_record: bool
    has_rival: bool
    value: Any


class Generator:
    def __init__(self, rng: Random) -> None:
        self.rng = rng
        self.named: dict[str, dict[str, Any]] = {}

    def define(self, kind: str, **parts: Any) -> dict[str, Any]:
        name = f"{self.rng.choice(['a', 'a.b'])}.N{len(self.named)}"
        self.named[name] = {"type": kind, "name": name, **parts}
        return self.named[name]

    def record(self, depth: int, names: list[str]) -> dict[str, Any]:
        record = self.define("record")
        fields = [{"name": name, "type": self.schema(depth - 1)} for name in names]
        if self.rng.random() < 0.15:
            fields.append({"name": "next", "type": ["null", record["name"]]})
        record["fields"] = fields
        return record

    def schema(self, depth: int, in_union: bool = False) -> Any:
        rng = self.rng
        nested = ["record", "record", "array", "map"] + ([] if in_union else ["union"] * 4)
        match rng.choice(["primitive"] * 4 + ["enum", "fixed", "decimal", "reference"] + (nested if depth > 0 else [])):
            case "enum":
                return self.define("enum", symbols=rng.sample(["A", "B", "NaN", "YWJj"], rng.randint(1, 3)))
            case "fixed":
                return self.define("fixed", size=rng.choice([1, 3, 16]))
            case "decimal":
                precision = rng.choice([1, 9, 38, 39, 76, 1000])
                decimal = {"logicalType": "decimal", "precision": precision, "scale": rng.randint(0, precision)}
                size = math.ceil(precision * math.log2(10) / 8) + rng.randint(1, 2)
                return {"type": "bytes", **decimal} if rng.random() < 0.5 else self.define("fixed", size=size, **decimal)
            case "reference" if complete := [name for name, of in self.named.items() if len(of) > 2]:
                return rng.choice(complete)
            case "record":
                return self.record(depth, rng.sample("xyz", rng.randint(0, 2 if in_union else 3)))
            case "array":
                return {"type": "array", "items": self.schema(depth - 1)}
            case "map":
                return {"type": "map", "values": self.schema(depth - 1)}
            case "union":
                return self.union(depth)
            case _:
                logical = [{"type": "long", "logicalType": "timestamp-micros"}, {"type": "int", "logicalType": "date"}]
                return rng.choice(PRIMITIVES + logical)

    def union(self, depth: int) -> list[Any]:
        branches: dict[str, Any] = {}
        for _ in range(self.rng.randint(1, 6)):
            known = dict(self.named)
            branch = self.schema(depth, in_union=True)
            if self.name(branch) in branches:
                self.named = known
                continue
            branches[self.name(branch)] = branch
            if self.kind(branch) == "record" and self.rng.random() < 0.5:
                fields = [
                    {"name": field["name"], "type": self.referred(field["type"])} for field in self.resolved(branch)["fields"]
                ]
                twin = self.define("record", fields=fields)
                branches[twin["name"]] = twin
        return list(branches.values())

    def referred(self, schema: Any) -> Any:
        """Returns the same type, with references in place of definitions."""
        if isinstance(schema, list):
            return [self.referred(branch) for branch in schema]
        if isinstance(schema, str) or schema["type"] in NAMED:
            return self.name(schema)
        return {key: self.referred(part) if key in ("items", "values") else part for key, part in schema.items()}

    def resolved(self, schema: Any) -> dict[str, Any]:
        return self.named.get(schema, {"type": schema}) if isinstance(schema, str) else schema

    def kind(self, schema: Any) -> str:
        return self.resolved(schema)["type"]

    def name(self, schema: Any) -> str:
        return self.resolved(schema).get("name", self.kind(schema))

    def value(self, schema: Any, depth: int = 0) -> tuple[Any, Any]:
        """Returns a value for fastavro, and what its JSON has to be."""
        rng = self.rng
        if isinstance(schema, list):
            branch = "null" if depth > 8 and "null" in schema else rng.choice(schema)
            datum, expected = self.value(branch, depth + 1)
            rivals = "".join(KINDS.get(self.kind(other), "s") for other in schema if self.name(other) != self.name(branch))
            has_rival = any(kind in rivals for kind in KINDS.get(self.kind(branch), "s"))
            has_rival |= self.kind(branch) == "map" and "@type" in datum and rivals != ""
            # fastavro selects a branch by the name in a pair.
            return (self.name(branch), datum), Branch(self.name(branch), self.kind(branch) == "record", has_rival, expected)
        schema = self.resolved(schema)
        count = rng.choice([0, 1, 3] if depth else [0, 2, 100]) if depth < 6 else 0
        match schema["type"]:
            case "record" | "map":
                types = {field["name"]: field["type"] for field in schema.get("fields", [])}
                types |= {text(rng): schema["values"] for _ in range(count if "values" in schema else 0)}
                pairs = {key: self.value(of, depth + 1) for key, of in types.items()}
                return {key: pair[0] for key, pair in pairs.items()}, {key: pair[1] for key, pair in pairs.items()}
            case "array":
                items = [self.value(schema["items"], depth + 1) for _ in range(count)]
                return [item[0] for item in items], [item[1] for item in items]
            case _ if schema.get("logicalType") == "decimal":
                # fastavro gives -128, -32768 and so on a needless byte, so the last digit is odd.
                digits = [rng.randint(0, 9) for _ in range(rng.randrange(schema["precision"]))] + [rng.choice([1, 5, 9])]
                decimal = Decimal((rng.randint(0, 1), tuple(digits), -schema["scale"]))
                return decimal, f"{decimal:f}"
            case "bytes" | "fixed":
                raw = rng.randbytes(schema.get("size", rng.choice([0, 3, 200])))
                return raw, b64encode(raw).decode()
            case "float" | "double":
                found = Float(schema["type"][0], number(rng, schema["type"][0]))
                return found.value, found if math.isfinite(found.value) else json.dumps(found.value)
            case kind:
                plain = {"null": None, "boolean": rng.random() < 0.5, "int": integer(rng, 32), "long": integer(rng, 64)}
                datum = rng.choice(schema["symbols"]) if kind == "enum" else plain.get(kind, text(rng))
                return datum, datum


def with_all_names(expected: Any) -> Any:
    """Returns the JSON in which each branch that has a rival names its type."""
    match expected:
        case Float(_, value):
            return value
        case Branch(name, is_record, has_rival, value):
            value = with_all_names(value)
            return value if not has_rival else {"@type": name, **(value if is_record else {"value": value})}
        case dict():
            return {key: with_all_names(value) for key, value in expected.items()}
        case list():
            return [with_all_names(item) for item in expected]
        case _:
            return expected


def matches(expected: Any, found: Any) -> bool:
    match expected:
        case Float(code, value):
            return isinstance(found, float) and struct.pack(code, found) == struct.pack(code, value)
        case Branch(name, is_record, has_rival, value):
            named = {"@type": name, **(value if is_record else {"value": value})}
            return matches(value, found) or (has_rival and matches(named, found))
        case dict():
            return (
                isinstance(found, dict)
                and list(found) == list(expected)
                and all(matches(expected[key], found[key]) for key in found)
            )
        case list():
            return isinstance(found, list) and len(found) == len(expected) and all(map(matches, expected, found))
        case _:
            return type(found) is type(expected) and found == expected


def encoded(schema: Any, datum: Any) -> bytes:
    out = io.BytesIO()
    fastavro.schemaless_writer(out, schema, datum)
    return out.getvalue()


def check(value: bytes, expected: Any, results: Results) -> None:
    assert results.read is not None and matches(expected, json.loads(results.read)), "the JSON differs"
    assert results.copied == value, "the copy differs"
    assert results.written == value, "the value differs from the one that fastavro writes"


def cases(rng: Random, count: int) -> Iterator[Case]:
    for _ in range(count):
        generator = Generator(rng)
        referred = generator.record(1, ["x"])
        schema = generator.record(4, list("abcdef"))
        names: dict[str, Any] = {}
        fastavro.parse_schema(referred, names)
        parsed = fastavro.parse_schema(schema, names)
        case = Case([(referred["name"], json.dumps(referred)), ("root", json.dumps(schema))])
        for _ in range(15):
            datum, expected = generator.value(schema)
            value = encoded(parsed, datum)
            case.values.append(Value(value, json.dumps(with_all_names(expected)), partial(check, value, expected)))
        yield case

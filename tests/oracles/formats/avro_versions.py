"""Records of an older Avro schema. Their JSON has to contain what fastavro resolves them to with a newer schema."""

import io
import json
from collections.abc import Iterator
from functools import partial
from random import Random
from typing import Any

import fastavro
from avro_values import encoded
from cases import Case, Results, Value, integer, text


def typed(rng: Random) -> tuple[Any, Any]:
    """Returns a type and a value whose JSON is the same in a default and in a record."""
    return rng.choice(
        [
            ("long", integer(rng, 64)),
            ("double", rng.uniform(0, 1000)),
            ("string", text(rng)),
            (["null", "int"], None),
            (["string", "null"], text(rng)),
            ({"type": "array", "items": "boolean"}, [True, False]),
            ({"type": "map", "values": "int"}, {text(rng): 1}),
        ]
    )


def versions(rng: Random, name: str, depth: int) -> tuple[Any, Any, dict[str, Any]]:
    """Returns a record, its newer version, and a value of the first."""
    older, newer, value = [], [], {}
    for field in "abcde":
        old, default = typed(rng)
        new, change = old, rng.choice(["kept", "added", "removed", "renamed"] + ["nested"] * depth)
        if change == "nested":
            old, new, default = versions(rng, name + field, depth - 1)
        if change != "added":
            older.append({"name": field, "type": old})
            value[field] = default
        if change == "renamed":
            newer.append({"name": field * 2, "aliases": [field], "type": new})
        elif change != "removed":
            newer.append({"name": field, "type": new} | ({"default": default} if change == "added" else {}))
    rng.shuffle(newer)
    names = rng.choice([{"name": name}, {"name": f"New{name}", "aliases": [name]}])
    return {"type": "record", "name": name, "fields": older}, {"type": "record", **names, "fields": newer}, value


def contains(found: Any, part: Any) -> bool:
    if isinstance(part, dict):
        return all(key in found and contains(found[key], value) for key, value in part.items())
    return found == part


def check(sent: Any, resolved: Any, results: Results) -> None:
    assert results.read is not None
    assert contains(json.loads(results.read), resolved), f"fastavro resolves it to {resolved}"
    assert contains(json.loads(results.read), sent), "it has lost a field"


def cases(rng: Random, count: int) -> Iterator[Case]:
    for _ in range(count):
        older, newer, datum = versions(rng, "R", 2)
        value = encoded(older, datum)
        resolved = fastavro.schemaless_reader(io.BytesIO(value), older, newer)
        yield Case(
            [("root", json.dumps(older))], [Value(value, json.dumps(datum), partial(check, datum, resolved))], json.dumps(newer)
        )

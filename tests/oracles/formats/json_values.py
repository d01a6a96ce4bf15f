"""Random JSON Schemas and values. A sink has to write exactly those that Python's `jsonschema` calls valid."""

import json
from collections.abc import Iterator
from functools import partial
from random import Random
from typing import Any

import jsonschema
from cases import Case, Results, Value

DRAFTS = ["http://json-schema.org/draft-07/schema#", "https://json-schema.org/draft/2020-12/schema"]
TYPES = ["null", "boolean", "integer", "number", "string", "array", "object"]
KEYS = ["a", "b", "ab", "1"]
NUMBERS = [-1, 0, 1, 1.0, 1.5, 2, 3, 100, 2**63 + 1]
PATTERNS = ["^a", "b$", r"^\d+$", "^.$", "[^a-z]"]


def value(rng: Random, depth: int = 2) -> Any:
    items = [value(rng, depth - 1) for _ in range(rng.randint(0, 3) if depth else 0)]
    scalar = rng.choice([None, rng.random() < 0.5, rng.choice(NUMBERS), rng.choice(NUMBERS), rng.choice([*KEYS, "", "😀"])])
    return rng.choice([scalar, scalar, items, dict(zip(rng.sample(KEYS, 3), items, strict=False))])


def schema(rng: Random, depth: int, is_new: bool, may_refer: bool) -> Any:
    if depth == 0:
        return rng.choice([True, False, {"type": rng.choice(TYPES)}, {"type": rng.sample(TYPES, 4)}])
    inner = partial(schema, rng, depth - 1, is_new, may_refer)
    count = partial(rng.randint, 0, 2)
    choices = [
        lambda: {"type": rng.sample(TYPES, 5)},
        lambda: rng.choice([{"enum": [value(rng, 1) for _ in range(9)]}, {"const": value(rng, 0)}]),
        lambda: {rng.choice(["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"]): rng.choice(NUMBERS)},
        lambda: {"multipleOf": rng.choice([2, 3, 0.5])},
        lambda: {rng.choice(["min", "max"]) + rng.choice(["Length", "Items", "Properties"]): count()},
        lambda: {"pattern": rng.choice(PATTERNS)},
        lambda: {"items": inner()},
        lambda: {"prefixItems": [inner()], "items": inner()} if is_new else {"items": [inner()], "additionalItems": inner()},
        lambda: {"contains": inner()} | ({"minContains": count(), "maxContains": count()} if is_new else {}),
        lambda: {"uniqueItems": True},
        lambda: {"required": rng.sample(KEYS, count())},
        lambda: {"properties": {key: inner() for key in rng.sample(KEYS, 2)}, "additionalProperties": inner()},
        lambda: {"patternProperties": {rng.choice(PATTERNS): inner()}, "additionalProperties": inner()},
        lambda: {"propertyNames": inner()},
        lambda: {"dependentRequired" if is_new else "dependencies": {"a": ["b"]}},
        lambda: {"dependentSchemas" if is_new else "dependencies": {"b": inner()}},
        lambda: {rng.choice(["allOf", "anyOf", "oneOf"]): [inner(), inner()]},
        lambda: {"not": inner()},
        lambda: {"if": inner(), "then": inner(), "else": inner()},
    ]
    references = [lambda: {"$ref": "#/definitions/d"}, lambda: {"items": {"$ref": "#"}}] if may_refer else []
    made = {key: part for choice in rng.sample(choices + references, rng.randint(1, 3)) for key, part in choice().items()}
    if isinstance(made.get("items"), bool):
        # The keyword has no effect here, and Python's validator raises a TypeError on it.
        made.pop("additionalItems", None)
    return made


def check(sent: str, is_valid: bool, results: Results) -> None:
    assert results.read == sent
    assert results.written == (sent.encode() if is_valid else None), f"valid: {is_valid}"


def cases(rng: Random, count: int) -> Iterator[Case]:
    for _ in range(count):
        draft = rng.choice(DRAFTS)
        is_new = draft == DRAFTS[1]
        root = {"$schema": draft, "definitions": {"d": schema(rng, 2, is_new, False)}, **schema(rng, 3, is_new, True)}
        validator = jsonschema.validators.validator_for(root)(root)
        case = Case([("root", json.dumps(root))])
        for sent in [value(rng) for _ in range(60)]:
            text = json.dumps(sent)
            case.values.append(Value(text.encode(), text, partial(check, text, validator.is_valid(sent))))
        yield case

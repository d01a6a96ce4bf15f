"""Runs the application of sdk/vectors/operators.json."""

import json
from base64 import b64decode
from pathlib import Path

import pytest
from app import tests

from millrace.testing import run

VECTOR = json.loads(Path(__file__).parents[2].joinpath("vectors/operators.json").read_text(encoding="utf-8"))
INPUTS = {**VECTOR["inputs"], "blobs": {"bytes": [b64decode(blob) for blob in VECTOR["inputs"]["blobs"]["bytes"]]}}


@pytest.mark.parametrize("how", [*VECTOR["runs"], {"built": True, "discardInstances": 1, "batch": 1}])
def test_rows_are_those_of_every_language(how):
    options = {name.replace("Instances", "_instances"): value for name, value in how.items()}
    rows = run(tests, args=["--case", "operators"], inputs=INPUTS, sinks=list(VECTOR["rows"]), **options)
    rows["records"] = [json.dumps(json.loads(row), sort_keys=True, separators=(",", ":")) for row in rows["records"]]
    assert {sink: sorted(found) for sink, found in rows.items()} == VECTOR["rows"]


def test_look_ups_get_the_answers_that_the_test_states():
    rows = run(tests, args=["--case", "operators", "--lookups"], inputs=INPUTS, lookups=VECTOR["lookups"], sinks=["looked"])
    assert sorted(rows["looked"]) == VECTOR["looked"]

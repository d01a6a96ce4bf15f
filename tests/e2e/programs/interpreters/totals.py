"""Emits each user's running total, with prices from a file and a salt from the environment."""

import json
import os
import sys
import tempfile
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

assert datetime.fromtimestamp(1_720_000_000, ZoneInfo("Europe/Berlin")).isoformat() == "2024-07-03T11:46:40+02:00"

# Each run leaves a file behind, which the next one must not see.
assert os.listdir(tempfile.gettempdir()) == []
tempfile.mkstemp()

with tempfile.TemporaryDirectory() as folder:
    copy = Path(folder, "prices.json")
    copy.write_bytes(Path("/data/prices.json").read_bytes())
    prices = json.loads(copy.read_bytes())

with tempfile.TemporaryFile("w+") as calls:
    calls.writelines(sys.stdin)
    calls.seek(0)

    for call in map(json.loads, calls):
        total = call["state"] or 0
        emit = []
        for order in call["records"]:
            total += prices[order["item"]]
            emit.append(f"{call['key']},{total},{os.environ['SALT']}")
        print(json.dumps({"state": total, "emit": emit}))

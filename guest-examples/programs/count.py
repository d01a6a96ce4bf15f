"""Counts the records of each key."""

import json
import sys

for line in sys.stdin:
    call = json.loads(line)
    count: int = call["state"] or 0

    emit: list[str] = []
    for _ in call["records"]:
        count += 1
        emit.append(f"{call['key']},{count}")

    # `--resident` requires the flush.
    print(json.dumps({"state": count, "emit": emit}), flush=True)

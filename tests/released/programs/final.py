"""usage: final.py FOLDER   Prints the rows that the changes in FOLDER leave, sorted, each with its count."""

import collections
import json
import pathlib
import sys

rows = collections.Counter()
for part in pathlib.Path(sys.argv[1]).glob("part-*"):
    for change in map(json.loads, part.read_text().splitlines()):
        for side, weight in ("before", -1), ("after", 1):
            if change.get(side):
                rows[json.dumps(change[side], sort_keys=True)] += weight
for row, count in sorted(rows.items()):
    if count:
        print(count, row)

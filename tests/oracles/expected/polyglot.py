"""The rows of polyglot, computed from their definition: expected/polyglot.py FILE... Shares no code with the SDKs."""

import collections
import re
import sys


def family(word):
    for ending in ("ing", "ed", "es", "s"):
        if word.endswith(ending) and len(word) - len(ending) >= 3:
            return word[: -len(ending)]
    return word


counts = collections.Counter()
for path in sys.argv[1:]:
    with open(path, encoding="utf-8") as file:
        counts.update(family(word.lower()) for word in re.findall("[A-Za-z]{5,}", file.read()))
for stem, count in counts.items():
    print(f"{len(str(count)) - 1},{stem},{count}")

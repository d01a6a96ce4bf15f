"""Gives functions damaged text and mistyped patterns. Each value has to be Flink's, or an error.

Usage: scripts/python tests/oracles/sql/damaged.py [--seed N] [--count N]
"""

import argparse
import json
import re
import sys
import tempfile
from collections import Counter
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from random import Random

from answers import Answer
from case import Case
from compare import ROOT, WORK
from references import CachedFlink
from subjects import Native

ROWS = 60
TIMES = ["2024-11-20 15:07:05", "2024-02-29 00:00:00.123", "1999-12-31 23:59:59"]
NUMBERS = ["12", "-7.50", "1e3", "2147483647", "0.001"]
DOCUMENTS = ['{"a":1,"b":[true,null,"x\\n"],"c":{"d":-1.5e2}}', '{"a":"\\ud83d\\ude00 \\u00e9"}', "[1,2,{}]"]
URLS = ["https://ann@example.org:8080/a/b?x=1&y=%C3%A9#top", "http://10.0.0.1/"]
PATTERNS = {
    "yyyy-MM-dd HH:mm:ss": TIMES,
    "dd/MM/yyyy HH:mm": ["20/11/2024 15:07", "01/02/2024 03:04"],
    "yyyy-MM-dd hh:mm:ss a": ["2024-11-20 03:07:05 PM", "2024-11-20 12:00:00 AM"],
    "yyyyMMdd": ["20241120", "20240229"],
    "d MMM yyyy": ["20 Nov 2024", "1 Feb 2024"],
}
EXPRESSIONS = {
    **dict.fromkeys(["TRY_CAST(s AS INT)", "TRY_CAST(s AS DECIMAL(12, 2))", "TRY_CAST(s AS DOUBLE)"], NUMBERS),
    **dict.fromkeys(["IS_DECIMAL(s)", "IS_DIGIT(s)", "UNHEX(s)"], NUMBERS),
    **dict.fromkeys(["TRY_CAST(s AS TIMESTAMP(3))", "TRY_CAST(s AS DATE)", "TO_TIMESTAMP(s)", "UNIX_TIMESTAMP(s)"], TIMES),
    **dict.fromkeys(["JSON_VALUE(s, '$.a')", "JSON_QUERY(s, '$.b')", "JSON_EXISTS(s, '$.c.d')", "s IS JSON"], DOCUMENTS),
    **dict.fromkeys(["PARSE_URL(s, 'HOST')", "PARSE_URL(s, 'QUERY', 'y')", "PARSE_URL(s, 'PATH')", "URL_DECODE(s)"], URLS),
    "TRY_CAST(s AS BOOLEAN)": ["true", "no", "T"],
    "TRY_CAST(s AS TIME(0))": ["15:07:05", "00:00:00"],
    "INET_ATON(s)": ["10.0.0.1", "255.255.255.255"],
}
LETTERS = "0123456789 .,-+:/eET\"'\\{}[]%xé"

UNREADABLE = (None, -(2**63))
FIRST_GREGORIAN_SECOND = -12_219_292_800


def is_listed(expression: str, text: str, flink: object, found: dict[str, object], intact: list[str]) -> bool:
    """Returns whether docs/sql/differences.md lists this difference."""
    own = found[text]
    if expression == "s IS JSON":
        return flink is True and has_more_than_json(text)
    if "TIMESTAMP" not in expression:
        return "DECIMAL(" in expression and own is None and text not in intact
    if own in UNREADABLE:
        return text not in intact
    if flink in UNREADABLE:
        return "D" in expression or str(own)[:19] in [str(found.get(other))[:19] for other in intact]
    if isinstance(flink, int):
        return flink < FIRST_GREGORIAN_SECOND
    return "h" in expression and "a'" not in expression and str(flink)[11:13] == "00"


def has_more_than_json(text: str) -> bool:
    try:
        return json.JSONDecoder().raw_decode(text.lstrip())[1] < len(text.strip())
    except ValueError:
        return False


def damage(dice: Random, text: str, letters: str) -> str:
    at = dice.randrange(len(text))
    changes = ["", text[at] * 2, text[at].swapcase(), dice.choice(letters), dice.choice(letters) + text[at]]
    return text[: at + 1] if dice.random() < 0.1 else text[:at] + dice.choice(changes) + text[at + 1 :]


def mistype(dice: Random, pattern: str) -> str:
    run = dice.choice([found.group() for found in re.finditer(r"([A-Za-z])\1*", pattern)])
    return pattern.replace(run, dice.choice([run.swapcase(), run[1:] or run, run + run[0]]), 1)


def draw(seed: int) -> tuple[str, list[str], list[str]]:
    """Returns an expression, intact texts, and those with damaged ones."""
    dice = Random(seed)
    if seed % 2:
        expression, texts = list(EXPRESSIONS.items())[seed // 2 % len(EXPRESSIONS)]
    else:
        pattern, texts = dice.choice(list(PATTERNS.items()))
        pattern = mistype(dice, pattern) if dice.random() < 0.6 else pattern
        expression = f"{dice.choice(['TO_TIMESTAMP', 'TO_TIMESTAMP', 'UNIX_TIMESTAMP'])}(s, '{pattern}')"
    return expression, texts, sorted({*texts, *(damage(dice, dice.choice(texts), LETTERS) for _ in range(ROWS))})


def values(ask: Callable[[Case], Answer], expression: str, texts: list[str], splits: int) -> dict[str, object]:
    """Returns the values of those texts that do not fail the query, as far as some halving finds them."""
    rows = ", ".join("(CAST('{}' AS STRING))".format(text.replace("'", "''")) for text in texts)
    answer = ask(Case(0, f"SELECT s, {expression} FROM (VALUES {rows}) v (s);\n", [], None))
    if not answer.error:
        return dict(json.loads(row) for row in answer.rows)
    halves = [texts[: len(texts) // 2], texts[len(texts) // 2 :]] if len(texts) > 1 and splits else []
    return {text: value for half in halves for text, value in values(ask, expression, half, splits - 1).items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--count", type=int, default=100, help="the number of expressions")
    options = parser.parse_args()
    WORK.mkdir(parents=True, exist_ok=True)
    native = Native(ROOT / "host/runtimes/sql/target/debug/examples/run")
    tally: Counter[str] = Counter()
    with tempfile.TemporaryDirectory(dir=WORK) as folder, closing(CachedFlink(Path(folder), WORK)) as flink:
        for seed in range(options.seed, options.seed + options.count):
            expression, intact, texts = draw(seed)
            found = values(lambda case: native.answers([case.write(Path(folder))], 1, 0)[0], expression, texts, 7)
            tally["refused"] += len(texts) - len(found)
            expected = values(flink.answer, expression, list(found), 2) if found else {}
            tally["failed in Flink"] += len(found) - len(expected)
            for text, value in expected.items():
                if found[text] == value:
                    tally["equal"] += 1
                elif is_listed(expression, text, value, found, intact):
                    tally["as the manual says"] += 1
                else:
                    tally["different"] += 1
                    print(f"{seed}: {expression} of {text!r} is {found[text]!r}, and in Flink {value!r}", flush=True)
    print(f"damaged texts from seed {options.seed}:", "; ".join(f"{count} {what}" for what, count in tally.most_common()))
    sys.exit(tally["different"] > 0)


if __name__ == "__main__":
    main()

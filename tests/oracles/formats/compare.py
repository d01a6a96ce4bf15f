"""Compares Millrace's codecs with another implementation: compare.py ORACLE SEED COUNT

Prints one case on each line, and reads on a line what the codecs made of it. `formats/oracle_tests.rs` is the other side.
"""

import importlib
import json
import sys
from base64 import b64decode, b64encode
from random import Random

from cases import Case, Results


def judge(case: Case) -> None:
    values = [[b64encode(value.encoded).decode(), value.json] for value in case.values]
    print(json.dumps({"schemas": case.schemas, "newer": case.newer, "values": values}), flush=True)
    answer = json.loads(sys.stdin.readline())
    assert "Ok" in answer, f"{answer} for {case.schemas}"
    for value, found in zip(case.values, answer["Ok"], strict=True):
        copied, written = (b64decode(found[key]["Ok"]) if "Ok" in found[key] else None for key in ("copied", "written"))
        errors = [f"{key}: {result['Err']}" for key, result in found.items() if "Err" in result]
        try:
            value.check(Results(found["read"].get("Ok"), copied, written, errors))
        except Exception:
            print(f"schemas: {case.schemas}\nsent: {value.json}\nread: {found['read']}\n{errors}", file=sys.stderr)
            raise


if __name__ == "__main__":
    for case in importlib.import_module(sys.argv[1]).cases(Random(int(sys.argv[2])), int(sys.argv[3])):
        judge(case)

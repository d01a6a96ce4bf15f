"""Runs the functions of this folder for the tests in tests/e2e/lake: one call for each line of JSON, and one answer."""

import importlib
import json
import os
import sys
import traceback

# No library may look for credentials or a region outside the test's server.
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"

for line in sys.stdin:
    name, arguments = json.loads(line)
    module, function = name.split(".")
    try:
        answer = {"result": getattr(importlib.import_module(module), function)(*arguments)}
    except Exception:  # noqa: BLE001
        answer = {"error": traceback.format_exc()}
    print(json.dumps(answer), flush=True)

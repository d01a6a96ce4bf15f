"""Keeps ``os.environ`` equal to the job's variables. The interpreter's copy dates from the runtime's snapshot."""

import json
import os

import millrace_zone

from millrace import services
from millrace.application import Failed

_REQUEST = json.dumps({"changedVariables": None})


def update() -> None:
    """Applies the host's changes since the last update. Variables that the application has set itself stay."""
    changes = dict(json.loads(services.request(_REQUEST)))
    for name, value in changes.items():
        if value is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = value

    if "TZ" in changes:
        try:
            millrace_zone.tzset()
        except ValueError as error:
            raise Failed(str(error)) from None

"""Adds the order of magnitude of a count."""

import math
from typing import Any

from millrace import Args, Environment, application


def add_magnitude(counted: dict[str, Any]) -> dict[str, Any]:
    return {**counted, "magnitude": int(math.log10(counted["count"]))}


@application
def magnitudes(env: Environment, _args: Args) -> None:
    env.operator("magnitude", lambda counted: counted.map(add_magnitude), records="msgpack")

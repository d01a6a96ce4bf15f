"""A function file that numbers the records of each key."""

from typing import Any

from millrace import KeyedContext


def handle(visit: dict[str, Any], context: KeyedContext) -> dict[str, Any]:
    context.state = (context.state or 0) + 1
    return {"page": visit["page"], "count": context.state}

"""Tells the user about code that runs, but not as it would in CPython."""

import sys
from functools import cache


@cache
def warn_once(warning: str) -> None:
    """Writes a line to the task's log. While the application loads, the deployment's response shows it too."""
    print(f"millrace warning: {warning}", file=sys.stderr, flush=True)

"""Provides the application's packages with what they would otherwise need native code for."""

import sys
from functools import partial
from pathlib import Path

import millrace_linked
import millrace_offered
import millrace_packages
import millrace_rpds

from millrace.application import explainers

_ROOT = Path("/")

explainers.append(partial(millrace_packages.explain, _ROOT))


def install() -> None:
    """Prepares the import system. Call this before the application loads."""
    millrace_linked.install()
    millrace_offered.install(_ROOT)

    # jsonschema depends on this package, which has no fallback of its own.
    rpds = millrace_packages.find(_ROOT, "rpds")
    if rpds is not None and rpds.is_dir():
        sys.modules["rpds"] = millrace_rpds

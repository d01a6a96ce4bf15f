"""Gives ``time.strftime`` the flags and directives of glibc, such as ``%l`` and ``%^b``. ``datetime`` calls it too.

The component's C library returns an empty string for the whole format if it does not know one directive. It also counts
the process's time from when the runtime was built, on another clock, which makes that time negative.
"""

import os
import re
import time
from typing import Any

import millrace_zone

_KNOWN = "aAbBcCdDeFgGhHIjmMnprRsStTuUVwWxXyYzZ%"
_UNUSUAL = re.compile(f"%([^{_KNOWN}]|$)")
_DIRECTIVE = re.compile(r"%([-_0^#]*)(\d*)[EO]?(.?)", re.DOTALL)

_ADDED = {"k": "H", "l": "I", "P": "p"}
"""Directives that the library lacks, with the one that has the same value."""

_PADDING = {"-": "", "_": " ", "0": "0"}

_original = time.strftime


def _plain(code: str, moment: Any) -> str:
    """Formats a directive without flags. The library takes the time zone only from the moment, which may have none."""
    if millrace_zone.zone is not None:
        if code == "s":
            return str(int(millrace_zone.mktime(moment)))
        if code == "Z" and moment[8] >= 0 and not getattr(moment, "tm_zone", None):
            return time.tzname[moment[8] > 0]
    return _original(f"%{code}", moment)


def _formatted(directive: re.Match[str], moment: Any) -> str:
    flags, width, code = directive.groups()
    source = _ADDED.get(code, code)
    if not source or source not in _KNOWN:
        return directive[0]
    text = _plain(source, moment)
    if not flags and not width and code not in _ADDED:
        return text
    paddings = [_PADDING[flag] for flag in flags if flag in _PADDING]
    if text.strip().isdigit():
        padding = paddings[-1] if paddings else " " if code in "ekl" else "0"
        return str(int(text)).rjust(max(int(width or 0), len(text) if padding else 0), padding or " ")
    if code == "P" or ("#" in flags and code in "pZ"):
        text = text.lower()
    elif "^" in flags or ("#" in flags and code in "aAbBh"):
        text = text.upper()
    return text.rjust(int(width or 0), "0" if paddings[-1:] == ["0"] else " ")


def _strftime(format: str, moment: Any = None, /) -> str:
    moment = time.localtime() if moment is None else moment
    depends_on_zone = millrace_zone.zone is not None and ("%s" in format or "%Z" in format)
    if not depends_on_zone and not _UNUSUAL.search(format):
        return _original(format, moment)
    return _DIRECTIVE.sub(lambda directive: _formatted(directive, moment), format)


def _times() -> os.times_result:
    seconds = time.monotonic()
    return os.times_result((seconds, 0.0, 0.0, 0.0, seconds))


def install() -> None:
    """Replaces ``time.strftime``, and the functions that return the process's time. WASI has no clock for CPU time."""
    vars(time).update(strftime=_strftime, process_time=time.monotonic, process_time_ns=time.monotonic_ns)
    vars(os)["times"] = _times

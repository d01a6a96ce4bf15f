"""Warns about locales. The component's C library accepts any name, but always formats and sorts as in the locale ``C``."""

import _locale
import sys

_original = _locale.setlocale
_has_warned = False


def _setlocale(category: int, name: str | None = None, /) -> str:
    global _has_warned
    result = _original(category, name)

    # An error would stop applications that have always run.
    if name and name.partition(".")[0] not in ("C", "POSIX") and not _has_warned:
        _has_warned = True
        warning = f"the locale {name!r} has no effect, because Millrace's Python has only 'C': use a package such as Babel"
        print(f"millrace warning: {warning}", file=sys.stderr, flush=True)
    return result


def install() -> None:
    """Replaces the function behind ``locale.setlocale``. This has to happen before ``locale`` is imported."""
    vars(_locale)["setlocale"] = _setlocale

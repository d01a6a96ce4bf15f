"""Warns about locales. The component's C library accepts any name, but always formats and sorts as in the locale ``C``."""

import _locale
import warnings

_original = _locale.setlocale


def _setlocale(category: int, name: str | None = None, /) -> str:
    # An error would stop applications that have always run.
    if name and name.partition(".")[0] not in ("C", "POSIX"):
        warnings.warn(
            f"the locale {name!r} has no effect, because Millrace's Python has only the locale 'C': use a package such as Babel",
            RuntimeWarning,
            stacklevel=3,
        )
    return _original(category, name)


def install() -> None:
    """Replaces the function behind ``locale.setlocale``. This has to happen before ``locale`` is imported."""
    vars(_locale)["setlocale"] = _setlocale

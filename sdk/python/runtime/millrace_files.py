"""Gives files the usual permissions, and the job a home directory. WASI has neither.

Without permissions, nobody could read the files that are unpacked from an archive of the job.
"""

import os
import posixpath
import stat
from collections.abc import Callable
from functools import wraps
from typing import Any

from millrace_warnings import warn_once

_HOME = "/tmp"

_FILE_PERMISSIONS = 0o644
_DIRECTORY_PERMISSIONS = 0o755

_expanduser = posixpath.expanduser


def _with_permissions(original: Callable[..., Any]) -> Callable[..., os.stat_result]:
    @wraps(original)
    def status(*args: object, **named: object) -> os.stat_result:
        _, ((mode, *fields), named_fields) = original(*args, **named).__reduce__()
        mode |= _DIRECTORY_PERMISSIONS if stat.S_ISDIR(mode) else _FILE_PERMISSIONS
        return os.stat_result((mode, *fields), named_fields)

    return status


def _chmod(path: Any, mode: int, *, dir_fd: int | None = None, follow_symlinks: bool = True) -> None:
    # `shutil.copytree` passes on the mode of a `DirEntry`, which has no permissions.
    if stat.S_IMODE(mode) not in (0, _DIRECTORY_PERMISSIONS if os.path.isdir(path) else _FILE_PERMISSIONS):
        warn_once("chmod has no effect in Millrace's Python. For an archive, set the mode in the ZipInfo or TarInfo")


def _expand_home(path: Any) -> Any:
    expanded = _expanduser(path)
    first, slash, rest = os.fsdecode(expanded).partition("/")
    if first != "~":
        return expanded

    in_home = _HOME + slash + rest
    return os.fsencode(in_home) if isinstance(expanded, bytes) else in_home


def install() -> None:
    """Replaces the functions of ``os`` and ``os.path``."""
    for name in ("stat", "lstat", "fstat"):
        original = getattr(os, name)
        replacement = vars(os)[name] = _with_permissions(original)
        for supported in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
            if original in supported:
                supported.add(replacement)

    vars(os)["chmod"] = _chmod
    vars(posixpath)["expanduser"] = _expand_home

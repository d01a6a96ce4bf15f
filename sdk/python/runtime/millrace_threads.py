"""Explains that the runtime has no threads or processes. Otherwise, waiting for another thread would crash the instance."""

import errno
import threading
import time
from typing import Any, NoReturn

_wait = threading.Condition.wait


class DeadlockError(RuntimeError):
    """The code waits for something that only another thread could do."""


def _start_thread(*_args: object, **_options: object) -> NoReturn:
    raise RuntimeError(
        "can't start new thread: Millrace's Python has no threads. Call the function directly, or use "
        "concurrent.futures.ThreadPoolExecutor or asyncio.to_thread, which run their calls in turn"
    )


def _wait_with_timeout(condition: threading.Condition, timeout: float | None = None) -> bool:
    """Queues, events, semaphores and futures all wait here."""
    if timeout is None:
        raise DeadlockError("this call would wait forever for another thread, because Millrace's Python has no threads")

    # The C library's timed wait returns at once.
    time.sleep(max(timeout, 0))
    return _wait(condition, 0)


def adapt_multiprocessing(connection: Any) -> None:
    """Adapts ``multiprocessing.connection``, since every pool and queue begins with a pipe."""

    def pipe(duplex: bool = True) -> NoReturn:
        raise OSError(
            errno.ENOTSUP,
            "Millrace's Python does not support multiprocessing: call the function directly, and raise the job's parallelism",
        )

    connection.Pipe = pipe


def install() -> None:
    """Replaces the functions of ``threading`` that start a thread or wait for one."""
    vars(threading)["_start_joinable_thread"] = _start_thread
    threading.Condition.wait = _wait_with_timeout  # type: ignore[method-assign,assignment]

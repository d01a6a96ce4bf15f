"""The functions that the core calls: the interface ``functions`` of ``sdk/core/wit``. All texts are JSON."""

import importlib
import json
import sys
import traceback
from collections import defaultdict
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

from millrace import chains
from millrace.args import Args
from millrace.calls import Function
from millrace.checks import Check
from millrace.entries import Cache
from millrace.environment import Environment
from millrace.hints import Unreadable
from millrace.plan import Plan
from millrace.sql import SqlFunction
from millrace.values import JSON, Values
from millrace.watcher import Watcher

R = TypeVar("R")

_OURS = (str(Path(__file__).parent), str(Path(json.__file__).parent), str(Path(importlib.__file__).parent), "<frozen importlib")
"""Path prefixes of this SDK and the modules it uses. Tracebacks omit their frames."""

_LOADERS = ("millrace_runtime.py", "millrace_imports.py")
"""The runtime's files that load the application. Tracebacks omit them too."""

_CHAIN_INPUT_START = '{"steps":'

_TAKEN_OFFERS = ("collections", "timerBatches")
"""The optional parts of ``sdk/core/PROTOCOL.md`` that this SDK implements."""

SOURCE_MARKER = "/.millrace/source"
"""Exists if the application was uploaded as source files, without ``millrace build``."""

explainers: list[Callable[[BaseException], str | None]] = []
"""Functions of the runtime that know the cause of some errors better than their tracebacks do."""

_NOT_UPLOADED = (
    "Upload other modules and data files in a ZIP together with app.py. Add packages to it with `pip install --target .`, "
    "or declare them in a `# /// script` block and run `millrace deploy NAME app.py`"
)
_NOT_IN_BUNDLE = (
    "The build includes the local modules that import statements name. List other modules and data files under `files` "
    "in millrace.toml, and packages in requirements.txt"
)


class Failed(Exception):
    """An error of the application, with the text that the job's failure shows."""

    def __init__(self, value: str) -> None:
        super().__init__(value)
        self.value = value


class Application:
    """An application, which its component exports."""

    def __init__(self, describe: Callable[[Environment, Args], None]) -> None:
        self._describe = describe
        self._functions: list[Function] = []
        self._values = JSON
        self._takes_lines = False
        self._caches: defaultdict[int, Cache] = defaultdict(Cache)
        """They outlive a plan, because all instances of a test share this object and each runs the builder."""
        self._watcher = Watcher()

    def build(self, context: str) -> str:
        """Runs the builder and returns the application's plan."""
        return guarded(lambda: self._build(json.loads(context)))

    def _build(self, context: dict[str, Any]) -> str:
        is_exact = bool(context.get("hasExactValues"))
        self._values = Values(is_exact=is_exact, edition=context.get("edition", 2026))
        self._takes_lines = bool(context.get("takesLines"))
        plan = Plan([], self._values, self._caches, self._watcher)

        env, args = Environment(context["parallelism"], plan), Args(context["args"])
        self._describe(env, args)

        chain = plan.register(partial(chains.run, plan.functions, self._values, self._watcher))
        self._functions = plan.functions
        described = {"name": env.name, "args": args.asked, "steps": plan.steps, "operators": env._operators}
        if "offers" in context:
            described["takes"] = [offer for offer in context["offers"] if offer in _TAKEN_OFFERS]
        return json.dumps({**described, "chain": chain, "hasExactValues": is_exact})

    def call(self, function: int, input: str) -> str:
        """Calls a function of the plan with many records."""
        return guarded(lambda: self._call(self._functions[function], input))

    def _call(self, function: Function, text: str) -> str:
        # The check reads its input itself, since that is what may fail. SQL's values have no tags.
        if isinstance(function, (Check, SqlFunction)):
            return function(text)

        values = self._values
        if not text.startswith(_CHAIN_INPUT_START):
            return values.write(function(values.read(text)))

        given = values.read_batch(text)
        self._watcher.is_test = given["checks"]

        reply = function(given)
        if not self._takes_lines:
            return values.write(reply)

        records = reply.pop("records", ())
        return values.write_lines([reply, *records])


def guarded(run: Callable[[], R]) -> R:
    """Runs a function and re-raises any exception as ``Failed``, with the traceback as text."""
    try:
        return run()
    except (Failed, Unreadable) as error:
        raise Failed(str(error)) from None
    except chains.StepFailed as failure:
        raise Failed(f"@{failure.index} {_told(failure.error)}") from None
    except (Exception, SystemExit) as error:  # noqa: BLE001 - it may raise anything
        raise Failed(_told(error)) from None


def application(describe: Callable[[Environment, Args], None]) -> Application:
    """Creates an application from the function that describes it.

    The function runs once for the graph and again in every instance, with the same arguments. It and the functions of
    its operators must not keep anything in variables: an instance may be discarded at any time. Keep lasting
    data in state.
    """
    return Application(describe)


def _told(error: BaseException) -> str:
    """Returns the traceback of an exception, with only the application's own frames."""
    shown = traceback.TracebackException.from_exception(error)
    frames = [frame for frame in shown.stack if not frame.filename.startswith(_OURS)]
    frames = [frame for frame in frames if Path(frame.filename).name not in _LOADERS]
    shown.stack = traceback.StackSummary.from_list(frames)
    # The component's files are at the root of its file system. Users know them by their paths in the project.
    text = "".join(shown.format()).strip()
    text = text.replace('File "/', 'File "') if sys.platform == "wasi" else text
    if explanation := next(filter(None, (explain(error) for explain in explainers)), None):
        text = f"{explanation}\n{text}"
    elif sys.platform == "wasi" and isinstance(error, ModuleNotFoundError | FileNotFoundError):
        advice = _NOT_UPLOADED if Path(SOURCE_MARKER).exists() else _NOT_IN_BUNDLE
        text += f"\n{advice}"
    return text.encode(errors="backslashreplace").decode()

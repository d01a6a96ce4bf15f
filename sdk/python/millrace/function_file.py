"""Finds the application of a module, which may be just a function ``handle``.

Such a function is shorthand for an application that reads ``--from``, calls it, and writes its results to ``--to``.
The uids below are documented and must not change: an application that uses them keeps the function's state.
"""

import inspect
import json
import sys
from collections.abc import Awaitable, Callable, Iterable
from functools import partial, wraps
from types import GeneratorType, ModuleType
from typing import Any

from millrace import streams
from millrace.application import Application
from millrace.args import Args
from millrace.contexts import Context
from millrace.environment import Environment

_SOURCE_UID = "input"
_FUNCTION_UID = "handle"
_SINK_UID = "output"

_FLAGS = ("from", "key", "to")
_USAGE = "--from stream:NAME [--key FIELD] --to stream:NAME"
_STREAM_PREFIX = "stream:"

_NAMES = ("handle", "lambda_handler", "handler")
"""The function's possible names, in order of precedence. The last two are usual on AWS Lambda."""

_OTHER_NAMES = ("handle_event", "main")
"""What other platforms call the function."""

_BACKGROUND_SECONDS_MAX = 5
"""How long the tasks that an ``async`` function has started may run after it has returned."""

_NEEDS_KEY = frozenset({"key", "state"})
_NEEDS_APPLICATION = frozenset({"set_timer", "set_timer_after", "delete_timer", "output"})


def application_of(module: ModuleType) -> Application:
    """Returns the module's application, or the one that its function ``handle`` stands for."""
    members = vars(module)
    found = {value for value in members.values() if isinstance(value, Application)}
    if len(found) > 1:
        raise ValueError(f"{module.__name__}.py has {len(found)} functions marked with @application, but needs exactly one")
    if found:
        return found.pop()

    for name in _NAMES:
        if callable(members.get(name)):
            return Application(partial(_describe, name, members[name]))

    mistake = f"{module.__name__}.py needs a function `handle(event, context)`, or one that is marked with @application"
    misnamed = [name for name in _OTHER_NAMES if callable(members.get(name))]
    if misnamed:
        mistake += f". To call `{misnamed[0]}` for each event, rename it to `handle`"
    raise ValueError(mistake)


def _describe(name: str, handle: Callable[..., Any], env: Environment, args: Args) -> None:
    source, sink = _stream_name(args, "from"), _stream_name(args, "to")
    field = args.get("key", None)
    equivalent = _equivalent(name, source, field, sink)
    advice = f"Write an application instead. This one does the same, and keeps the state:\n\n{equivalent}"

    for flag in args._given:
        if flag not in _FLAGS:
            raise ValueError(f"a file that is only a function takes {_USAGE}, but not --{flag}. {advice}")

    events = env.read(streams.json(source), uid=_SOURCE_UID)
    grouped = events if field is None else events.key_by(partial(_key_of, field))
    function = _as_process_function(name, handle, has_key=field is not None, advice=advice)
    grouped.process(function, uid=_FUNCTION_UID).write(streams.json(sink), uid=_SINK_UID)


def _stream_name(args: Args, flag: str) -> str:
    given = args.get(flag, None)
    if given is None:
        raise ValueError(f"argument --{flag} is missing. A file that is only a function takes {_USAGE}")

    name = given.removeprefix(_STREAM_PREFIX)
    if name == given or not name:
        raise ValueError(
            f"--{flag} has to be stream:NAME, but is '{given}'. For other connectors, write a function marked with @application"
        )
    return name


def _equivalent(function: str, source: str, field: str | None, sink: str) -> str:
    """Returns the code of the application that the flags stand for."""
    steps = [f'env.read(streams.json({json.dumps(source)}), uid="{_SOURCE_UID}")']
    if field is not None:
        path = "".join(f"[{json.dumps(name)}]" for name in field.split("."))
        steps.append(f".key_by(lambda event: event{path})")
    steps.append(f'.process({function}, uid="{_FUNCTION_UID}")  # `{function}` now has to yield its results')
    steps.append(f'.write(streams.json({json.dumps(sink)}), uid="{_SINK_UID}")')

    body = "".join(f"        {step}\n" for step in steps)
    return f"from millrace import application, streams\n\n@application\ndef job(env, args):\n    (\n{body}    )"


def _key_of(field: str, event: Any) -> Any:
    """Returns a field of an event. Unless a field has the whole name, dots lead into nested objects."""
    if isinstance(event, dict) and field in event:
        return event[field]

    value = event
    for name in field.split("."):
        if not isinstance(value, dict) or name not in value:
            raise ValueError(f"the event has no field '{field}', which --key names. Give every event that field, or change --key")
        value = value[name]
    return value


def _as_process_function(
    name: str, handle: Callable[..., Any], *, has_key: bool, advice: str
) -> Callable[[Any, Context], Iterable[Any]]:
    takes_context = _takes_context(name, handle)

    @wraps(handle)
    def process(event: Any, context: Context) -> Iterable[Any]:
        result = handle(event, _LimitedContext(context, has_key, advice)) if takes_context else handle(event)
        if inspect.iscoroutine(result):
            # Importing it takes time and memory, which other functions should not pay for.
            import asyncio

            result = asyncio.run(_with_background_tasks(result))

        if isinstance(result, GeneratorType):
            return result
        return [] if result is None else [result]

    return process


async def _with_background_tasks(call: Awaitable[Any]) -> Any:
    """Awaits a call, and then the tasks that it has left running. ``asyncio.run`` would cancel them silently."""
    import asyncio

    result = await call

    loop = asyncio.get_running_loop()
    deadline = loop.time() + _BACKGROUND_SECONDS_MAX
    while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
        if loop.time() >= deadline:
            names = ", ".join(sorted({getattr(task.get_coro(), "__qualname__", task.get_name()) for task in tasks}))
            print(
                f"millrace warning: background tasks were cancelled {_BACKGROUND_SECONDS_MAX} s after the function "
                f"returned: {names}. Each event waits for its tasks, so await or cancel them before you return",
                file=sys.stderr,
                flush=True,
            )
            break
        await asyncio.wait(tasks, timeout=deadline - loop.time())
    return result


def _takes_context(name: str, handle: Callable[..., Any]) -> bool:
    if inspect.isasyncgenfunction(handle):
        raise TypeError(f"`{name}` cannot be an async generator: remove `async`, or return one result")

    # A decorator may supply some of the parameters of the function that it wraps.
    signature = inspect.signature(handle, follow_wrapped=False)
    if _accepts(signature, "event", "context"):
        return True
    if _accepts(signature, "event"):
        return False
    raise TypeError(f"`{name}` has to take (event, context) or (event), but takes {signature}")


def _accepts(signature: inspect.Signature, *arguments: str) -> bool:
    try:
        signature.bind(*arguments)
    except TypeError:
        return False
    return True


class _LimitedContext:
    """A context that refuses what would have no effect: state without a key, and timers and side outputs."""

    __slots__ = ("_advice", "_context", "_has_key")

    def __init__(self, context: Context, has_key: bool, advice: str) -> None:
        object.__setattr__(self, "_context", context)
        object.__setattr__(self, "_has_key", has_key)
        object.__setattr__(self, "_advice", advice)

    def __getattr__(self, name: str) -> Any:
        self._check(name)
        return getattr(self._context, name)

    def __setattr__(self, name: str, value: Any) -> None:
        self._check(name)
        setattr(self._context, name, value)

    def _check(self, name: str) -> None:
        if name in _NEEDS_KEY and not self._has_key:
            raise TypeError(f"context.{name} needs a key: add --key FIELD, to keep a state for each value of that field")
        if name in _NEEDS_APPLICATION:
            raise TypeError(f"a file that is only a function cannot use context.{name}(). {self._advice}")

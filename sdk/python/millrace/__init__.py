"""Millrace SDK: write stream operators in Python, run them as WebAssembly."""

from millrace import files, kafka, triggers, windows
from millrace.application import Application, application
from millrace.args import Args
from millrace.connectors import Sink, Source, native
from millrace.contexts import Context, KeyedContext
from millrace.states import BroadcastState, ListState, MapState
from millrace.streams import Answer, ConnectedStreams, Environment, KeyedStream, Stream, WindowedStream
from millrace.windows import TimeWindow

__all__ = [
    "Answer",
    "Application",
    "Args",
    "BroadcastState",
    "ConnectedStreams",
    "Context",
    "Environment",
    "KeyedContext",
    "KeyedStream",
    "ListState",
    "MapState",
    "Sink",
    "Source",
    "Stream",
    "TimeWindow",
    "WindowedStream",
    "application",
    "files",
    "kafka",
    "native",
    "triggers",
    "windows",
]

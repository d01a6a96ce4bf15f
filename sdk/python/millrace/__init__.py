"""Millrace SDK: write stream operators in Python, run them as WebAssembly."""

from millrace import files, kafka, streams, triggers, windows
from millrace.application import Application, application
from millrace.args import Args
from millrace.connections import Connection
from millrace.connectors import Sink, Source, native
from millrace.contexts import Context, KeyedContext, Subtask
from millrace.custom import ConnectorContext, Polled, SinkWriter, SourceReader, custom_sink, custom_source
from millrace.environment import Environment
from millrace.states import BroadcastState, ListState, MapState, OperatorListState, UnionListState
from millrace.streams import Answer, ConnectedStreams, KeyedStream, Rows, Stream, WindowedStream
from millrace.triggers import TriggerContext
from millrace.windows import TimeWindow

__all__ = [
    "Answer",
    "Application",
    "Args",
    "BroadcastState",
    "ConnectedStreams",
    "Connection",
    "ConnectorContext",
    "Context",
    "Environment",
    "KeyedContext",
    "KeyedStream",
    "ListState",
    "MapState",
    "OperatorListState",
    "Polled",
    "Rows",
    "Sink",
    "SinkWriter",
    "Source",
    "SourceReader",
    "Stream",
    "Subtask",
    "TimeWindow",
    "TriggerContext",
    "UnionListState",
    "WindowedStream",
    "application",
    "custom_sink",
    "custom_source",
    "files",
    "kafka",
    "native",
    "streams",
    "triggers",
    "windows",
]

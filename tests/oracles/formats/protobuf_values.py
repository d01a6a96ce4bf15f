"""Random `.proto` files, compiled by protoc, and random messages. Google's library judges our bytes and our JSON."""

import json
import struct
import subprocess
import sys
import tempfile
from base64 import b64encode
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

import google.type
import grpc_tools
from cases import Case, Results, Value, integer, number, text
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.message import Message

KEYS = ["int32", "int64", "uint32", "uint64", "sint32", "sint64", "fixed32", "fixed64", "sfixed32", "sfixed64", "bool", "string"]
SCALARS = KEYS + ["float", "double", "double", "bytes", "E"]

# The types that a schema imports without a reference, by their files.
KNOWN = {
    "google/protobuf": {
        "any": "Any",
        "duration": "Duration",
        "empty": "Empty",
        "field_mask": "FieldMask",
        "struct": "Struct Value ListValue",
        "timestamp": "Timestamp",
        "wrappers": "DoubleValue FloatValue Int64Value UInt64Value Int32Value UInt32Value BoolValue StringValue BytesValue",
    },
    "google/type": {
        "calendar_period": "CalendarPeriod",
        "color": "Color",
        "date": "Date",
        "datetime": "DateTime",
        "dayofweek": "DayOfWeek",
        "decimal": "Decimal",
        "expr": "Expr",
        "fraction": "Fraction",
        "interval": "Interval",
        "latlng": "LatLng",
        "localized_text": "LocalizedText",
        "money": "Money",
        "month": "Month",
        "phone_number": "PhoneNumber",
        "postal_address": "PostalAddress",
        "quaternion": "Quaternion",
        "timeofday": "TimeOfDay",
    },
}
IMPORTED = [
    (f"{folder}/{file}.proto", f"{folder.replace('/', '.')}.{name}")
    for folder, files in KNOWN.items()
    for file, names in files.items()
    for name in names.split()
]


def source(rng: Random, package: str) -> str:
    is_old = rng.random() < 0.3
    imported = rng.sample(IMPORTED, 6)
    types = SCALARS + ["Root", "Root.Inner", "Other"] + [name for _, name in imported] * 2

    def fields(count: int) -> str:
        lines = []
        for at in sorted(rng.sample([*range(1, 40, 2), 2047, 2**29 - 3], count), key=lambda _: rng.random()):
            of, scalar, plain = rng.choice(types), rng.choice(SCALARS), "optional" if is_old else ""
            packed = f"[packed = {rng.choice(['true', 'false'])}]" if scalar not in ("string", "bytes") else ""
            shapes = [
                f"{plain} {of} the_f{at} = {at};",
                f"{plain} {of} f{at} = {at} [json_name = 'j{at}', deprecated = true];",
                f"optional {of} f{at} = {at};",
                f"repeated {of} f{at} = {at};",
                f"repeated {scalar} f{at} = {at} {packed};",
                f"map<{rng.choice(KEYS)}, {of}> f{at} = {at};",
                f"oneof o{at} {{ {of} f{at} = {at}; {scalar} g{at} = {at + 1}; }}",
            ]
            old = [f"required {scalar} f{at} = {at};", f"optional group G{at} = {at} {{ optional {of} g = 1; }}"]
            lines.append(rng.choice(shapes + (old if is_old else [])))
        return "\n".join(lines)

    return f"""syntax = "proto{2 if is_old else 3}"; package {package};
        {" ".join(f'import "{file}";' for file in sorted({file for file, _ in imported}))}
        message Root {{ message Inner {{ {fields(3)} }} {fields(14)} }}
        message Other {{ {fields(3)} }}
        enum E {{ ZERO = 0; ONE = 1; BELOW = -5; }}"""


def compiled(sources: dict[str, str]) -> descriptor_pool.DescriptorPool:
    folders = [Path(grpc_tools.__file__).parent / "_proto", Path(next(iter(google.type.__path__))).parents[1]]
    with tempfile.TemporaryDirectory() as folder:
        for name, content in sources.items():
            Path(folder, name).write_text(content)
        options = [f"-I{path}" for path in [folder, *folders]] + ["--include_imports", f"-o{folder}/set"]
        done = subprocess.run([sys.executable, "-m", "grpc_tools.protoc", *options, *sources], capture_output=True, check=False)
        assert done.returncode == 0, done.stderr
        pool = descriptor_pool.DescriptorPool()
        for file in descriptor_pb2.FileDescriptorSet.FromString(Path(folder, "set").read_bytes()).file:
            pool.Add(file)
        return pool


def scalar(rng: Random, field: FieldDescriptor) -> Any:
    match field.cpp_type:
        case field.CPPTYPE_INT32 | field.CPPTYPE_UINT32:
            return integer(rng, 32, field.cpp_type == field.CPPTYPE_INT32)
        case field.CPPTYPE_INT64 | field.CPPTYPE_UINT64:
            return integer(rng, 64, field.cpp_type == field.CPPTYPE_INT64)
        case field.CPPTYPE_FLOAT | field.CPPTYPE_DOUBLE:
            return number(rng, "f" if field.cpp_type == field.CPPTYPE_FLOAT else "d")
        case field.CPPTYPE_BOOL:
            return rng.random() < 0.5
        case field.CPPTYPE_ENUM:
            return rng.choice([value.number for value in field.enum_type.values] + ([] if field.enum_type.is_closed else [77]))
        case _:
            return rng.randbytes(rng.choice([0, 4, 200])) if field.type == field.TYPE_BYTES else text(rng)


def fill(rng: Random, message: Any, root: Descriptor, depth: int) -> None:
    message.SetInParent()
    nanos = rng.choice([0, 500_000_000, rng.randrange(10**9)])
    loose = rng.choice([None, True, rng.uniform(0, 1000), text(rng), [1.5, [None]], {"k": {"": -0.0}}])
    match message.DESCRIPTOR.full_name.removeprefix("google.protobuf."):
        case "Timestamp":
            message.seconds, message.nanos = rng.randint(-62135596800, 253402300799), nanos
        case "Duration":
            sign = rng.choice([-1, 1])
            message.seconds, message.nanos = sign * rng.choice([0, rng.randrange(10**11)]), sign * nanos
        case "FieldMask":
            message.paths.extend(rng.sample(["a", "b.the_name"], rng.randint(0, 2)))
        case "Struct" | "Value" | "ListValue" as name:
            json_format.ParseDict({"Struct": {text(rng): loose}, "Value": loose, "ListValue": [loose]}[name], message)
        case "Any":
            packed = message_factory.GetMessageClass(root)()
            fill(rng, packed, root, depth + 1)
            message.type_url = f"type.googleapis.com/{root.full_name}"
            message.value = packed.SerializeToString()
        case _:
            for field in message.DESCRIPTOR.fields:
                if field.is_required or rng.random() < 0.8 - 0.25 * depth:
                    fill_field(rng, message, field, root, depth + 1)


def fill_field(rng: Random, message: Message, field: FieldDescriptor, root: Descriptor, depth: int) -> None:
    target, of = getattr(message, field.name), field.message_type
    for _ in range(rng.choice([1, 3]) if field.is_repeated else 1):
        if of and of.GetOptions().map_entry:
            key, values = scalar(rng, of.fields_by_name["key"]), of.fields_by_name["value"]
            if values.message_type:
                target[key].Clear()
                fill(rng, target[key], root, depth)
            else:
                target[key] = scalar(rng, values)
        elif of:
            fill(rng, target.add() if field.is_repeated else target, root, depth)
        elif field.is_repeated:
            target.append(scalar(rng, field))
        else:
            setattr(message, field.name, scalar(rng, field))


def random_message(rng: Random, of: Descriptor) -> Message:
    message = message_factory.GetMessageClass(of)()
    fill(rng, message, of, 0)
    return message


def content(message: Any) -> Any:
    """Returns what a message holds, with floats as their bits, and each `Any` unpacked."""
    if message.DESCRIPTOR.full_name == "google.protobuf.Any":
        of = message.DESCRIPTOR.file.pool.FindMessageTypeByName(message.type_url.split("/")[-1])
        return message.type_url, content(message_factory.GetMessageClass(of).FromString(message.value))

    def plain(value: Any) -> Any:
        if isinstance(value, Message):
            return content(value)
        if isinstance(value, float):
            return struct.pack("d", value)
        if isinstance(value, int | str | bytes):
            return value
        return {key: plain(item) for key, item in value.items()} if hasattr(value, "items") else list(map(plain, value))

    return {field.name: plain(value) for field, value in message.ListFields()}


def check(message: Message, results: Results) -> None:
    assert results.read is not None and results.copied and results.written
    pool, found = message.DESCRIPTOR.file.pool, json.loads(results.read)
    assert content(json_format.ParseDict(found, type(message)(), descriptor_pool=pool)) == content(message), "the JSON differs"
    names = json_format.MessageToDict(message, True, preserving_proto_field_name=True, descriptor_pool=pool)
    assert set(found) == set(names), "the JSON has other fields"
    for name, value in [("copy", results.copied), ("written value", results.written)]:
        assert value[0] == 0 and content(type(message).FromString(value[1:])) == content(message), f"the {name} differs"


def cases(rng: Random, count: int) -> Iterator[Case]:
    sources = {f"p{at}.proto": source(rng, f"p{at}") for at in range(count)}
    pool = compiled(sources)
    for name, declarations in sources.items():
        file = pool.FindFileByName(name)
        case = Case([(name, rng.choice([declarations, declarations, b64encode(file.serialized_pb).decode()]))])
        for _ in range(8):
            message = random_message(rng, file.message_types_by_name["Root"])
            sent = json_format.MessageToJson(message, rng.random() < 0.5, descriptor_pool=pool, indent=None)
            case.values.append(Value(b"\0" + message.SerializeToString(), sent, partial(check, message)))
        yield case

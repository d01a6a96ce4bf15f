"""Writes seeded content with the usual tools: tools.py FOLDER SEED SIZE.

Prints a JSON line for each file: its path, the source's options, and the path of its rows. That file has each field
followed by the byte 1, and each row by the byte 2. The next file is written when a line arrives on standard input.
"""

import csv
import gzip
import io
import json
import random
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

folder, seed, size = Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])
rng = random.Random(seed * 1_000_003 + size)
csv.field_size_limit(1 << 30)

Convert = Callable[[bytes], bytes]


def tool(*command: str) -> Convert:
    return lambda data: subprocess.run(command, input=data, capture_output=True, check=True).stdout


def in_parts(convert: Convert) -> Convert:
    """Compresses parts of the data one by one, as appending to a compressed file does."""

    def whole(data: bytes) -> bytes:
        cuts = sorted([0, len(data), *(rng.randint(0, len(data)) for _ in range(3))])
        return b"".join(convert(data[cuts[at] : cuts[at + 1]]) for at in range(len(cuts) - 1))

    return whole


def python_gzip(data: bytes) -> bytes:
    out = io.BytesIO()
    with gzip.GzipFile("a name.txt", "wb", 1, out) as file:
        for start in range(0, len(data), 50_000):
            file.write(data[start : start + 50_000])
            file.flush()
    return out.getvalue()


COMPRESSIONS: list[tuple[str, str, Convert]] = [
    ("plain", "", lambda data: data),
    ("gzip", ".gz", tool("gzip")),
    ("gzip-members", ".gz", in_parts(tool("gzip", "-1"))),
    ("pigz", ".gz", tool("pigz", "-1", "--independent", "--blocksize", "32")),
    ("pigz-stored", ".gz", tool("pigz", "-0")),
    ("python", ".gz", python_gzip),
    ("python-members", ".gz", in_parts(lambda data: gzip.compress(data, 1))),
    ("zstd", ".zst", tool("zstd")),
    ("zstd-long", ".zst", tool("zstd", "--long", "--no-check")),
    ("zstd-frames", ".zst", in_parts(tool("zstd", "-1"))),
    ("pzstd", ".zst", tool("pzstd", "-1", "-p", "2", "-c")),
]
ENCODINGS = ["UTF-8", "UTF-8-BOM", "UTF-16LE", "UTF-16BE"]
LINE_ENDS = {"lf": "\n", "crlf": "\r\n", "cr": "\r"}


def words(alphabet: str) -> list[str]:
    return ["".join(rng.choices(alphabet, k=rng.choice([0, 1, 3, 9, 40]))) for _ in range(min(size, 5_000) + 1)]


def table(alphabet: str, columns: int) -> list[list[str]]:
    known, rows, length = words(alphabet), [], 0
    while length < size:
        rows.append([rng.choice(known) + str(rng.getrandbits(24)) * rng.randrange(3) for _ in range(columns)])
        length += sum(len(field) + 1 for field in rows[-1])
    return rows


LETTERS = "abcxyz äß€𝄞\u2028\u0085\t,;\"'\\"
LINES, TABLE, MULTILINE = table(LETTERS, 1), table(LETTERS, 3), table(LETTERS + "\n", 3)


def content(kind: str, line_end: str) -> tuple[str, dict[str, object], list[list[str]]]:
    """Returns a text, the options to read it with, and its rows."""
    if kind in ("lines", "json-lines"):
        rows = LINES if kind == "lines" else [[json.dumps(row, ensure_ascii=False)] for row in TABLE]
        return "".join(row[0] + line_end for row in rows), {"format": kind}, rows
    delimiter, out = rng.choice(",;\t"), io.StringIO(newline="")
    # Unless it quotes all fields, Python quotes a line feed only if that is part of the line end.
    quoting = csv.QUOTE_ALL if line_end == "\r" else rng.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL])
    writer = csv.writer(out, delimiter=delimiter, lineterminator=line_end, quoting=quoting)
    writer.writerows([["A", "B", "C"], *(TABLE if kind == "csv" else MULTILINE)])
    rows = list(csv.reader(io.StringIO(out.getvalue(), newline=""), delimiter=delimiter))[1:]
    options = {"format": "csv", "delimiter": delimiter, "columns": ["a", "b", "c"], "multiline": kind != "csv"}
    return out.getvalue(), options, rows


def write(compression: tuple[str, str, Convert], encoding: str, ends: str) -> None:
    kind = rng.choice(["lines", "json-lines", "csv", "multiline"])
    text, options, rows = content(kind, LINE_ENDS[ends])
    if len(rows) > 1 and rows[-1] != [""] and rng.random() < 0.5:
        text = text.removesuffix(LINE_ENDS[ends])
    data = (text if encoding == "UTF-8" else "\ufeff" + text).encode()
    if encoding.startswith("UTF-16"):
        data = tool("iconv", "-f", "UTF-8", "-t", encoding)(data)
    name, extension, compress = compression
    path = folder / f"{kind}-{encoding}-{ends}-{name}{extension}"
    path.write_bytes(compress(data))
    (folder / "rows").write_bytes("".join("\1".join(row) + "\1\2" for row in rows).encode())
    print(json.dumps({"path": str(path), "options": options, "rows": str(folder / "rows")}), flush=True)
    if not sys.stdin.readline():
        sys.exit()
    path.unlink()


forms = [(encoding, ends) for encoding in ENCODINGS for ends in LINE_ENDS]
rng.shuffle(forms)
for number, form in enumerate(forms):
    write(COMPRESSIONS[number % len(COMPRESSIONS)], *form)
write(COMPRESSIONS[0], "UTF-8", "lf")

"""The application's own sources and sinks, the kit that checks them, and look-ups in tables."""

import json
import os
import subprocess
import sys
from datetime import timedelta
from pathlib import Path
from socketserver import StreamRequestHandler, ThreadingTCPServer
from threading import Thread

import pytest

from millrace import Polled, SinkWriter, SourceReader, application, custom_sink, custom_source, files
from millrace.testing import check_sink, check_source, run

RECORDS = [{"n": n} for n in range(6)]


class Folder(SinkWriter):
    """Stages a file for each transaction, and renames it."""

    def __init__(self, folder):
        self.folder = folder

    def write(self, transaction, records):
        with open(self.folder / f"{transaction}.staged", "a") as file:
            file.writelines(f"{json.dumps(record)}\n" for record in records)

    def commit(self, transaction, prepared):
        if not (self.folder / f"{transaction}.done").exists():
            (self.folder / f"{transaction}.staged").rename(self.folder / f"{transaction}.done")

    def recover(self):
        return (path.stem for path in self.folder.glob("*.staged"))

    def abort(self, transaction):
        (self.folder / f"{transaction}.staged").unlink(missing_ok=True)


class Appending(Folder):
    def commit(self, transaction, prepared):
        with open(self.folder / "all.done", "a") as file:
            file.write((self.folder / f"{transaction}.staged").read_text())

    def recover(self):
        return []


def check_folder(sink, folder, **options):
    def output():
        return [json.loads(line) for path in folder.glob("*.done") for line in path.read_text().splitlines()]

    check_sink(lambda _: sink(folder), RECORDS, output, lambda: [path.unlink() for path in folder.iterdir()], **options)


def test_the_kit_passes_a_sink_that_renames_staged_files(tmp_path):
    check_folder(Folder, tmp_path)


def test_a_commit_that_appends_again_is_only_at_least_once(tmp_path):
    with pytest.raises(RuntimeError, match="repeated"):
        check_folder(Appending, tmp_path)
    check_folder(Appending, tmp_path, at_least_once=True)


class Numbers(SourceReader):
    def __init__(self, _context):
        self.next = 0

    def poll(self, split, offset):
        start = int(offset or 0)
        return Polled(RECORDS[start : start + 2], str(start + 2), "more" if start + 2 < len(RECORDS) else "finished")


class Forgetful(Numbers):
    def poll(self, split, offset):
        self.next += 2
        return super().poll(split, str(self.next - 2))


def test_the_kit_passes_a_source_only_if_it_resumes_at_its_offset():
    check_source(Numbers, RECORDS)
    with pytest.raises(RuntimeError, match="killed"):
        check_source(Forgetful, RECORDS)


async def later(*_):
    pass


@pytest.mark.parametrize(
    ("methods", "message"),
    [
        ({"poll": lambda *_: Polled([], 7)}, r"Wrong.poll has returned 7, but the offset must be a str: convert it with str\(\)"),
        ({"poll": lambda *_: Polled("ab", "1")}, "the records must be a list"),
        ({"poll": lambda *_: Polled([], "1", "done")}, "the status must be"),
        ({"poll": lambda *_: []}, "must be a Polled"),
        ({"poll": lambda *_: 1 / 0}, "(?s)test_connectors.py.*ZeroDivisionError"),
        ({"poll": later}, "Wrong.poll is async"),
        ({"splits": lambda _: [b"a"]}, r"convert it with decode\(\)"),
    ],
)
def test_mistakes_are_explained(methods, message):
    with pytest.raises(RuntimeError, match=message):
        check_source(type("Wrong", (Numbers,), methods), RECORDS)


class Shouting(StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            if line == b"bye\n":
                return
            self.wfile.write(line.upper())


@pytest.fixture
def port():
    with ThreadingTCPServer(("127.0.0.1", 0), Shouting) as server:
        server.daemon_threads = True
        Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield server.server_address[1]
        server.shutdown()


def test_a_connection_talks_to_a_server(port):
    class Asking(SourceReader):
        def __init__(self, context):
            self.context = context

        def poll(self, split, offset):
            with self.context.connect("127.0.0.1", port) as connection:
                with pytest.raises(TimeoutError):
                    connection.receive(timeout=0.001)
                connection.send(f"{self.context.secret('word')}\nbye\n".encode())
                return Polled([b"".join(iter(connection.receive, b"")).decode()], "end", "finished")

    check_source(Asking, ["SESAME\n"], secrets={"word": "sesame"})


def test_the_sockets_of_the_runtime_behave_like_those_of_cpython(port):
    sdk = Path(__file__).parents[1]
    environment = {**os.environ, "PYTHONPATH": f"{sdk}{os.pathsep}{sdk / 'runtime'}"}
    # Another process, because the runtime replaces parts of the standard library.
    subprocess.run([sys.executable, "socket_checks.py", str(port)], env=environment, check=True, timeout=60)


def test_a_run_replaces_own_connectors_and_looks_up_rows():
    def never(_context):
        raise AssertionError("the connector was opened")

    @application
    def job(env, _args):
        source = custom_source(never, secrets=["pw"], bounded=True, discovery_interval=timedelta(seconds=30))
        found = env.read(source, name="in").lookup_postgres("postgres://app@db/shop", "users", "id", fields="n", name="users")
        names = found.map(lambda found: [found["input"]["n"], *(row["name"] for row in found["rows"])])
        names.write(custom_sink(never), name="own")
        names.write(files.write_json("out"), name="out")

    tables = {"users": [{"id": 1, "name": "ann"}]}
    rows = run(job, inputs={"in": {"json": RECORDS[:2]}}, tables=tables, built=False, sinks=["own", "out"])
    assert rows["own"] == rows["out"] == ["[0]", '[1,"ann"]']

"""Uses the parts of the standard library that normally need threads, locales, OpenSSL or a disk."""

import asyncio
import contextvars
import decimal
import hashlib
import io
import locale
import logging
import os
import queue
import random
import shutil
import sqlite3
import sys
import tarfile
import tempfile
import threading
import time
import zipfile
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import closing, redirect_stderr, redirect_stdout
from pathlib import Path
from types import SimpleNamespace

USER = contextvars.ContextVar("user")


async def doubled(number):
    await asyncio.sleep(0.001)
    return 2 * number


async def outcome(awaitable):
    try:
        return await awaitable
    except (TimeoutError, ZeroDivisionError) as error:
        return type(error).__name__


async def pass_through_queue():
    numbers, limit, taken = asyncio.Queue(2), asyncio.Semaphore(2), []

    async def take():
        async with limit:
            taken.append(await doubled(await numbers.get()))

    async with asyncio.TaskGroup() as group:
        for number in range(5):
            group.create_task(take())
            await numbers.put(number)
    return sorted(taken)


async def time_out():
    async with asyncio.timeout(0.01):
        await asyncio.Event().wait()


async def coroutines():
    USER.set("ann")
    loop = asyncio.get_running_loop()
    with ThreadPoolExecutor(2) as pool:
        awaited = [
            asyncio.gather(*map(doubled, range(3))),
            pass_through_queue(),
            time_out(),
            asyncio.wait_for(asyncio.sleep(60), 0.01),
            asyncio.wait_for(asyncio.to_thread(time.sleep, 0.5), 0.01),
            asyncio.to_thread(USER.get),
            asyncio.to_thread(divmod, 1, 0),
            asyncio.to_thread(asyncio.run, doubled(4)),
            loop.run_in_executor(None, max, 1, 2),
            loop.run_in_executor(pool, min, 1, 2),
        ]
        return [await outcome(each) for each in awaited]


LOADED = asyncio.run(doubled(21))
"""The clock stands still at this point."""


def use_asyncio(_url):
    return LOADED, asyncio.run(coroutines())


def overlap_blocking_calls(_url):
    """Each call is within its timeout, although all of them together are not."""

    async def calls():
        return await asyncio.gather(*(outcome(asyncio.wait_for(asyncio.to_thread(time.sleep, 0.1), 1)) for _ in range(12)))

    return asyncio.run(calls())


def use_implicit_loop(_url):
    return asyncio.get_event_loop().run_until_complete(doubled(1))


def wait_forever(_url):
    asyncio.run(asyncio.Event().wait())


def use_thread_pool(_url):
    local = threading.local()
    with ThreadPoolExecutor(4, initializer=setattr, initargs=(local, "step", 10)) as pool:
        mapped = list(pool.map(lambda number: number + local.step, range(5)))
        futures = [pool.submit(divmod, 7, divisor) for divisor in range(3)]
        return mapped, sorted(str(future.exception() is None and future.result()) for future in as_completed(futures))


class Visits(threading.local):
    def __init__(self, first):
        self.names = [first]


def keep_workers_apart(_url):
    visits, found = Visits("start"), []

    def visit(name):
        visits.names.append(name)
        found.append((visits.names.copy(), USER.get(None), str(decimal.Decimal(1) / 3)))

    def work(name):
        visit(name)
        USER.set(name)
        decimal.getcontext().prec = 3

    async def work_in_loop():
        await asyncio.get_running_loop().run_in_executor(None, work, "loop")

    USER.set("caller")
    visit("before")
    with ThreadPoolExecutor(1) as pool:
        list(pool.map(work, ["first", "second"]))
    with ThreadPoolExecutor(2) as pool:
        pool.submit(lambda: pool.submit(work, "nested").result()).result()
    asyncio.run(work_in_loop())
    visit("after")
    return found


def wait_for_loop(_url):
    async def wait():
        loop = asyncio.get_running_loop()
        await asyncio.to_thread(lambda: asyncio.run_coroutine_threadsafe(doubled(1), loop).result(2))

    asyncio.run(wait())


def start_thread(_url):
    threading.Thread(target=print).start()


def wait_for_producer(_url):
    ThreadPoolExecutor().submit(queue.Queue().get)


def start_processes(_url):
    import multiprocessing

    multiprocessing.Pool(2)


def set_locale(_url):
    with redirect_stderr(io.StringIO()) as log:
        locale.setlocale(locale.LC_ALL, "de_DE.UTF-8")
    return log.getvalue().strip()


def read_process_time(_url):
    return [0 <= seconds < 86_400 for seconds in (time.process_time(), time.process_time_ns() / 1e9, os.times().user)]


def log_at_two_levels(_url):
    """Returns the streams that get the lines."""
    written, log = [], logging.Logger("levels")  # noqa: LOG001 - it must not reach the root's handlers
    streams = sys.__stdout__, sys.__stderr__
    sys.__stdout__ = SimpleNamespace(write=lambda _: written.append("stdout"))
    sys.__stderr__ = SimpleNamespace(write=lambda _: written.append("stderr"))
    try:
        log.addHandler(logging.StreamHandler(sys.__stderr__))
        log.info("charged")
        log.warning("declined")
    finally:
        sys.__stdout__, sys.__stderr__ = streams
    return written


def log_without_a_handler(_url):
    log = logging.Logger("lambda", logging.INFO)  # noqa: LOG001 - it must not reach the root's handlers
    with redirect_stdout(io.StringIO()) as printed:
        log.info("charged")
    return printed.getvalue().strip()


def name_hashes(_url):
    names = ["SHA-1", "SHA-256", "sha-512", "SHA2-384", "sha3-256", "BLAKE2B512"]
    return [hashlib.new(name, b"text").hexdigest() for name in names], hashlib.new("SHAKE128").hexdigest(4)


def derive_keys(_url):
    seeded = random.Random(1)
    keys = []
    for name in ("md5", "sha1", "sha224", "SHA256", "sha384", "sha512"):
        password, salt = seeded.randbytes(seeded.randrange(300)), bytearray(seeded.randbytes(seeded.randrange(40)))
        keys += [hashlib.pbkdf2_hmac(name, password, salt, seeded.randint(1, 99), length) for length in (None, 1, 150)]
        keys.append(hashlib.scrypt(password, salt=salt, n=2 ** seeded.randint(1, 8), r=seeded.randint(1, 8), p=2, dklen=40))

    mistakes = [
        lambda: hashlib.pbkdf2_hmac("sha256", "text", b"", 1),
        lambda: hashlib.pbkdf2_hmac("sha256", b"", b"", 0),
        lambda: hashlib.scrypt(b"", salt=b"", n=3, r=1, p=1),
        lambda: hashlib.scrypt(b"", salt=b"", n=2**15, r=8, p=1),
    ]
    for mistake in mistakes:
        try:
            mistake()
        except (TypeError, ValueError) as error:
            keys.append(type(error).__name__)
    return keys


def pack_files(_url):
    with tempfile.TemporaryDirectory() as name, zipfile.ZipFile(io.BytesIO(), "w") as zipped:
        folder, file = Path(name), Path(name, "file")
        file.touch()
        file.chmod(0o644)
        folder.chmod(0o755)

        zipped.write(file)
        with tarfile.open(fileobj=io.BytesIO(), mode="w") as tar, file.open("rb") as opened:
            members = [tar.gettarinfo(folder), tar.gettarinfo(file), tar.gettarinfo(fileobj=opened)]
        return zipped.infolist()[0].external_attr, [member.mode for member in members], file.stat().st_mtime_ns > 0


def change_mode(_url):
    with redirect_stderr(io.StringIO()) as log, tempfile.NamedTemporaryFile() as file:
        os.chmod(file.name, 0o700)
    return log.getvalue().strip()


def find_home(_url):
    return f"{Path.home()} {os.path.expanduser(b'~/.cache')} {os.path.expanduser('~ann/notes')}"


def use_local_time_in_sqlite(_url):
    with redirect_stderr(io.StringIO()) as log, closing(sqlite3.connect(":memory:")) as database:
        database.execute("SELECT datetime('now'), ?", ["utc"])
        assert log.getvalue() == ""
        database.cursor().execute("SELECT datetime('now', 'localtime')")
    return log.getvalue().strip()


def use_temporary_files(_url):
    found = []
    for create in (tempfile.TemporaryFile, tempfile.NamedTemporaryFile, lambda: tempfile.SpooledTemporaryFile(2)):  # noqa: SIM115
        with create() as file:
            file.write(b"content")
            file.seek(3)
            found.append(file.read())

    with tempfile.TemporaryDirectory() as name:
        folder = Path(name, "a/b")
        folder.mkdir(parents=True)
        with closing(sqlite3.connect(folder / "first.db")) as database, database:
            database.execute("CREATE TABLE numbers AS SELECT 7")

        shutil.copy(folder / "first.db", folder / "second.db")
        shutil.unpack_archive(shutil.make_archive(f"{name}/packed", "zip", folder), f"{name}/c")
        with closing(sqlite3.connect(f"{name}/c/second.db")) as database:
            found.append(database.execute("SELECT * FROM numbers").fetchall())
    return found, folder.exists()

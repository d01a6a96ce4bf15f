"""Finds or installs what the recipes need: sources from the package index, Python 3.14, and Rust's target for WASI."""

import ast
import hashlib
import html
import re
import shutil
import subprocess
import sys
import urllib.parse
import urllib.request
from pathlib import Path

HERE = Path(__file__).resolve().parent

DOWNLOAD_TIMEOUT_S = 120


class Failed(Exception):
    """A wheel cannot be built."""


def index_url() -> str:
    """Returns the package index that pip uses."""
    listed = subprocess.check_output([sys.executable, "-m", "pip", "config", "list"], text=True)
    settings = dict(line.split("=", 1) for line in listed.splitlines() if "=" in line)
    for section in (":env:", "install", "global"):
        if value := settings.get(f"{section}.index-url"):
            return str(ast.literal_eval(value))
    return "https://pypi.org/simple"


def download_source(release: str, folder: Path) -> Path:
    """Downloads a release such as ``numpy-2.4.6``. ``pip download`` would also compile it for this machine."""
    index = urllib.parse.urlsplit(index_url())
    base = index._replace(netloc=index.netloc.rpartition("@")[2]).geturl().rstrip("/")
    passwords = urllib.request.HTTPPasswordMgrWithDefaultRealm()
    if index.username:
        user, password = urllib.parse.unquote(index.username), urllib.parse.unquote(index.password or "")
        passwords.add_password(None, urllib.parse.urljoin(base, "/"), user, password)
    opener = urllib.request.build_opener(urllib.request.HTTPBasicAuthHandler(passwords))

    archive = folder / f"{release}.tar.gz"
    page = f"{base}/{release.partition('-')[0].replace('_', '-')}/"
    with opener.open(page, timeout=DOWNLOAD_TIMEOUT_S) as response:
        link = re.search(rf'href="([^"]*{re.escape(archive.name)}[^"]*)"', response.read().decode())
        if link is None:
            raise Failed(f"{page} does not list {archive.name}: require a version whose source is published")
        url, fragment = urllib.parse.urldefrag(urllib.parse.urljoin(response.url, html.unescape(link[1])))

    with opener.open(url, timeout=DOWNLOAD_TIMEOUT_S) as response:
        content = response.read()
    if fragment.startswith("sha256=") and fragment != f"sha256={hashlib.sha256(content).hexdigest()}":
        raise Failed(f"{archive.name} does not have the checksum that {page} lists: try again")

    archive.write_bytes(content)
    return archive


def python_for_numpy(folder: Path) -> Path:
    """Creates an environment with Python 3.14 and NumPy's compilers, and returns its interpreter."""
    this_python = sys.executable if sys.version_info[:2] == (3, 14) else "python3.14"
    conda = [
        "create",
        "--yes",
        "--quiet",
        f"--prefix={folder}",
        "--override-channels",
        "--channel=conda-forge",
        "python=3.14",
        "pip",
    ]
    commands = [
        [this_python, "-m", "venv", str(folder)],
        ["uv", "venv", "--seed", "--python=3.14", str(folder)],
        ["micromamba", *conda],
        ["conda", *conda],
    ]

    for command in commands:
        if shutil.which(command[0]) and subprocess.run(command, check=False).returncode == 0:
            python = folder / "bin/python"
            subprocess.run([python, "-m", "pip", "install", "--quiet", "--requirement", HERE / "requirements.txt"], check=True)
            return python
        shutil.rmtree(folder, ignore_errors=True)

    raise Failed(
        "NumPy needs Python 3.14 with its headers: install python3.14, or uv, micromamba or conda, which can download it"
    )


def add_rust_target(target: str) -> None:
    """Installs a target of Rust, unless the compiler has it."""
    if shutil.which("cargo") is None:
        raise Failed("pydantic-core and jiter are written in Rust: install Rust from https://rustup.rs")

    libraries = subprocess.check_output(["rustc", "--print", "target-libdir", "--target", target], text=True)
    if Path(libraries.strip()).is_dir():
        return
    if shutil.which("rustup") is None or subprocess.run(["rustup", "target", "add", target], check=False).returncode != 0:
        raise Failed(f"the build needs Rust's target {target}: install it with rustup or your system's package manager")

"""Generates clients from a cluster's unmodified OpenAPI document, and runs business_steps.py with the Python one.

Usage: business.py FOLDER ADMIN_TOKEN PID@HOST:PORT...
The last arguments are the JobManagers, in the order of their member ids. One of them will be killed.
"""

import importlib
import subprocess
import sys
import urllib.request
from pathlib import Path

ROOT = Path(__file__).parents[3]


def generate_clients(folder: Path, address: str) -> None:
    urllib.request.urlretrieve(f"http://{address}/openapi.json", folder / "openapi.json")

    # The generator's hooks only format its output. It warns about everything that it has to leave out.
    (folder / "config.json").write_text('{"post_hooks": []}')
    options = ["--path=openapi.json", "--config=config.json", "--meta=none", "--fail-on-warning"]
    python = [sys.executable, "-m", "openapi_python_client", "generate", *options]
    typescript = [str(ROOT / "web-ui/node_modules/.bin/openapi-typescript"), "openapi.json", "--output=client.ts"]
    for command in (python, typescript):
        subprocess.run(command, cwd=folder, stdout=sys.stderr, check=True)


def main(folder: str, admin_token: str, *members: str) -> None:
    pids = {}
    for member in members:
        pid, address = member.split("@")
        pids[address] = int(pid)

    generate_clients(Path(folder), next(iter(pids)))
    sys.path.append(folder)
    importlib.import_module("business_steps").run(admin_token, pids)


if __name__ == "__main__":
    main(*sys.argv[1:])

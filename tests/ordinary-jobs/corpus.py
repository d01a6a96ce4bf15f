"""The jobs: their files, variables, packages and expected rows."""

import hashlib
import json
import subprocess
import sys
import tempfile
import zipfile
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from mock_api import API_KEY

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
CACHE = ROOT / "target/ordinary-jobs"
CONSTRAINTS = HERE / "constraints.txt"

SECRETS = {"api-key": API_KEY, "signing-key": "example-signing-key-0002"}
COMMAND_S_MAX = 300

NOT_DEPLOYED = ("input.jsonl", "expected.jsonl", "env")
INSTALLERS = {
    "requirements.txt": [sys.executable, "-m", "pip", "install", "--target=.", "-r", "requirements.txt", "-c", str(CONSTRAINTS)],
    "package.json": ["npm", "install", "--no-audit", "--no-fund"],
}


def execute(
    command: Sequence[str | Path], cwd: Path | None = None, env: Mapping[str, str] | None = None, timeout_s: int = COMMAND_S_MAX
) -> str:
    """Returns what a command prints. It has to succeed."""
    done = subprocess.run(command, cwd=cwd, env=env, capture_output=True, encoding="utf-8", timeout=timeout_s, check=False)
    assert done.returncode == 0, f"{Path(command[0]).name} failed: {done.stdout}{done.stderr}"
    return done.stdout


def installed(list_name: str, content: str) -> Path:
    """Returns a cached folder with the packages that a requirements.txt or package.json lists."""
    identity = sys.version + CONSTRAINTS.read_text() + list_name + content
    folder = CACHE / hashlib.sha256(identity.encode()).hexdigest()[:16]
    if folder.exists():
        return folder

    CACHE.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=CACHE) as scratch:
        draft = Path(scratch, "job")
        draft.mkdir()
        (draft / list_name).write_text(content)
        execute(INSTALLERS[list_name], cwd=draft)

        # Another run may have installed the same packages meanwhile.
        if not folder.exists():
            draft.rename(folder)
    return folder


def rows(text: str) -> Counter[str]:
    """Counts JSON lines, regardless of the order of rows and fields, and of how a number is spelled."""

    def number(digits: str) -> float:
        value = float(digits)
        return int(value) if value.is_integer() else value

    parsed = (json.loads(line, parse_float=number) for line in text.split("\n") if line)
    return Counter(json.dumps(row, sort_keys=True, ensure_ascii=False) for row in parsed)


@dataclass(frozen=True)
class Job:
    folder: Path

    def __str__(self) -> str:
        return self.folder.name

    @property
    def source(self) -> Path:
        return next(self.folder.glob("app.*"))

    def files(self) -> list[Path]:
        return sorted(path for path in self.folder.iterdir() if path.is_file() and path.name not in NOT_DEPLOYED)

    def packages(self) -> Path | None:
        lists = [path for path in self.files() if path.name in INSTALLERS]
        return installed(lists[0].name, lists[0].read_text()) if lists else None

    def variables(self, api_url: str) -> list[str]:
        path = self.folder / "env"
        return path.read_text().replace("${mock}", api_url).splitlines() if path.exists() else []

    def expected(self) -> Counter[str]:
        return rows((self.folder / "expected.jsonl").read_text("utf-8"))

    def form(self, scratch: Path, api_url: str) -> list[str]:
        """Returns the fields of a deployment: the source and its files, or a ZIP if the job has packages."""
        variables = [f"env={variable}" for variable in self.variables(api_url)]
        packages = self.packages()
        if packages is None:
            attached = [f'file=@"{path}"' for path in self.files() if path != self.source]
            return [f'code=@"{self.source}"', *attached, *variables]

        members = {path.relative_to(packages): path for path in sorted(packages.rglob("*")) if path.is_file()}
        members |= {Path(path.name): path for path in self.files()}

        archive = scratch / f"{self}.zip"
        with zipfile.ZipFile(archive, "w", zipfile.ZIP_DEFLATED, compresslevel=1, strict_timestamps=False) as zipped:
            for name, path in members.items():
                zipped.write(path, name)
        return [f'code=@"{archive}"', *variables]


JOBS = [Job(path.parent) for path in sorted(HERE.glob("jobs/*/input.jsonl"))]

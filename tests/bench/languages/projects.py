"""Builds a job in each language."""

import shutil
from pathlib import Path

from common import KEPT, PROGRAMS, build_project, kept_for, replace, run

# The file that has each language's `activity` job.
SOURCES = {
    "python": "app.py",
    "dataclasses": "app.py",
    "c": "app.c",
    "js": "app.js",
    "go": "main.go",
    "java": "src/main/java/app/Activity.java",
    "rust": "src/lib.rs",
}
RUST_DEPENDENCIES = """[dependencies]
chrono = { version = "0.4", default-features = false }
regex = "1"
serde = { version = "1", features = ["derive"] }"""
# What a new project needs besides the programs: a file, a text in it, and its replacement.
EDITS = {
    "python": ("millrace.toml", '["app.py"]', '["app.py", "plain.py"]'),
    "java": ("pom.xml", "app.WordCount", "app.Main"),
    "rust": ("Cargo.toml", "[dependencies]", RUST_DEPENDENCIES),
}


class Project:
    """A job in a project of `millrace new`."""

    def __init__(self, binary: Path, job: str, language: str) -> None:
        self.binary = binary
        self.job = job
        self.language = language
        self.home = kept_for(f"{job}-{language}", [f"{job}/{language}"], f"{binary.stat().st_size} {binary.stat().st_mtime}")
        self.folder = self.home / job
        self.bundle = self.home / f"{job}.mrb"
        self.template = "python" if language == "dataclasses" else language
        self.compiled = KEPT / "compiled"
        self.caches: dict[str, str] = {}

    def use_own_caches(self) -> None:
        """Makes the next `create` start from empty caches, as on a new machine."""
        self.compiled = self.home / "compiled"
        self.caches = {"XDG_CACHE_HOME": str(self.home / "cache"), "GOCACHE": str(self.home / "cache/go")}

    def create(self) -> float:
        """Returns the processor seconds of the first build, without installing its tools."""
        shutil.rmtree(self.home, ignore_errors=True)
        self.home.mkdir(parents=True)
        run(self.binary, "new", "--lang", self.template, self.folder.name, cwd=self.home)
        for unused in [*self.folder.glob("main_test.go"), *self.folder.glob("src/**/WordCount*.java")]:
            unused.unlink()
        shutil.copytree(PROGRAMS / self.job / self.language, self.folder, dirs_exist_ok=True, copy_function=shutil.copyfile)
        if self.language in EDITS:
            file, old, new = EDITS[self.language]
            # A build that finds local modules by itself needs no list of them.
            if self.language != "python" or old in (self.folder / file).read_text():
                replace(self.folder / file, old, new)
        if self.language == "js":
            run("npm", "install", "--no-audit", "--no-fund", "--no-update-notifier", cwd=self.folder)
        return self.build(self.bundle)

    def build(self, bundle: Path) -> float:
        seconds = build_project(self.binary, self.folder, self.caches)
        shutil.copy(self.folder / f"target/bundles/{self.job}.mrb", bundle)
        return seconds

    def built(self) -> Path:
        if not self.bundle.exists():
            self.create()
        return self.bundle

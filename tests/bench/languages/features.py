"""The part `features` of measure.py: what single features of the Python and JavaScript SDKs cost.

Every job in the folder `feature_jobs` reads the same events of about 90 bytes, and writes JSON. The events are from 1,000
users, or from 100,000 if the case's name ends in `_100k`. All rows are compared with those of feature_rows.py.
"""

import csv
import dataclasses
import json
import random
import sys
import tempfile
import zipfile
from collections import Counter
from contextlib import ExitStack, closing
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from statistics import median

import feature_rows as rows
from clusters import CHECKPOINTS, Cluster
from common import KEPT, PROGRAMS, Setting, own_seconds, show

# The runtime and the source file of each language.
SOURCES = {"python": ("python", "app.py"), "js": ("javascript", "app.js")}
SECTIONS = ["home", "books", "garden", "music", "sports", "toys"]
FIRST_EVENT_MS = 1_767_225_600_000
EVENT_GAP_MS = 10
POSTED_RECORDS_MAX = 50_000

# The sizes of a small and a large input. Slow jobs get fewer records.
MANY = (10_000, 210_000)
SOME = (10_000, 70_000)
FEW = (6_000, 14_000)

# What a manifest has for `edition` and `values`. A project without these settings gets the last pair.
CURRENT = (2027, "exact")
OLD_EXACT = (2026, "exact")
DEFAULT = (2026, "json")


@dataclass(frozen=True)
class Feature:
    job: str
    loop: rows.Loop
    sizes: tuple[int, int] = MANY
    settings: tuple[int, str] = CURRENT
    users: int = 1_000


FEATURES = {
    "count": Feature("count", rows.count),
    "small_dict": Feature("small_dict", rows.count_by_section),
    "large_dict": Feature("large_dict", rows.count_by_section),
    "small_dict_ttl": Feature("small_dict_ttl", rows.count_by_section),
    "large_dict_ttl": Feature("large_dict_ttl", rows.count_by_section, SOME),
    "map_state": Feature("map_state", rows.count_by_section, SOME),
    "map_state_ttl": Feature("map_state_ttl", rows.count_by_section, SOME),
    "map_of_dicts": Feature("map_of_dicts", rows.count_by_section, SOME),
    "list_state": Feature("list_state", rows.baskets, SOME),
    "map_state_100k": Feature("map_state", rows.count_by_section, users=100_000),
    "map_of_dicts_100k": Feature("map_of_dicts", rows.count_by_section, users=100_000),
    "list_state_100k": Feature("list_state", rows.baskets, users=100_000),
    "map_size": Feature("map_size", rows.distinct_users, FEW),
    "map_loop": Feature("map_loop", rows.recent_cents, SOME),
    "list_replace": Feature("list_replace", rows.recent_cents, SOME),
    "map_in_timer": Feature("map_in_timer", rows.reminders, SOME),
    "broadcast": Feature("broadcast", rows.excesses, SOME),
    "timers": Feature("timers", rows.reminders),
    "sessions": Feature("sessions", rows.sessions),
    "sliding_process": Feature("sliding_process", rows.medians),
    "sliding_fold": Feature("sliding_fold", rows.hourly_sums, SOME),
    "sliding_merge": Feature("sliding_merge", rows.hourly_sums),
    "interval_join": Feature("interval_join", rows.interval_pairs),
    "window_join": Feature("window_join", rows.window_pairs),
    "connected": Feature("connected", rows.scores),
    "side_output": Feature("side_output", rows.count),
    "csv": Feature("csv", rows.count),
    "classes": Feature("classes", rows.count),
    "stream": Feature("stream", rows.count),
    "count_default": Feature("count", rows.count, MANY, DEFAULT),
    "small_dict_default": Feature("small_dict", rows.count_by_section, MANY, DEFAULT),
    "large_dict_default": Feature("large_dict", rows.count_by_section, FEW, DEFAULT),
    "large_dict_2026_exact": Feature("large_dict", rows.count_by_section, SOME, OLD_EXACT),
}


@cache
def events_of(users: int, size: int) -> list[rows.Record]:
    chance = random.Random(1)
    return [
        {
            "id": number,
            "ts": FIRST_EVENT_MS + number * EVENT_GAP_MS,
            "user": f"user-{chance.randrange(users)}",
            "kind": "buy" if chance.random() < 0.25 else "view",
            "section": chance.choice(SECTIONS),
            "cents": chance.randrange(50_000),
        }
        for number in range(size)
    ]


@cache
def expected(loop: rows.Loop, users: int, size: int) -> Counter[rows.Row]:
    return Counter(loop(events_of(users, size)))


def lines_of(events: list[rows.Record]) -> str:
    return "".join(json.dumps(event, separators=(",", ":")) + "\n" for event in events)


@cache
def file_of(folder: Path, users: int, size: int, suffix: str) -> Path:
    events = events_of(users, size)
    file = folder / f"events-{users}-{size}.{suffix}"
    with file.open("w", newline="") as out:
        if suffix == "csv":
            csv.writer(out).writerows([events[0], *(event.values() for event in events)])
        else:
            out.write(lines_of(events))
    return file


@cache
def stream_of(cluster: Cluster, users: int, size: int) -> str:
    name = f"events-{users}-{size}"
    for first in range(0, size, POSTED_RECORDS_MAX):
        cluster.request(f"/streams/{name}", lines_of(events_of(users, size)[first : first + POSTED_RECORDS_MAX]).encode())
    return name


@cache
def program_of(folder: Path, language: str, settings: tuple[int, str]) -> Path:
    """Packs a language's source together with a manifest."""
    edition, values = settings
    runtime, source = SOURCES[language]
    manifest = f"""[application]
name = "features"
version = "0.1.0"
edition = {edition}
entry = "features"

[components.features]
path = "features.wasm"
runtime = "{runtime}"
files = ["{source}"]
values = "{values}"
"""
    program = folder / f"{language}-{edition}-{values}.zip"
    with zipfile.ZipFile(program, "w") as archive:
        archive.write(PROGRAMS / "feature_jobs" / source, source)
        archive.writestr("millrace.toml", manifest)
    return program


def run_job(folder: Path, cluster: Cluster, language: str, feature: Feature, size: int) -> float:
    """Runs a job, checks its rows, and returns its processor seconds."""
    with tempfile.TemporaryDirectory(prefix="rows-", dir=folder) as target:
        if feature.job == "stream":
            source = stream_of(cluster, feature.users, size)
            sink = f"rows-{random.getrandbits(64)}"
        else:
            source = str(file_of(folder, feature.users, size, "csv" if feature.job == "csv" else "jsonl"))
            sink = target

        arguments = ["--feature", feature.job, "--source", source, "--target", sink]
        if feature.job == "broadcast":
            limits = folder / "limits.jsonl"
            limits.write_text(lines_of([{"section": name, "cents": rows.LARGE_CENTS} for name in SECTIONS]))
            arguments += ["--limits", str(limits)]

        began = own_seconds(cluster.process.pid)
        cluster.submit(f"-D{CHECKPOINTS}", program_of(folder, language, feature.settings), "--", *arguments)
        seconds = own_seconds(cluster.process.pid) - began

        if feature.job == "stream":
            text = cluster.request(f"/streams/{sink}").decode()
        else:
            text = "".join(file.read_text() for file in Path(target).rglob("[!._]*.jsonl"))

    found = Counter(tuple(row.values()) for row in json.loads(f"[{','.join(text.splitlines())}]"))
    wanted = expected(feature.loop, feature.users, size)
    if dict(found) != dict(wanted):
        sys.exit(f"{language}/{feature.job}: its {found.total()} rows are not the expected {wanted.total()}")
    return seconds


def record_us(setting: Setting, cluster: Cluster, language: str, feature: Feature) -> float:
    small, large = feature.sizes[0], feature.sizes[1] * setting.scale
    few, many = (run_job(setting.folder, cluster, language, feature, size) for size in (small, large))
    return (many - few) / (large - small) * 1e6


def print_table(setting: Setting, languages: list[str], names: list[str]) -> None:
    """Measures some features, and with `--against` the other release in turn."""
    show("a record", "µs", "least, most", *(["other release", "speed-up"] if setting.earlier else []))
    settings = [setting]
    if setting.earlier:
        settings.append(dataclasses.replace(setting, binary=setting.earlier, port=0))

    with ExitStack() as stack:
        clusters = [stack.enter_context(closing(Cluster(each, KEPT / "compiled"))) for each in settings]
        for language in languages:
            # These runs compile the runtimes.
            for cluster in clusters:
                run_job(setting.folder, cluster, language, FEATURES["count"], 10)

            for name in names:
                rounds = [
                    [record_us(setting, each, language, FEATURES[name]) for each in clusters] for _ in range(setting.rounds)
                ]
                ours = [times[0] for times in rounds]
                cells = [f"{median(ours):.1f}", f"{min(ours):.1f}, {max(ours):.1f}"]
                if setting.earlier:
                    theirs = median(times[1] for times in rounds)
                    cells += [f"{theirs:.1f}", f"{theirs / median(ours):.2f}"]
                show(f"{language}/{name}", *cells)

"""Compares the streams at the end of a run with what the clients were told. Each function yields what is wrong."""

from collections import Counter
from collections.abc import Iterator

from seed_changes import Owner
from seed_traffic import Record, Traffic

EXAMPLES_MAX = 5


def check_input(stored: list[Record], traffic: Traffic) -> Iterator[str]:
    yield from compare("the input", stored, traffic.acknowledged)

    moved = [position for position, record in traffic.positions.items() if stored[position : position + 1] != [record]]
    if moved:
        yield f"the input has other records than it acknowledged at {len(moved)} positions, such as {moved[:EXAMPLES_MAX]}"


def check_output(output: list[Record], stored_input: list[Record], owner: Owner) -> Iterator[str]:
    counts: Counter[int] = Counter()
    expected = []
    for record in stored_input:
        counts[record["k"]] += 1
        expected.append(record | {"n": counts[record["k"]]})

    without_revisions = [{field: value for field, value in record.items() if field != "revision"} for record in output]
    yield from compare(f"the output of {owner.name}", without_revisions, expected)

    forbidden = {record["revision"] for record in output} - {version.revision for version in owner.may_have_run}
    if forbidden:
        yield f"{owner.name} has output of the revisions {sorted(forbidden)}, whose changes were reported as failed"


def check_answers(output: list[Record], deployment: str, traffic: Traffic) -> Iterator[str]:
    committed = {record["id"]: record for record in output}
    for answered_by, event, answer in traffic.answers:
        if answered_by == deployment and answer != committed.get(event):
            yield f"{deployment} answered {event} with {answer}, but its output has {committed.get(event)}"


def compare(what: str, found: list[Record], expected: list[Record]) -> Iterator[str]:
    """Ignores the order, since subtasks write their records independently."""
    found_rows = Counter(tuple(sorted(record.items())) for record in found)
    expected_rows = Counter(tuple(sorted(record.items())) for record in expected)

    for flaw, rows in (("missing", expected_rows - found_rows), ("repeated or wrong", found_rows - expected_rows)):
        if rows:
            examples = [dict(row) for row in list(rows)[:EXAMPLES_MAX]]
            yield f"{what} has {rows.total()} {flaw} records, such as {examples}"

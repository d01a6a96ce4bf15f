"""The same rows in text files as different programs save them, with malformed records, and while they grow."""

import csv
import gzip
import io
import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import boto3
import pytest
from clients import Sql, table
from services import until

COLUMNS = "id INT, note STRING, total INT"
NAMES = ["id", "note", "total"]
ROWS: list[list[Any]] = [[1, "Zoë, Köln", 10], [2, 'ring "twice"\n4,then wait', 20], [3, "a;b]}", 30]]
OBJECTS = [dict(zip(NAMES, row, strict=True)) for row in ROWS]


def as_csv(rows: list[list[Any]], **dialect: Any) -> str:
    text = io.StringIO()
    csv.writer(text, **dialect).writerows(rows)
    return text.getvalue()


CSV = as_csv([NAMES, *ROWS])
JSON_LINES = "".join(json.dumps(row, ensure_ascii=False) + "\n" for row in OBJECTS)
JSON_ARRAY = json.dumps(OBJECTS, ensure_ascii=False, indent=2)

VARIANTS = {
    "csv csv.header=true": {
        "clean": CSV,
        "semicolons": as_csv([NAMES, *ROWS], delimiter=";"),
        "tabs": as_csv([NAMES, *ROWS], delimiter="\t", quoting=csv.QUOTE_ALL),
        "old-mac": as_csv([NAMES, *ROWS], lineterminator="\r"),
        "title": as_csv([["Orders", "", ""], ["", "", ""], NAMES, *ROWS, ["", "", ""]], delimiter=";"),
        "excel": "\ufeffsep=,\r\n" + CSV.rstrip(),
        "export-notes": "# Source: shop\n# Rows: 3\n" + CSV,
        "markdown": f"```csv\n{CSV}```\n",
        "other-columns": as_csv([[*reversed(row), ""] for row in [[" ID", "Note ", "total"], *ROWS]]),
    },
    "json": {
        "clean": JSON_LINES,
        "array": JSON_ARRAY,
        "minified": json.dumps(OBJECTS, separators=(",", ":")),
        "pretty": "\r\n".join(json.dumps(row, indent="\t") for row in OBJECTS),
        "concatenated": JSON_LINES.replace("\n", ""),
        "edited-lines": "// exported\n" + JSON_LINES.replace("0}", "0,}"),
        "edited-array": JSON_ARRAY.replace("}\n]", "}, /* more to come */\n]"),
        "markdown": f"\ufeff```json\n{JSON_ARRAY}\n```",
    },
}


@dataclass
class Store:
    """A local directory or a prefix in S3."""

    options: str
    put: Callable[[str, bytes], object]


@pytest.fixture
def local(sql: Sql) -> Store:
    def put(name: str, content: bytes) -> None:
        file = sql.folder / "in" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        # Every new version extends the old one.
        with file.open("ab") as opened:
            opened.write(content[opened.tell() :])

    return Store("connector=filesystem path=in", put)


@pytest.fixture(scope="module")
def bucket(s3: dict[str, str]) -> Any:
    keys = {"aws_access_key_id": s3["access_key"], "aws_secret_access_key": s3["secret_key"]}
    return boto3.resource("s3", endpoint_url=s3["endpoint"], region_name="us-east-1", **keys).create_bucket(Bucket="text")


@pytest.fixture(params=["local", "s3"])
def store(request: pytest.FixtureRequest, sql: Sql, local: Store, s3: dict[str, str], bucket: Any) -> Store:
    if request.param == "local":
        return local

    prefix = sql.folder.name
    access = f"s3.endpoint={s3['endpoint']} s3.access-key=${{secret:lake_id}} s3.secret-key=${{secret:lake}}"
    return Store(
        f"connector=filesystem path=s3://text/{prefix} {access}",
        lambda name, content: bucket.put_object(Key=f"{prefix}/{name}", Body=content),
    )


def select(sql: Sql, columns: str, options: str, partitions: str = "") -> tuple[list[Any], dict[str, int]]:
    """Returns the rows of a table, and the counters of the job's warnings."""
    result = json.loads(sql.run(table("t", columns, options, partitions) + "SELECT * FROM t", "--json"))
    return sorted(result["rows"], key=str), {found["counter"]: found["count"] for found in result.get("data-warnings", [])}


@pytest.mark.parametrize("form", VARIANTS)
def test_every_unambiguous_variant_gives_the_clean_rows(sql: Sql, local: Store, form: str) -> None:
    for name, text in VARIANTS[form].items():
        local.put(f"variant={name}/a", text.encode())
        local.put(f"variant={name}/b.gz", gzip.compress(text.lstrip("\ufeff").encode("utf-16")))

    expected = sorted(([name, *row] for name in VARIANTS[form] for row in ROWS * 2), key=str)
    warnings = {"numEmptyRowsSkipped": 2} if form.startswith("csv") else {}
    assert select(sql, f"`variant` STRING, {COLUMNS}", f"{local.options} format={form}") == (expected, warnings)


AMBIGUOUS = {
    "csv.charset=windows-1252": CSV.encode("cp1252"),
    "csv.skip-prefix=Total,": (CSV + "Total,,60\n").encode(),
    "csv.skip-lines-after-header=1": as_csv([NAMES, ["", "", "EUR"], *ROWS]).encode(),
    "csv.trim-spaces=true": CSV.replace(',"', ', "').encode(),
    "json.multiline=true": (json.dumps(OBJECTS[0]) + "\n" + json.dumps(OBJECTS[1:], indent=1)).encode(),
}


@pytest.mark.parametrize("option", AMBIGUOUS)
def test_an_ambiguous_variant_is_read_with_the_option_that_its_error_names(sql: Sql, local: Store, option: str) -> None:
    local.put("a", AMBIGUOUS[option])
    options = local.options + (" format=csv csv.header=true" if option.startswith("csv") else " format=json")

    with pytest.raises(RuntimeError, match=f"'{option.split('=')[0]}'"):
        select(sql, COLUMNS, options)
    assert select(sql, COLUMNS, f"{options} {option}") == (ROWS, {})


DAMAGED = {
    "csv csv.header=true": CSV.replace("\n2,", '\n8,"stray,80\n2,') + "(3 rows)\n",
    "csv csv.quote-character=~": "9,~too\nmany~,9,9\n8,~stray,80\n" + as_csv([*ROWS], quotechar="~"),
    "json": JSON_ARRAY.replace("},\n", '},\n  {"id": 8,\n  {"id": nine},\n', 1),
}


@pytest.mark.parametrize("form", DAMAGED)
def test_options_work_together_and_only_bad_records_are_skipped(sql: Sql, store: Store, form: str) -> None:
    content = DAMAGED[form].encode("latin-1")
    store.put("declared=1/found=x/a", content)
    store.put("declared=2/found=__HIVE_DEFAULT_PARTITION__/b.gz", gzip.compress(content))

    name = form.split()[0]
    options = f"{store.options} format={form} {name}.ignore-parse-errors=true {name}.charset=ISO-8859-1"
    rows, counts = select(sql, f"declared INT, found STRING, {COLUMNS}", options, "declared")
    assert rows == [[*path, *row] for path in [(1, "x"), (2, None)] for row in ROWS]
    assert counts == {"numRecordsSkipped": 4}


def test_a_stray_byte_does_not_stop_a_log(sql: Sql, local: Store) -> None:
    local.put("log", b"caf\xe9\ntea\n")
    expected = ([["caf\ufffd"], ["tea"]], {"numLinesWithInvalidBytes": 1})
    assert select(sql, "line STRING", f"{local.options} format=raw") == expected


@pytest.mark.parametrize("form", ["json", "parquet", "avro"])
def test_a_column_comes_from_the_file_or_its_path_or_is_reported(sql: Sql, form: str) -> None:
    options = f"connector=filesystem path=id=0 format={form}"
    sql.run(table("t", "id INT, dt DATE", options, "dt") + "INSERT INTO t VALUES (1, DATE '2026-01-31')")

    rows, counts = select(sql, "id INT, dt DATE, misspelled INT", options)
    assert rows == [[1, "2026-01-31", None]]
    assert list(counts) == ["numColumnMisses.misspelled"]


@pytest.mark.parametrize("form", ["json", "parquet", "avro"])
def test_a_nested_field_that_no_file_has_is_reported(sql: Sql, form: str) -> None:
    options = f"connector=filesystem path=carts format={form}"
    sql.run(table("t", "items ARRAY<ROW<n INT>>", options) + "INSERT INTO t SELECT ARRAY[ROW(1)]")

    _, counts = select(sql, "items ARRAY<ROW<n INT, typo INT>>", options)
    assert list(counts) == ["numColumnMisses.items.typo"]


def test_appending_to_a_partitioned_file_repeats_no_rows(sql: Sql, store: Store) -> None:
    def written() -> list[str]:
        return sorted(line for part in sql.folder.glob("out/part*") for line in part.read_text().splitlines())

    store.put("d=7/log", b"n\n1\n")
    sql.start(
        table("t", "n INT, d INT", f"{store.options} format=csv csv.header=true source.monitor-interval=100ms", "d")
        + table("o", "n INT, d INT", "connector=filesystem path=out format=csv")
        + "INSERT INTO o SELECT * FROM t"
    )
    until(written, ["1,7"])

    store.put("d=7/log", b"n\n1\n2\n")
    until(written, ["1,7", "2,7"])

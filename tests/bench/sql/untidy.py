"""The jobs on JSON, with orders as a mix of producers writes them rather than as one database exports them."""

import json
import random
from dataclasses import replace
from pathlib import Path
from typing import Any

import workloads
from workloads import Case

NOTES = [
    "leave the parcel at the front desk",
    'ring at "side door"\nthen wait',
    "Grüße, bitte zweimal klingeln",
    "玄関の前に置いてください",
    "thanks 🎁 see C:\\orders\\gift.txt",
    None,
]
CITIES = ["Berlin", "São Paulo", "Kraków", "New York", "東京", "Leeds"]
TAGS = ["gift", "express", "fragile", "première", "bulk"]
OPTIONAL = ["note", "url", "address", "tags", "client", "coupon"]
MISSING_SHARE = 0.2


def untidy_line(order: dict[str, Any], rng: random.Random) -> str:
    """Adds nested and undeclared fields, omits some fields, and shuffles the rest. Half the lines escape non-ASCII text."""
    order |= {
        "note": rng.choice(NOTES),
        "address": {"city": rng.choice(CITIES), "zip": str(rng.randrange(100_000)), "latitude": rng.uniform(-90, 90)},
        "tags": rng.sample(TAGS, rng.randrange(4)),
        "client": {"agent": "Mozilla/5.0 (X11; Linux x86_64)", "screen": [1920, 1080], "mobile": rng.random() < 0.5},
        "coupon": rng.choice([None, "SPRING", 10]),
    }
    members = [(name, value) for name, value in order.items() if name not in OPTIONAL or rng.random() >= MISSING_SHARE]
    rng.shuffle(members)
    return json.dumps(dict(members), ensure_ascii=rng.random() < 0.5) + "\n"


def make_file(folder: Path) -> None:
    """Rewrites the orders of `workloads.make_files`."""
    rng = random.Random(1)
    with (folder / "orders.json").open("rb") as orders, (folder / "untidy.json").open("w", encoding="utf-8") as output:
        output.writelines(untidy_line(json.loads(line), rng) for line in orders)


def cases(folder: Path, rows: int) -> list[Case]:
    def on_untidy_file(case: Case) -> Case:
        tables = case.tables.replace("/orders.json", "/untidy.json")
        views = case.views.replace("/orders.json", "/untidy.json")
        return replace(case, name=case.name.replace("json", "untidy"), tables=tables, views=views)

    flat = [on_untidy_file(case) for case in workloads.file_cases(folder, rows) if case.name.startswith("json")]
    nested = Case(
        name="untidy nested",
        rows=rows,
        tables=f"""
            CREATE TABLE orders (id BIGINT, address ROW<city STRING, latitude DOUBLE>, tags ARRAY<STRING>, note STRING)
            WITH ('connector' = 'filesystem', 'path' = '{folder}/untidy.json', 'format' = 'json');""",
        views=f"""
            CREATE OR REPLACE VIEW orders AS FROM read_json('{folder}/untidy.json',
              columns = {{id: 'BIGINT', address: 'STRUCT(city STRING, latitude DOUBLE)', tags: 'STRING[]', note: 'STRING'}});""",
        columns="id BIGINT, city STRING, tag STRING, note STRING",
        query="SELECT id, o.address.city AS city, tags[1] AS tag, note FROM orders AS o WHERE o.address.latitude > 45",
    )
    return [*flat, nested]

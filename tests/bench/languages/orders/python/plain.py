"""The job as a plain loop over ordered orders. Usage: plain.py INPUT OUTPUT"""

import json
import re
import sys
from collections.abc import Iterator
from datetime import datetime
from typing import Any

Record = dict[str, Any]
WINDOW_MS = 60_000
RECENT_MAX = 3
SKU = re.compile(r"^([A-Z]+)-(\d+)(?:-([A-Z]+))?$")


def placed_ms(order: Record) -> int:
    return round(datetime.fromisoformat(order["placed"]).timestamp() * 1000)


def lines_of(order: Record) -> Iterator[Record]:
    customer = order["customer"]
    domain = customer["email"].split("@")[1].lower()
    percent = 90 if order.get("coupon") else 100
    for item in order["items"]:
        if sku := SKU.match(item["sku"]):
            category = sku[1].lower()
            yield {
                "customer": customer["id"],
                "category": category,
                "group": f"{customer['address']['country']}/{domain}/{category}",
                "cents": item["cents"] * item.get("quantity", 1) * percent // 100,
            }


def new_profile() -> Record:
    return {"lines": 0, "spent": 0, "recent": []}


def sale_of(profile: Record, line: Record) -> Record:
    """Adds a line to its customer's profile."""
    is_repeat = line["category"] in profile["recent"]
    profile["lines"] += 1
    profile["spent"] += line["cents"]
    profile["recent"].append(line["category"])
    del profile["recent"][:-RECENT_MAX]
    return {"group": line["group"], "cents": line["cents"], "repeat": is_repeat, "spent": profile["spent"]}


def add(totals: Record | None, sale: Record) -> Record:
    totals = totals or {"lines": 0, "cents": 0, "repeats": 0, "most": 0}
    totals["lines"] += 1
    totals["cents"] += sale["cents"]
    totals["repeats"] += sale["repeat"]
    totals["most"] = max(totals["most"], sale["spent"])
    return totals


class Loop:
    def __init__(self) -> None:
        self.profiles: dict[str, Record] = {}
        self.open: dict[str, Record] = {}
        self.start = 0

    def feed(self, order: Record) -> list[Record]:
        """Returns the rows of the window that the order ends."""
        ended = []
        time = placed_ms(order)
        if time >= self.start + WINDOW_MS:
            ended = [{"group": group, "start": self.start, **totals} for group, totals in self.open.items()]
            self.open = {}
            self.start = time // WINDOW_MS * WINDOW_MS

        if order["status"] != "cancelled":
            for line in lines_of(order):
                if (profile := self.profiles.get(line["customer"])) is None:
                    profile = self.profiles[line["customer"]] = new_profile()
                sale = sale_of(profile, line)
                self.open[sale["group"]] = add(self.open.get(sale["group"]), sale)
        return ended


def main(source: str, target: str) -> None:
    loop = Loop()
    with open(source, encoding="utf-8") as lines, open(target, "w", encoding="utf-8") as rows:
        for line in lines:
            for row in loop.feed(json.loads(line)):
                rows.write(json.dumps(row) + "\n")


if __name__ == "__main__":
    main(*sys.argv[1:])

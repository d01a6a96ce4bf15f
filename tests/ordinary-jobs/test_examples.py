"""The examples of the manual's API pages give the results that they describe."""

import json

import hosted
import pytest
from corpus import ROOT

# The form's fields for each example, and the record that its first sink gets.
CASES = {
    "totals": (
        ["args=--from stream:orders --key item --to stream:totals", 'input={"item": "tea", "amount": 2}'],
        {"item": "tea", "total": 2},
    ),
    "revenue": (['input={"shop": "north", "cents": 2, "at": 61000}'], {"shop": "north", "cents": 2, "start": 60000}),
    "paid": (
        ['input.orders={"order": 1, "at": 1000}', 'input.payments={"order": 1, "at": 4000}'],
        {"order": 1, "waited_ms": 3000},
    ),
    "enriched": (
        ['input.orders={"customer": 1}', 'input.customers={"id": 1, "city": "Oslo"}'],
        {"customer": 1, "city": "Oslo"},
    ),
    "silent": (['input={"sensor": "a"}'], {"silent": "a"}),
    "rekeyed": (
        ["args=--brokers BROKERS", 'input={"key": "1", "value": {"user": "ada"}}'],
        {"key": "ada", "value": {"user": "ada"}},
    ),
}


@pytest.mark.parametrize("suffix", ["py", "js"])
@pytest.mark.parametrize("name", CASES)
def test_an_example_emits_its_record(customer: hosted.User, api_url: str, name: str, suffix: str) -> None:
    fields, expected = CASES[name]
    fields = [field.replace("BROKERS", api_url.removeprefix("http://")) for field in fields]
    code = ROOT / f"guest-examples/single-files/{name}.{suffix}"

    result = json.loads(customer.require("/deployments/example/test", form=[f"code=@{code}", *fields]))

    assert result["passed"], result
    assert [json.loads(record) for record in result["output"][0]["records"]] == [expected]

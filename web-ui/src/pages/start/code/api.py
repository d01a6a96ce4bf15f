"""Asks an API for the city of each order's customer."""

import json
from urllib.parse import quote
from urllib.request import urlopen

from millrace import application, streams

API = "https://api.example.com"


def with_city(order):
    customer = order["customer"]
    try:
        with urlopen(f"{API}/customers/{quote(customer, safe='')}", timeout=10) as response:
            return {"customer": customer, "city": json.load(response)["city"]}
    except OSError as error:
        # An exception would restart the job, which then tries this order again.
        return {"customer": customer, "error": str(error)}


@application
def enrich(env, args):
    (
        env.read(streams.json("starter-in"), uid="input")
        # This sends one request at a time. For many at once, use `lookup`.
        .map(with_city)
        .write(streams.json("starter-out"), uid="output")
    )

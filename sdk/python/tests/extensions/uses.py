"""Typical uses of NumPy, pydantic 2 and jiter on seeded random input. As a script, prints their results in CPython."""

import json
import sys
from datetime import datetime
from decimal import Decimal

import jiter
import numpy as np
from pydantic import BaseModel, Field, ValidationError


class Order(BaseModel):
    id: int = Field(gt=0)
    at: datetime
    price: Decimal
    code: str = Field(pattern=r"^[a-z]+\d$")


def make(seed):
    order = Order.model_validate_json(
        f'{{"id": "{2**63 + seed}", "at": "2026-01-02T03:04:05+02:00", "price": 1.10, "code": "a1"}}'
    )
    return order, np.random.default_rng(seed).normal(size=(6, 6))


def problems(given):
    try:
        Order(**given)
    except ValidationError as error:
        return [(found["loc"], found["type"]) for found in error.errors()]


def failure(function, *arguments):
    try:
        with np.errstate(all="raise"):
            function(*arguments)
    except (np.linalg.LinAlgError, FloatingPointError) as error:
        return str(error)


def row(order, matrix):
    floats = [matrix.mean(), matrix.std(axis=0), np.percentile(matrix, 95), matrix @ matrix.T, np.linalg.inv(matrix)]
    floats += [np.abs(np.fft.rfft(matrix[0])), np.exp(matrix), np.polyfit(np.arange(6), matrix[1], 2), np.sort(matrix, axis=None)]
    whole = (matrix * 3).astype(np.int64)
    exact = [np.unique(whole), np.histogram(matrix, 5)[0], (whole * 2**40).sum(), np.datetime64("2026-01-31") + whole[0]]
    found = [order.model_dump_json(), problems({"id": 0, "at": "noon", "code": "A"})]
    found += [jiter.from_json(order.model_dump_json().encode()[:-4], partial_mode=True)]
    singular = [[1, 2], [2, 4]]
    found += [failure(np.linalg.inv, singular), failure(np.linalg.cholesky, singular), failure(np.floor_divide, whole, 0)]
    return repr([*found, *(np.round(each, 8).tolist() for each in floats), *(each.tolist() for each in exact), f"{matrix[0]}"])


if __name__ == "__main__":
    print(json.dumps([row(*make(int(seed))) for seed in sys.argv[1:]]))

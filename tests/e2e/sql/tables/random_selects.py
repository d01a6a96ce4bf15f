"""Seeded random queries in PostgreSQL's dialect, on the tables of twins.py. Each has only one right answer."""

import random
import re

from twins import WORDS, moment

COLUMNS = {"int": "id k v n", "exact": "d", "float": "r f", "text": "s", "bool": "b", "date": "dt", "time": "ts tz", "span": ""}
CHOICES = {
    "unit": "second|minute|hour|day|week|month|quarter|year",
    "field": "epoch|year|quarter|month|week|day|dow|isodow|doy|isoyear|hour|minute|second|milliseconds",
    "zone": "UTC|Europe/Berlin|America/New_York|Asia/Kathmandu",
    "small": "-2|-1|0|1|2|3|7",
    "compare": "=|<>|<|<=|>|>=",
    "sign": "+|-|*",
    "not": "|NOT",
    "pattern": "%a%|_e_|T%|%\\_%|%|k_ln|%\\%|%ss%",
    "regex": "^t|a.c|[0-9]+$|^(tea)?$|\\d{2}|e.e",
    "format": 'YYYY-MM-DD|HH24:MI:SS.MS|FMDay, FMDD Mon YY|IYYY"W"IW|MONTH dy HH12 am|Q DDD D US',
    "direction": "|DESC|NULLS FIRST|DESC NULLS LAST",
    "join": "JOIN|LEFT JOIN|RIGHT JOIN|FULL JOIN",
    "set": "UNION|UNION ALL|INTERSECT|INTERSECT ALL|EXCEPT|EXCEPT ALL",
    "frame": "|ROWS 2 PRECEDING|ROWS BETWEEN 1 PRECEDING AND 2 FOLLOWING|ROWS BETWEEN 1 FOLLOWING AND UNBOUNDED FOLLOWING",
    "table": "orders|items|notes",
    "number": "{int}|{exact}|{float}",
    "any": "{number}|{number}|{text}|{bool}|{date}|{time}|{span}",
    # Equal values of these are also spelled alike.
    "key": "{int}|{text}|{bool}|{date}|{time}|round({exact}, 1)",
    "aggregate": "count(*)|count({any})|sum({int})|sum({exact})|avg({int})|avg({exact})|sum(a.r)|avg(a.f)|min({text})|max({time})"
    "|min({int})|bool_and({bool})|bool_or({bool})|stddev({int})|var_pop(a.d)|avg({span})|sum({int}) FILTER (WHERE {bool})",
    "grouped": "{aggregate}|{aggregate}|count(DISTINCT {any})|string_agg({text}, ',' ORDER BY a.id)|array_agg(DISTINCT {key})"
    "|percentile_cont(0.95) WITHIN GROUP (ORDER BY {int})|percentile_disc(0.5) WITHIN GROUP (ORDER BY {key} {direction})"
    "|mode() WITHIN GROUP (ORDER BY {key} {direction})",
    "ranked": "row_number()|lag({any})|lead({int}, {small}, 0)|first_value({any})|last_value({any})|ntile(7)|{aggregate}",
}
FORMS = {
    "int": "{int} {sign} {int};{int} / nullif({int}, 0);{int} % 7;- {int};abs({int});length({text});{number}::bigint;{bool}::int"
    ";{date} - {date};position({text} IN {text});cardinality(a.tags);(SELECT count(*) FROM notes z WHERE z.k = {int})",
    "exact": "{exact} {sign} {exact};{int} {sign} {exact};{exact} / nullif({exact}, 0);{int} / 7.0;{exact} % 1.5;floor({exact})"
    ";round({exact}, {small});trunc({exact}, {small});ceil({exact});{number}::numeric;{number}::numeric(30, 1);sign({exact})"
    ";extract({field} FROM {time});extract(epoch FROM {span});extract(dow FROM {date});coalesce({int}, {exact})",
    "float": "{float} {sign} {number};{number} / nullif({float}, 0);round({float});floor({int});{number}::float8;sqrt(abs({float}))"
    ";date_part('{field}', {time});date_part('epoch', {span});greatest({float}, {number});nullif({int}, {float})",
    "text": "{text} || {any};upper({text});lower({text});{any}::text;concat({any}, {any});concat_ws({text}, {any}, {any})"
    ";substr({text}, {small}, 2);left({text}, {small});right({text}, {small});trim({text});rtrim({text}, 'ae');a.tags[{small}]"
    ";lpad({text}, {small}, {text});replace({text}, {text}, '-');split_part({text}, 'e', 2);to_char({time}, '{format}')"
    ";to_char({span}, 'DD HH24:FMMI:SS.MS');{number}::real::text",
    "bool": "{number} {compare} {number};{text} {compare} {text};{time} {compare} {time};{date} {compare} {time};NOT {bool}"
    ";{span} {compare} {span};{bool} AND {bool} OR {bool};{any} IS {not} NULL;{bool} IS {not} TRUE;{text} {not} LIKE '{pattern}'"
    ";{text} ILIKE '{pattern}';{text} ~* '{regex}';{number} {not} IN ({number}, {small}, 2.5);{text} = ANY (a.tags)"
    ";{int} {not} BETWEEN {int} AND {number};{int} IS {not} DISTINCT FROM {int};({int}, {text}) {compare} ({int}, {text})"
    ";{int} {not} IN (SELECT v FROM notes z WHERE z.k > {small});{int} {compare} ALL (SELECT k FROM notes z WHERE z.v > a.v)"
    ";EXISTS (SELECT FROM items z WHERE z.s = {text} AND z.v > a.v);a.id = {small};a.id IN (1, 5, 8) AND a.s = {text}",
    "date": "{time}::date;{date} + {small}",
    "time": "{time} + {span};{time} - {span};{date} + {span};date_trunc('{unit}', {time});date_trunc('{unit}', {date})"
    ";{time} AT TIME ZONE '{zone}';date_bin('15 minutes', {time}, '1900-01-01');to_timestamp(a.f * 123456.7);{time}::timestamp",
    "span": "{time} - {time};{span} + {span};{span} * a.k;{span} / 7;{span} * 1.5;- {span};age({time}, {time})",
}
GENERIC = ["CASE WHEN {bool} THEN {@} ELSE {@} END", "coalesce({@}, {@})", "nullif({@}, {@})", "least({@}, {@})"]
QUERIES = [
    *["SELECT id, {any}, {any}, {any} FROM orders a"] * 4,
    "SELECT id, {any} FROM {table} a WHERE {bool} ORDER BY 2 {direction}, id LIMIT 9 OFFSET 2 -- ordered",
    "SELECT {key} AS x, {grouped}, {grouped} FROM {table} a WHERE {bool} GROUP BY x HAVING count(*) >= {small} / 2",
    "(SELECT id, {any} FROM {table} a LIMIT 9) ORDER BY {any} {direction}, id OFFSET 2 -- ordered",
    "SELECT id, (a.n / 8.0)::real, (a.n % 99999999 / 8.0)::real, a.n * 1e8::float8, 1e15 + a.f, {float} FROM orders a",
    "SELECT * FROM (SELECT {number} AS x FROM notes a) l {join} (SELECT {number} AS x FROM notes a) r USING (x)",
    "SELECT {grouped}, {grouped} FROM {table} a WHERE {bool}",
    "SELECT a.id, o.id, {any} FROM orders a {join} items o ON o.k = a.k AND o.v > {small} AND {bool} WHERE {bool}",
    "SELECT k, o.id, a.id FROM notes o {join} items a USING (k) {join} notes c USING (k) WHERE o.b IS {not} TRUE AND {bool}",
    "SELECT id, {ranked} OVER (PARTITION BY {bool} ORDER BY {any} {direction}, id {frame}) FROM {table} a",
    "SELECT id, rank() OVER w, dense_rank() OVER w, {aggregate} OVER w FROM orders a WINDOW w AS (ORDER BY {any} {direction})",
    "WITH c AS (SELECT k, {bool} AS x FROM orders a) TABLE c {set} SELECT {int}, b FROM items a {set} SELECT 1, NULL::bool",
    "SELECT DISTINCT ON (1) {key}, id FROM orders a ORDER BY 1 {direction}, {any}, id -- ordered",
    "SELECT a.id, x.* FROM items a LEFT JOIN LATERAL (SELECT 'x', v FROM orders o WHERE o.k = {int} ORDER BY id LIMIT 2) x ON {bool}",
]


def literal(rng: random.Random, kind: str) -> str:
    choices = {
        "int": ["(0 + 0)", "abs(1)", "3::int2", "(-8)::int", "4000000000::bigint", "NULL::int"],
        "exact": ["0.5::numeric", "(-2.50)::numeric", "1e3::numeric", "0.00007::numeric", "12345.678::numeric"],
        "float": ["0.1::float8", "2.5::real", "1e-7::float8"],
        "text": [f"'{word}'::text" for word in WORDS],
        "bool": ["(1 < 2)", "(1 > 2)", "NULL::bool"],
        "date": [f"date '{moment(rng).date()}'"],
        "time": [f"timestamp '{moment(rng)}'", f"timestamptz '{moment(rng)}'", f"'{moment(rng).isoformat()}+05:30'::timestamptz"],
        "span": [f"interval '{text}'" for text in ["1 hour", "1 day", "-1 mon 2 days", "90m", "1.5 days", "1 year -02:00:00.5"]],
    }
    return rng.choice(choices[kind])


def expand(rng: random.Random, form: str, depth: int) -> str:
    def part(match: re.Match[str]) -> str:
        kind = match[1]
        if kind in CHOICES:
            return expand(rng, rng.choice(CHOICES[kind].split("|")), depth)
        if depth > 0 and rng.random() < 0.8:
            return f"({expand(rng, rng.choice([*FORMS[kind].split(';'), rng.choice(GENERIC).replace('@', kind)]), depth - 1)})"
        return f"a.{rng.choice(COLUMNS[kind].split())}" if COLUMNS[kind] and rng.random() < 0.8 else literal(rng, kind)

    return re.sub(r"\{([a-z]+)\}", part, form)


def query(seed: int) -> str:
    rng = random.Random(seed)
    return expand(rng, rng.choice(QUERIES), rng.randint(1, 3))

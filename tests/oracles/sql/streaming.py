"""Random queries that only Flink can answer. No result depends on when watermarks are sent, or on how a tie is broken."""

from expressions import COMPARISONS, Term, listed
from patterns import match_recognize
from relations import From, Query, Relations, parenthesised, table_scope


def seconds(count: int) -> str:
    return f"INTERVAL '{count}' SECOND"


def event_scope(alias: str) -> list[Term]:
    return [Term(f"{alias}.id", "int"), *table_scope(alias)]


def bounds(alias: str) -> list[Term]:
    return [Term(f"{alias}.window_start", "time"), Term(f"{alias}.window_end", "time")]


class Streaming(Relations):
    def statement(self) -> str:
        if self.chance(0.33):
            return match_recognize(self)
        query = self.one_of(
            *[self.window_aggregate, self.over] * 3,
            *[self.window_top, self.window_join, self.interval_join, self.temporal_join, self.deduplication] * 2,
            self.group_window,
            self.cascade,
            self.unnest,
        )
        if self.chance(0.2):
            self.avoids_faulty_ranks = True
            query = self.pick(self.grouping, self.top, self.projection)(self.derived(query))
        return query.sql

    def events(self) -> str:
        return "flood" if self.chance(0.1) else self.pick("e1", "e2")

    def window(self, may_be_session: bool = False) -> str:
        """Returns a call of a window function, with {} for its table."""
        step = self.pick(2, 3, 5, 10)
        name = self.pick("TUMBLE", "HOP", "CUMULATE", *["SESSION"] * may_be_session)
        if name == "SESSION":
            return f"SESSION(TABLE {{}}{self.pick('', ' PARTITION BY k', ' PARTITION BY k')}, DESCRIPTOR(ts), {seconds(step)})"
        lengths = [step] if name == "TUMBLE" else [step, step * self.pick(2, 3, 4)]
        offset = [self.pick(1, -1)] if self.chance(0.2) else []
        return f"{name}(TABLE {{}}, DESCRIPTOR(ts), {', '.join(map(seconds, lengths + offset))})"

    def windowed(self, window: str, table: str) -> From:
        return From(f"TABLE({window.format(table)}) AS e", event_scope("e"), 0)

    def aggregates(self, scope: list[Term]) -> list[Term]:
        return [self.aggregate(scope) for _ in range(self.pick(1, 2, 3))]

    def window_aggregate(self) -> Query:
        window = self.window(may_be_session=True)
        source = self.windowed(window, self.events())
        if window.startswith("SESSION"):
            # No filter: Flink applies it before it forms the sessions.
            keys = bounds("e") + [Term("e.k", "int")] * ("PARTITION" in window)
            return self.select(keys + self.aggregates(source.scope), source, f"\nGROUP BY {listed(keys)}")
        keys = self.some(table_scope("e"), 0, 2)
        clause = f"{listed(bounds('e'))}, ROLLUP ({listed(keys)})" if keys and self.chance(0.2) else listed(bounds("e") + keys)
        rest = f"{self.where(source.scope)}\nGROUP BY {clause}"
        return self.select(bounds("e") + keys + self.aggregates(source.scope), source, rest)

    def group_window(self) -> Query:
        name = self.pick("TUMBLE", "HOP", "SESSION")
        arguments = f"(ts, {seconds(self.pick(2, 3, 5))}{f', {seconds(self.pick(6, 10))}' if name == 'HOP' else ''})"
        source = From(f"{self.events()} AS e", event_scope("e"), 0)
        keys = self.some(table_scope("e"), 0, 1)
        terms = [Term(f"{name}_{edge}{arguments}", "time") for edge in ("START", "END")] + keys + self.aggregates(source.scope)
        return self.select(
            terms, source, f"{self.where(source.scope)}\nGROUP BY {listed([*keys, Term(name + arguments, 'time')])}"
        )

    def cascade(self) -> Query:
        """Windows over the time attribute that another operator passes on."""
        first = self.pick(
            f"SELECT window_time AS ts, k, SUM(v) AS v FROM {self.windowed(self.window(), 'e1').sql}\n"
            "GROUP BY window_start, window_end, window_time, k",
            f"SELECT a.ts, a.k, b.v FROM e1 AS a, e2 AS b\nWHERE a.k = b.k AND b.ts BETWEEN a.ts - {seconds(9)} AND a.ts + {seconds(20)}",
            "SELECT ts, k, SUM(v) OVER (PARTITION BY k ORDER BY ts) AS v FROM e1",
            "SELECT ts, k, v FROM e1 UNION ALL SELECT ts, v, k FROM e2",
            "SELECT a.ts, a.k, b.v FROM e1 AS a JOIN versions FOR SYSTEM_TIME AS OF a.ts AS b ON a.k = b.k",
        )
        terms = bounds("e") + self.aggregates([Term("e.k", "int"), Term("e.v", "int")])
        query = self.select(terms, self.windowed(self.window(), "w"), f"\nGROUP BY {listed(bounds('e'))}")
        return Query(f"WITH w AS {parenthesised(first)}\n{query.sql}", query.columns, 0)

    def window_top(self) -> Query:
        source = self.windowed(self.window(), self.events())
        if self.chance(0.4):
            keys = bounds("e") + self.some(table_scope("e"), 1, 1)
            source = self.derived(self.select(keys + self.aggregates(source.scope), source, f"\nGROUP BY {listed(keys)}"))
            return self.ranked(source, source.scope, source.scope[:2], self.total_order(source.scope[2:]))
        terms = bounds("e") + self.some(source.scope, 3, 4)
        count = self.pick(2, 3)
        if self.chance(0.3):
            return self.ranked(source, terms, terms[:count], self.pick("e.ts", "e.ts DESC"), "= 1")
        return self.ranked(source, terms, terms[:count], self.total_order(terms[count:]))

    def joined(self, sql: str, rest: str = "") -> Query:
        scope = table_scope("a") + table_scope("b")
        return self.select([Term("a.id", "int"), Term("b.id", "int"), *self.some(scope, 1, 3)], From(sql, scope, 0), rest)

    def residue(self) -> str:
        across = self.link(table_scope("a"), table_scope("b"), self.pick(*COMPARISONS))
        return self.pick("", "", f" AND {across}", f" AND {self.condition(table_scope(self.pick('a', 'b')), 0)}")

    def window_join(self) -> Query:
        window = self.window()
        left, right = (f"(SELECT * FROM TABLE({window.format(table)}))" for table in ("e1", "e2"))
        on = f"a.window_start = b.window_start AND a.window_end = b.window_end AND a.k = b.k{self.residue()}"
        kind = self.pick("INNER", "LEFT", "RIGHT", "FULL", "EXISTS", "NOT EXISTS")
        if kind.endswith("EXISTS"):
            rest = f"\nWHERE {kind} (SELECT * FROM {right} AS b WHERE {on})"
            return self.select(bounds("a") + event_scope("a")[:3], From(f"{left} AS a", [], 0), rest)
        return self.joined(f"{left} AS a\n{kind} JOIN {right} AS b\nON {on}")

    def interval_join(self) -> Query:
        def shifted(by: int) -> str:
            return f"a.ts {'-' if by < 0 else '+'} {seconds(abs(by))}" if by else "a.ts"

        low, high = map(shifted, sorted(self.some([-15, -4, -1, 0, 2, 5, 12], 2, 2)))
        time = self.pick(f"b.ts BETWEEN {low} AND {high}", f"b.ts > {low} AND {high} >= b.ts", f"{low} <= b.ts AND b.ts < {high}")
        on = f"{self.link(table_scope('a'), table_scope('b'), '=')} AND {time}{self.residue()}"
        return self.joined(
            f"e1 AS a {self.pick('INNER', 'LEFT', 'RIGHT', 'FULL')} JOIN {self.pick('e1', 'e2', 'e2')} AS b\nON {on}"
        )

    def temporal_join(self) -> Query:
        right = f"{self.pick('versions', 'newest')} FOR SYSTEM_TIME AS OF a.ts AS b"
        # Flink would take another equality as part of the key, and find outdated versions.
        on = f"a.{self.pick('k', 'k', 'v')} = b.k{self.residue().replace(' = ', ' <> ')}"
        where = self.where(table_scope("a") + table_scope("b"))
        return self.joined(f"{self.events()} AS a {self.pick('INNER', 'LEFT')} JOIN {right}\nON {on}", where)

    def deduplication(self) -> Query:
        source = From(f"{self.events()} AS e{self.where(event_scope('e'))}", event_scope("e"), 0)
        keys = self.some(table_scope("e"), 1, 2)
        return self.ranked(source, self.some(source.scope, 3, 5), keys, self.pick("e.ts", "e.ts DESC"), self.pick("= 1", "<= 1"))

    def over(self) -> Query:
        source = From(f"{self.events()} AS e", event_scope("e"), 0)
        start = self.pick(
            "",
            f"{self.pick('ROWS', 'RANGE')} BETWEEN UNBOUNDED",
            f"ROWS BETWEEN {self.pick(1, 2, 5, 40)}",
            f"RANGE BETWEEN {seconds(self.pick(1, 3, 10))}",
        )
        partition = self.pick("", "PARTITION BY e.k ", "PARTITION BY e.k ", "PARTITION BY e.s, e.b ")
        window = f"({partition}ORDER BY e.ts{f' {start} PRECEDING AND CURRENT ROW' if start else ''})"
        calls = [self.aggregate(source.scope, has_filter=False) for _ in range(self.pick(1, 2, 3))]
        calls += self.some([Term("FIRST_VALUE(e.id)", "int"), Term("LAST_VALUE(e.n)", "int")], 0, 1)
        if not start:
            # With a default, Flink turns a null into -1. An id is never null.
            calls += self.some([Term("LAG(e.s)", "string"), Term("LAG(e.v, 2)", "int"), Term("LAG(e.id, 1, -9)", "int")], 1, 2)
        is_named = self.chance(0.3)
        terms = [Term(f"{call.sql} OVER {'w' if is_named else window}", call.kind) for call in calls]
        return self.select(source.scope[:2] + terms, source, self.where(source.scope) + f"\nWINDOW w AS {window}" * is_named)

    def unnest(self) -> Query:
        column = self.pick("numbers", "pairs", "counts")
        parts = [Term("u.x", "string")] * (column != "numbers") + [Term("u.y", "int")]
        has_position = column != "counts" and self.chance(0.3)
        parts += [Term("u.z", "int")] * has_position
        call = f"UNNEST(e.{column}){' WITH ORDINALITY' * has_position} AS u ({listed(parts).replace('u.', '')})"
        sql = "nests AS e" + self.pick(f", {call}", f" CROSS JOIN {call}", f" LEFT JOIN {call} ON TRUE")
        terms = self.some(table_scope("e"), 1, 2) + parts
        return self.select(terms, From(sql, terms, 0), self.where(terms))

"""Every aggregate function in every kind of aggregation, at one size and at ten times that size."""

from dataclasses import dataclass

from workloads import Case, counted

ROWS = 50_000
# Functions with a constant state need more rows to take a measurable time.
QUICK_ROWS = 1_000_000


@dataclass(frozen=True)
class Function:
    # An integer that depends on the function's result. @ is the place of OVER.
    call: str
    # The same for DuckDB, if it differs.
    batch: str = ""
    is_quick: bool = False
    # Whether its result is as large as its input. With OVER, its frame then cannot grow.
    has_large_result: bool = False


def statistic(name: str) -> Function:
    return Function(f"ROUND(1000 * LN(1 + {name}(CAST(v AS DOUBLE)) @))", is_quick=True)


def collection(call: str, batch: str) -> Function:
    return Function(call, batch, has_large_result=True)


FUNCTIONS: dict[str, Function] = {
    **{name: Function(f"{name}(v) @", is_quick=True) for name in ("COUNT", "SUM", "MIN", "MAX")},
    **{name: Function(f"SIGN({name}(v + 1) @)", "SIGN(COUNT(*) @)", is_quick=True) for name in ("FIRST_VALUE", "LAST_VALUE")},
    **{name: statistic(name) for name in ("AVG", "VAR_POP", "VAR_SAMP", "VARIANCE", "STDDEV_POP", "STDDEV_SAMP", "STDDEV")},
    "APPROX_COUNT_DISTINCT": Function("APPROX_COUNT_DISTINCT(v) @", "COUNT(DISTINCT v) @"),
    "PERCENTILE": Function("4 * PERCENTILE(v, 0.75) @", "4 * quantile_cont(v, 0.75) @"),
    "COLLECT": collection("CARDINALITY(COLLECT(v) @)", "COUNT(*) @"),
    "ARRAY_AGG": collection("CARDINALITY(ARRAY_AGG(v) @)", "COUNT(*) @"),
    "LISTAGG": collection("CHAR_LENGTH(LISTAGG(CAST(v AS STRING)) @)", "SUM(length(v::TEXT) + 1) @ - 1"),
    "JSON_ARRAYAGG": collection("CHAR_LENGTH(JSON_ARRAYAGG(v) @)", "SUM(length(v::TEXT) + 1) @ + 1"),
    "JSON_OBJECTAGG": collection(
        "CHAR_LENGTH(JSON_OBJECTAGG(CAST(i AS STRING) VALUE v) @)", "SUM(length(i::TEXT || v::TEXT) + 4) @ + 1"
    ),
}
FORMS = ["one group", "100 groups", "window", "changes", "OVER"]


def query(function: Function, form: str, rows: int, is_batch: bool) -> str:
    call = f"CAST({function.batch if is_batch and function.batch else function.call} AS BIGINT) AS n"
    values = "(SELECT i, ts, CAST(MOD(r, 1000003) AS BIGINT) AS v FROM numbers)"
    if form == "OVER":
        preceding = 3 if function.has_large_result else rows // 10
        framed = call.replace("@", f"OVER (ORDER BY ts ROWS BETWEEN {preceding} PRECEDING AND CURRENT ROW)")
        return f"SELECT n FROM (SELECT i, {framed} FROM {values}) WHERE MOD(i + n, 997) = 0"

    latest = f"ROW_NUMBER() OVER (PARTITION BY MOD(i, {rows // 4}) ORDER BY i DESC) = 1"
    source = {
        "one group": values,
        "100 groups": f"{values} GROUP BY MOD(i, 100)",
        "window": values if is_batch else f"{values} GROUP BY TUMBLE(ts, INTERVAL '1' DAY)",
        "changes": f"(SELECT i, v FROM {values} QUALIFY {latest})",
    }[form]
    return f"SELECT {call.replace('@', '')} FROM {source}"


def pair(name: str, form: str) -> list[Case]:
    function = FUNCTIONS[name]
    small = QUICK_ROWS if function.is_quick and form not in ("changes", "OVER") else ROWS
    return [
        counted(f"{name}, {form}/{rows}", rows, "n BIGINT", query(function, form, rows, False), query(function, form, rows, True))
        for rows in (small, 10 * small)
    ]

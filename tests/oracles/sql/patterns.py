"""Random MATCH_RECOGNIZE queries within Flink's rules: no empty match, and nothing greedy at the end or before an optional part."""

from itertools import combinations, pairwise

from expressions import Expressions

REQUIRED = ["", "", "", "+", "+", "+?", "{2}", "{2,}", "{2,}?", "{1,3}", "{1,3}?", "{2,3}"]
OPTIONAL = ["*", "*", "*?", "?", "*?"]
NOT_GREEDY = {"?": ""} | {greedy: f"{greedy}?" for greedy in ["+", "*", "{2,}", "{1,3}", "{2,3}"]}
FINAL = ["", "", "", "", "", "+?", "{2}", "{2,}?", "{1,2}?", "*?"]


def definition(draw: Expressions, name: str, earlier: list[str], repeats: bool) -> str:
    operator = draw.pick("<", "<=", ">", ">=", "<>")
    choices = [f"{name}.v {operator} {draw.pick(2, 3, 4, 5)}"] * 3 + [f"{name}.b", f"MOD({name}.id, 3) <> 0"]
    if earlier:
        other = draw.pick(*earlier)
        reference = draw.pick(f"{other}.v", f"LAST({other}.v)", f"FIRST({other}.v)", f"AVG({other}.v)", f"COUNT({other}.id)")
        choices += [f"{name}.v {operator} {reference}"] * 3
    if repeats:
        choices += [
            f"LAST({name}.v, 1) IS NULL OR {name}.v {operator} LAST({name}.v, 1)",
            f"SUM({name}.v) < {draw.pick(8, 15)}",
            f"COUNT({name}.id) <= 3 AND {name}.v {operator} 3",
        ]
    return f"{name} AS {draw.pick(*choices)}"


def match_recognize(draw: Expressions) -> str:
    names = list("PQRT"[: draw.pick(2, 3, 3, 4)])
    quantifiers = {name: draw.pick(*REQUIRED, *OPTIONAL) for name in names[:-1]}
    required = [name for name, quantifier in quantifiers.items() if quantifier in REQUIRED]
    quantifiers[names[-1]] = draw.pick(*FINAL) if required else ""
    required += [names[-1]] * (quantifiers[names[-1]] not in OPTIONAL)
    for name, following in pairwise(names):
        if quantifiers[following] in OPTIONAL:
            quantifiers[name] = NOT_GREEDY.get(quantifiers[name], quantifiers[name])
    # If the rows of a match can be split among its variables in several ways, Flink's choice is arbitrary.
    for name, later in combinations(names[:-1], 2):
        if quantifiers[name].endswith("?") and quantifiers[later] != "{2}":
            quantifiers[later] = ""
    definitions = [
        definition(draw, name, names[:at], quantifiers[name] not in ("", "?"))
        for at, name in enumerate(names)
        if at == 1 or draw.chance(0.85)
    ]
    measures = [f"FIRST({name}.id) AS first_{name}, COUNT({name}.id) AS count_{name}" for name in names]
    extras = ["{}.s", "LAST({}.v, 1)", "FIRST({}.v, 1)", "SUM({}.d)", "AVG({}.v)", "MAX({}.n + 1)", "LAST({}.ts)", "SUM(v)", "id"]
    for at, extra in enumerate(draw.some([*extras, "MATCH_ROWTIME()", "COUNT(*)"], 0, 3)):
        measures.append(f"{extra.format(draw.pick(*names))} AS m{at}")
    # To skip to a variable without rows, or to the first row of the match, is an error.
    targets = [f"TO {draw.pick('FIRST', 'LAST')} {name}" for name in required[1:]]
    within = f" WITHIN INTERVAL '{draw.pick(3, 5, 10, 20)}' SECOND" if draw.chance(0.35) else ""
    return f"""SELECT * FROM {draw.pick("e1", "e2")} MATCH_RECOGNIZE (
  {draw.pick("", "PARTITION BY k ", "PARTITION BY k ")}ORDER BY ts
  MEASURES {", ".join(measures)}
  AFTER MATCH SKIP {draw.pick("PAST LAST ROW", "PAST LAST ROW", "TO NEXT ROW", "TO NEXT ROW", *targets)}
  PATTERN ({" ".join(name + quantifiers[name] for name in names)}){within}
  DEFINE {", ".join(definitions)}
)"""

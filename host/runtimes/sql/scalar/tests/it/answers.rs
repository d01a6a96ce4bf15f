//! Expressions with their results or errors.

use sql_scalar::{Evaluator, Expr, Settings, Type, Value, call, cast, fold, set_now, string_literal, write_text};
use sql_syntax::ast::{self, Body, ExprKind, Statement};

fn bind(expr: &ast::Expr, settings: &Settings) -> Result<Expr, String> {
    let bound = match &expr.kind {
        ExprKind::Literal(literal) => literal.clone(),
        ExprKind::Cast { value, to, .. } => cast(bind(value, settings)?, to)?,
        ExprKind::Call(used) => {
            call(&used.name, used.arguments.iter().map(|part| bind(part, settings)).collect::<Result<_, _>>()?)?
        }
        _ => return Err("not a constant".into()),
    };
    Ok(fold(bound, settings))
}

fn answer(sql: &str) -> Result<String, String> {
    let settings = Settings::with_zone("Europe/Berlin")?;
    let statements =
        sql_syntax::parse(0, &format!("SELECT {sql}"), &[]).map_err(|error| format!("refused: {}", error.message))?;
    let Statement::Query(query) = &statements[0].statement else { unreachable!() };
    let Body::Select(select) = &query.body else { unreachable!() };
    set_now(0);
    let expr = bind(&select.items[0].expr, &settings).map_err(|reason| format!("refused: {reason}"))?;
    let evaluator = Evaluator::new(&expr, &settings);
    set_now(1_743_289_200_250);
    let value = evaluator.and_then(|evaluator| evaluator.eval(&[])).map_err(|error| error.to_string())?;
    let mut out = String::new();
    write_text(&value, &expr.ty, &settings, &mut out);
    Ok(out)
}

/// Each line is `expression => result`, or the beginning of an error.
fn check(lines: &str) {
    let is_right =
        |sql, expected| answer(sql).map_or_else(|error| error.starts_with(expected), |result| result == expected);
    let cases = lines.trim().lines().map(|line| line.trim().split_once(" => ").unwrap_or((line, "?")));
    let wrong: Vec<_> = cases
        .filter(|(sql, expected)| !is_right(*sql, *expected))
        .map(|(sql, _)| format!("{sql} => {:?}", answer(sql)))
        .collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_planner_refuses_what_cannot_run() {
    check(
        r"
        LOWR('a') => refused: unknown function LOWR; did you mean LOWER?
        LPAD('a', 2) => refused: LPAD cannot be applied to (CHAR(1), INT); it takes (STRING, INTEGER, STRING)
        1 = UUID() => refused: =: cannot compare INT with CHAR(36)
        CURRENT_DATE > 'today' => refused: >: 'today' is not a valid DATE
        CAST(1 AS TIMESTAMP(3)) => refused: cannot cast INT to TIMESTAMP(3); use TO_TIMESTAMP_LTZ
        REGEXP(UUID(), 'a(?=b)') => refused: REGEXP: cannot use the regular expression 'a(?=b)': lookahead
        REGEXP(UUID(), '(a)\1') => refused: REGEXP: cannot use the regular expression '(a)\1': back references
        REGEXP(UUID(), 'a*+') => refused: REGEXP: cannot use the regular expression 'a*+': possessive
        REGEXP(UUID(), '[a') => refused: REGEXP: cannot use the regular expression '[a': unclosed character class
        DATE_FORMAT(NOW(), 'ddTHH') => refused: DATE_FORMAT: the field T of the date pattern 'ddTHH'
        TO_DATE(UUID(), 'YYYY') => refused: TO_DATE: the date pattern letter Y
        JSON_VALUE(UUID(), '$.a[?(@.b)]') => refused: JSON_VALUE: cannot use the JSON path
        CONVERT_TZ(UUID(), 'UTC', 'Asia/Tokio') => refused: CONVERT_TZ: unknown time zone 'Asia/Tokio'; use a name like 'Asia/Tokyo'
        YEAR(LOCALTIME) => refused: YEAR: TIME(0) has no YEAR
        TIMESTAMP '2023-02-29 00:00:00' => refused: '2023-02-29 00:00:00' is not a valid TIMESTAMP literal
        INTERVAL '1:60' HOUR TO MINUTE => refused: '1:60' HOUR TO MINUTE is not a valid interval
    ",
    );
}

#[test]
fn failures_name_the_function_and_the_value() {
    check(
        r"
        7 / 0 => 7 / 0 failed: division by zero
        MOD(1.50, 0) => MOD(1.50, 0) failed: division by zero
        CAST('a' || CHR(27) AS INT) => CAST('a\u{1b}' AS INT) failed
        ELEMENT(ARRAY[1, 2]) => ELEMENT([1, 2]) failed: the array has more than one element
        JSON_VALUE('{}', '$.a' ERROR ON ERROR) => JSON_VALUE('{}', '$.a'
    ",
    );
}

#[test]
fn results_and_patterns_are_bounded() {
    let excessive = [
        ("REPEAT('ab', 9000000)", "16 MiB"),
        ("LPAD('a', 2000000000, 'b')", "16 MiB"),
        ("REPLACE(REPEAT('a', 5000), 'a', REPEAT('b', 5000))", "16 MiB"),
        ("REGEXP_REPLACE(REPEAT('a', 500), 'a', REPEAT('b', 50000))", "16 MiB"),
        ("CAST('a' AS CHAR(2000000000))", "16 MiB"),
        ("REPEAT('[', 100000) IS JSON", "256 levels"),
        ("REGEXP('a', '(a{1000}){1000}')", "too large"),
        ("REGEXP('a', REPEAT('a', 70000))", "64 KiB"),
    ];
    for (sql, limit) in excessive {
        let error = answer(sql).unwrap_err();
        assert!(error.contains(limit) && error.len() < 400, "{sql}: {error}");
    }
}

#[test]
fn damaged_text_and_mistyped_patterns_give_flinks_value_or_an_error() {
    check(
        r#"
        TO_TIMESTAMP('2024-11-20 15:07:05', 'yyyy-mm-dd HH:mm:ss') => 2024-11-20 15:07:05.000
        TO_TIMESTAMP('2024-11-20 15:07:05', 'yyyy-MM-dd HH:MM:ss') => 2024-11-20 15:07:05.000
        TO_TIMESTAMP('2024-11-20 15:07:05.023', 'yyyy-MM-dd HH:mm:ss.ms') => 2024-11-20 15:07:05.023
        TO_TIMESTAMP('20/11/2024 15:07', 'dd/mm/yyyy HH:mm') => NULL
        TO_TIMESTAMP('2024-11-20 03:07:05 PM', 'yyyy-MM-dd HH:mm:ss a') => NULL
        TO_TIMESTAMP('2024-11-20 15:07:055') => NULL
        JSON_VALUE('{"text":"so long \ud83d","id":7}', '$.id') => 7
        '{"text":"so long \ud83d"}' IS JSON => TRUE
        MD5(FROM_BASE64('/+8=')) => FROM_BASE64('/+8=') failed: the bytes are not UTF-8
        TO_BASE64(FROM_BASE64_BYTES('/+8=')) => /+8=
        CAST(CAST('10:20:30.5' AS TIME(3)) AS STRING) => 10:20:30.5
        JSON_VALUE('{}', '$.paid' DEFAULT FALSE ON ERROR) => false
        CAST(0.1 AS FLOAT) IN (0.1, 0.2) => TRUE
        ARRAY[IS_DIGIT('123'), IS_DIGIT('1.5'), IS_DECIMAL('1.5'), IS_ALPHA('abc'), IS_ALPHA('')] => [TRUE, FALSE, TRUE, TRUE, FALSE]
    "#,
    );
}

#[test]
fn conditionals_are_lazy() {
    check(
        "
        CASE WHEN RAND() < 2 THEN 1 WHEN 1 / 0 = 1 THEN 2 ELSE 1 / 0 END => 1
        IF(RAND() > 2, 1 / 0, 2) => 2
        COALESCE(NULL, RAND_INTEGER(1), 1 / 0) => 0
        RAND() > 2 AND 1 / 0 = 1 => FALSE
        RAND() < 2 OR 1 / 0 = 1 => TRUE
    ",
    );
}

#[test]
fn the_clock_and_random_numbers_are_read_for_each_row() {
    check(
        r"
        CURRENT_TIMESTAMP => 2025-03-30 00:00:00.250
        CURRENT_DATE + INTERVAL '1' DAY => 2025-03-31
        UNIX_TIMESTAMP() => 1743289200
        UUID() = UUID() => FALSE
        REGEXP(UUID(), '^\w{8}-\w{4}-4\w{3}-[89ab]\w{3}-\w{12}$') => TRUE
    ",
    );
}

#[test]
fn a_formatted_time_is_reused_only_while_it_is_right() {
    for pattern in ["dd", "a", "HH", "mm", "ss", "SSS", "dd XXX"] {
        let expr = call("DATE_FORMAT", vec![Expr::column(0, Type::TimestampLtz(3)), string_literal(pattern)]).unwrap();
        let fresh = || Evaluator::new(&expr, &Settings::with_zone("Europe/Berlin").unwrap()).unwrap();
        let used = fresh();
        for step in [0, -1, 0, 1, 999, 1000, 59_999, 60_000, 3_600_000, 7_200_000, 43_200_000, 0] {
            let row = [Value::Timestamp(1_743_289_200_000 + step, 0)];
            assert_eq!(used.eval(&row).unwrap(), fresh().eval(&row).unwrap(), "{pattern} at {step}");
        }
    }
}

#[test]
fn the_shortcut_to_a_literal_finds_what_a_free_search_finds() {
    for pattern in ["(&|^)a([^&]*)", "(.?)a(&|é)", r"(\b)aa(.)", "(a{0,2})a&", "é(a+)"] {
        let plain = regex_automata::meta::Regex::new(pattern).unwrap();
        let arguments = vec![Expr::column(0, Type::STRING), string_literal(pattern), string_literal("#")];
        let evaluator = Evaluator::new(&call("REGEXP_REPLACE", arguments).unwrap(), &Settings::default()).unwrap();
        for number in 0..3usize.pow(6) {
            let text: String = (0..6).map(|at| ['a', '&', 'é'][number / 3usize.pow(at) % 3]).collect();
            let expected = plain.split(&text).map(|part| &text[part.range()]).collect::<Vec<_>>().join("#");
            assert_eq!(evaluator.eval(&[Value::Str(text.into())]).unwrap(), Value::Str(expected.into()), "{pattern}");
        }
    }
}

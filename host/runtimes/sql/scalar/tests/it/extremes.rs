//! No function panics on extreme values or on broken patterns, and every result has the form of its type. A chunk gives the
//! same results as its single rows.

use sql_scalar::{
    Chunk, Column, Evaluator, Expr, Settings, Type, Value, call, cast, function_names, is_volatile, string_literal,
};

/// An argument, and the values that it takes if it is a column.
type Sample = (Expr, Vec<Value>);

fn samples() -> Vec<Sample> {
    let text = |text: &str| Value::Str(text.into());
    let widest = 10i128.pow(38) - 1;
    let longs = [i64::MIN, -1, 0, 2, i64::MAX].map(Value::Int);
    let ints = [i32::MIN.into(), i32::MAX.into()].map(Value::Int);
    let lists = [Value::List([].into()), Value::List([text("a"), Value::Null].into())];
    let columns: [(Type, Vec<Value>); 11] = [
        (Type::BigInt, longs.to_vec()),
        (Type::Double, [f64::NAN, f64::MAX, -5e-324].map(Value::Float).into()),
        (Type::Decimal(38, 0), [widest, 0].map(Value::decimal).into()),
        (Type::Decimal(38, 38), [-widest, 1].map(Value::decimal).into()),
        (Type::STRING, vec![text(""), text("é🍵 y"), Value::Null]),
        (Type::Date, ints.to_vec()),
        (Type::TimestampLtz(9), [i64::MIN, i64::MAX].map(|ms| Value::Timestamp(ms, 999_999)).into()),
        (Type::DayTimeInterval, longs.into()),
        (Type::YearMonthInterval, ints.into()),
        (Type::Array(Type::STRING.into()), lists.into()),
        (Type::Null, vec![Value::Null]),
    ];
    let units = ["YEAR", "HOUR"].map(|unit| (string_literal(unit), vec![Value::Null]));
    columns.into_iter().map(|(ty, values)| (Expr::column(0, ty), values)).chain(units).collect()
}

fn combinations<T: Clone>(choices: &[&[T]]) -> Vec<Vec<T>> {
    choices.iter().fold(vec![Vec::new()], |starts, next| {
        starts.iter().flat_map(|start| next.chunks(1).map(move |last| [start, last].concat())).collect()
    })
}

fn has_form(value: &Value, ty: &Type) -> bool {
    match (value, ty) {
        (Value::Null, _) | (Value::Bool(_), Type::Boolean) | (Value::Float(_), Type::Double) => true,
        (_, Type::Decimal(digits, _)) => {
            value.unscaled().is_some_and(|number| number.abs() < 10i128.pow((*digits).into()))
        }
        (Value::Int(number), Type::Int | Type::YearMonthInterval) => i32::try_from(*number).is_ok(),
        (Value::Int(_), _) => matches!(ty, Type::BigInt | Type::Date | Type::Time(_) | Type::DayTimeInterval),
        (Value::Timestamp(_, nanos), _) => ty.is_timestamp() && *nanos < 1_000_000,
        (Value::Str(_), _) => ty.is_string(),
        (Value::List(items), Type::Array(element)) => items.iter().all(|item| has_form(item, element)),
        _ => matches!(
            (value, ty),
            (Value::Bytes(_), Type::Binary(_) | Type::Varbinary(_)) | (Value::List(_), Type::Map(..) | Type::Row(_))
        ),
    }
}

/// Returns how many results were checked.
fn check(expr: &Expr, arguments: &[&Sample], settings: &Settings) -> usize {
    let Ok(evaluator) = Evaluator::new(expr, settings) else { return 0 };
    let rows = combinations(&arguments.iter().map(|(_, values)| values.as_slice()).collect::<Vec<_>>());
    let results = rows.iter().enumerate().filter_map(|(at, row)| Some((at, evaluator.eval(row).ok()?)));
    let (valid, results): (Vec<_>, Vec<_>) = results.unzip();
    assert!(results.iter().all(|value| has_form(value, &expr.ty)), "{results:?} from {expr:?}");
    if expr.as_call().is_some_and(|(name, _)| is_volatile(name)) {
        return results.len();
    }
    let evaluate = |rows: &[Vec<Value>], selected: &[usize]| {
        let column = |at: usize| Column::of(&rows.iter().map(|row| row[at].clone()).collect::<Vec<_>>());
        let columns: Vec<_> = (0..arguments.len()).map(column).collect();
        let results = evaluator.eval_chunk(Chunk::new(&columns, selected)).ok()?;
        Some(selected.iter().map(|row| results.value(*row)).collect::<Vec<_>>())
    };
    // The rows that fail are in the chunk too, but are not selected.
    assert_eq!(evaluate(&rows, &valid).as_ref(), Some(&results), "{expr:?}");
    // One unusual value keeps a whole chunk from a kernel, so each row also goes alone.
    for row in rows.iter().filter(|_| arguments.len() <= 2) {
        let expected = evaluator.eval(row).ok().map(|value| vec![value]);
        assert_eq!(evaluate(std::slice::from_ref(row), &[0]), expected, "{expr:?} of {row:?}");
    }
    results.len()
}

#[test]
fn functions_and_casts_survive_extreme_values() {
    let settings = Settings::with_zone("America/New_York").unwrap();
    let samples = samples();
    let all: Vec<_> = samples.iter().collect();
    let few = [0, 4, 6, 9, 11].map(|at| &samples[at]);
    let lists = [&[][..], &[&all[..]], &[&all[..]; 2], &[&few[..]; 3]].map(combinations).concat();
    let mut checked = 0;
    for arguments in &lists {
        let place = |(at, (expr, _)): (usize, &&Sample)| {
            expr.as_column().map_or(expr.clone(), |_| Expr::column(at, expr.ty.clone()))
        };
        let placed: Vec<_> = arguments.iter().enumerate().map(place).collect();
        let casts = placed.get(1).map(|to| cast(placed[0].clone(), &to.ty));
        let exprs = function_names().map(|name| call(name, placed.clone())).chain(casts).flatten();
        checked += exprs.map(|expr| check(&expr, arguments, &settings)).sum::<usize>();
    }
    assert!(checked > 10_000, "{checked}");
}

#[test]
fn patterns_and_documents_survive_the_loss_of_any_part() {
    let uses = [
        ("REGEXP_EXTRACT_ALL", "é1 a\r\n", r"(?iu:[^é\d-]|\x{61})*(\Qé\E{1,2}|$)\07?\p{L}?\s?"),
        ("LIKE", "é🍵ab", "%é_%_b%"),
        ("SIMILAR TO", "é🍵ab", "(é|[_a])%{2}"),
        ("TO_TIMESTAMP_LTZ", "999999999é999999999 1 Jan+01:00", "yéM[ d[ MMM]]XXX''"),
        ("UNIX_TIMESTAMP", "999999999é999999999 999999999 Jané", "yéM S MMM'é'"),
        ("PRINTF", "é%1$-5.1sé%%%n%,09d", "é🍵"),
        ("JSON_EXISTS", r#"{"é":[-1.5e9,"\u00e9é\\",null]}"#, "lax $..['é'][-9:2].*[0,1]"),
        ("PARSE_URL", "http://é@[é]:1/é?é#é", "HOST"),
    ];
    let damaged = |text: &'static str| {
        let cuts =
            move |from: usize| text[from..].char_indices().take(3).map(move |(at, _)| from + at).chain([text.len()]);
        text.char_indices().flat_map(move |(from, _)| cuts(from).map(move |to| [&text[..from], &text[to..]].concat()))
    };
    for (name, first, second) in uses {
        let mut arguments = vec![Expr::column(0, Type::STRING), Expr::column(1, Type::STRING)];
        arguments.extend((name == "JSON_EXISTS").then(|| string_literal("FALSE")));
        let evaluator = Evaluator::new(&call(name, arguments).unwrap(), &Settings::default()).unwrap();
        let runs = |a: &str, b: &str| evaluator.eval(&[Value::Str(a.into()), Value::Str(b.into())]).is_ok();
        assert!(damaged(first).filter(|first| runs(first, second)).count() > 0, "{name}");
        assert!(damaged(second).filter(|second| runs(first, second)).count() > 0, "{name}");
    }
}

/// Kernels read eight bytes at a time, also beyond a string's end.
#[test]
fn kernels_of_text_equal_their_functions_at_every_length() {
    let text = Expr::column(0, Type::STRING);
    let split = |index| {
        call("SPLIT_INDEX", vec![text.clone(), string_literal("/"), Expr::literal(Value::Int(index), Type::Int)])
    };
    let cases = ["LOWER", "UPPER"].map(|name| call(name, vec![text.clone()]));
    for alphabet in ["@AZ[`az{/./0", "/", "Aé/"] {
        let letters: Vec<char> = alphabet.chars().collect();
        let string = |n: usize| {
            (0..n % 34).map(|at| letters[(n * 7919 + at * at * 31) % 1009 % letters.len()]).collect::<String>()
        };
        let values = (0..200).map(|n| Value::Str(string(n).into())).chain([Value::Null]).collect();
        let sample = (text.clone(), values);
        for expr in (0..4).map(split).chain(cases.clone()) {
            assert_eq!(check(&expr.unwrap(), &[&sample], &Settings::default()), 201);
        }
    }
}

/// The kernels divide all but the largest integers as doubles.
#[test]
fn kernels_of_division_are_exact_at_every_magnitude() {
    for (ty, range) in [(Type::Int, i64::from(i32::MIN)..=i64::from(i32::MAX)), (Type::BigInt, i64::MIN..=i64::MAX)] {
        let powers = [0, 2, 10, 25, 31, 49, 50, 51, 52, 53, 62].map(|bits| 1i64 << bits);
        let near = powers.into_iter().flat_map(|power| [power - 1, power, power + 1, power / 3]);
        let numbers = near.flat_map(|number| [number, -number]).filter(|number| range.contains(number));
        let sample: Sample = (Expr::column(0, ty.clone()), numbers.map(Value::Int).chain([Value::Null]).collect());

        for name in ["/", "MOD"] {
            let expr = call(name, vec![Expr::column(0, ty.clone()), Expr::column(1, ty.clone())]).unwrap();
            assert!(check(&expr, &[&sample, &sample], &Settings::default()) > 1000);
        }
    }
}

//! Reads results, and sends them on as arguments. `tests/oracles/sql/user_functions.py` does so with the real SDKs.
#![allow(clippy::unwrap_used, reason = "tests")]

use sql_scalar::{Field, Type};

use super::{check_function_type, function};

fn row(names: &[&str]) -> Type {
    Type::Row(names.iter().map(|name| Field { name: (*name).to_owned(), ty: Type::Int }).collect())
}

fn map(key: Type) -> Type {
    Type::Map(key.into(), Type::BYTES.into())
}

/// Takes an array for a table.
fn passed_on(result: &str, ty: &Type) -> millrace::Result<String> {
    let codec = function("mine", "f", std::slice::from_ref(ty), ty, matches!(ty, Type::Array(_))).codec;
    let mut values = Vec::new();
    let response = format!(r#"["AQ==", [{result}, null]]"#);
    let context = codec.response(response.as_bytes(), &mut values)?;
    let mut request = Vec::new();
    codec.request(&context, &[&values[..1]], &mut request)?;
    Ok(String::from_utf8(request)?)
}

#[test]
fn results_that_fit_are_kept_exactly() {
    let table = r#"["ARRAY",["ROW",[["a","INT"]]]]"#;
    for (ty, result, argument, described) in [
        (Type::BigInt, "9007199254740993", "9007199254740993", r#""BIGINT""#),
        (Type::Int, "1e+06", "1000000", r#""INT""#),
        (Type::Double, "-0", "-0.0", r#""DOUBLE""#),
        (Type::Decimal(38, 2), r#""1E+20""#, r#""100000000000000000000.00""#, r#""DECIMAL""#),
        (Type::Varchar(1), r#""\ud83d\ude00""#, r#""😀""#, r#""STRING""#),
        (Type::Date, r#""2026-01-31T00:00:00Z""#, r#""2026-01-31""#, r#""DATE""#),
        (Type::TimestampLtz(1), r#""2026-01-31T08:00:00.500+01:00""#, r#""2026-01-31T07:00:00.5Z""#, r#""TIMESTAMP""#),
        (map(Type::Int), r#"{"10":[0,255],"9":null}"#, r#"{"9":null,"10":[0,255]}"#, r#"["MAP","INT","BYTES"]"#),
        (Type::Array(row(&["a"]).into()), r#"[[1],{"A":2},3]"#, r#"[{"a":1},{"a":2},{"a":3}]"#, table),
        (Type::Array(row(&["a"]).into()), "null", "[]", table),
    ] {
        assert_eq!(passed_on(result, &ty).unwrap(), format!(r#"["AQ==",[[{argument}]],[{described}]]"#));
    }
}

#[test]
fn any_other_result_fails_with_the_name_of_the_function() {
    for (ty, results) in [
        (Type::Int, &["2147483648", "1.5", r#""1""#, "true", "[1]", "1]]"][..]),
        (Type::BigInt, &["9.007199254740992e+15", "9223372036854775808"]),
        (Type::Float, &["1e39", r#""1""#]),
        (Type::Boolean, &["1", r#""true""#]),
        (Type::Decimal(3, 1), &["100", r#""0.11""#, r#""NaN""#]),
        (Type::Varchar(2), &["1", "{}", r#""abc""#]),
        (Type::Varbinary(1), &["[256]", "[1,2]", r#""AQ==""#, "1234"]),
        (Type::Date, &["20260131", r#""2026-01-31T08:00:00Z""#]),
        (Type::Timestamp(0), &[r#""2026-01-31T08:00:00.1""#, r#""2026-01-31T08:00:00-01:00""#]),
        (map(Type::Int), &[r#"{"a":null}"#, r#"{"1":null,"1.0":null}"#]),
        (row(&["a", "b"]), &["[1]", "[1,2,3]", r#"{"a":1}"#, r#"{"a":1,"b":2,"c":3}"#]),
        (Type::Array(row(&["a", "b"]).into()), &["[null]", "[1,2]", r#""ab""#]),
    ] {
        for result in results {
            let passed = passed_on(result, &ty);
            assert!(passed.is_err_and(|error| error.to_string().contains("'mine.f'")), "{result} as {ty}");
        }
    }
}

#[test]
fn nested_keys_are_refused() {
    assert!(check_function_type(&Type::Array(map(row(&["a"])).into())).is_err());
    assert!(check_function_type(&map(Type::Date)).is_ok());
}

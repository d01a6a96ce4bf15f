//! Pins the text of every type and variant. Savepoints depend on it, so never change an expected value.

use std::collections::BTreeSet;

use sql_operators::SortKey;
use sql_operators::aggregates::{Assigner, Call, Function, VarianceLimits};
use sql_operators::joins::JoinKind;
use sql_operators::ordering::{Frame, Pattern, Reference, Skip, Term};
use sql_operators::time::{Time, Windows};
use sql_scalar::{Expr, Field, Type, Value};
use sql_tables::Column;

use super::{Encode, digest, encoded};
use crate::plan::{AggregateCall, Order, Rank, Window};

/// The text of [`column`].
const COLUMN: &str = "Expr { kind: Column(1), ty: Int }";

fn column() -> Expr {
    Expr::column(1, Type::Int)
}

#[track_caller]
fn check(value: &dyn Encode, expected: &str) {
    assert_eq!(encoded(value), expected);
}

#[test]
fn integers_and_containers_keep_their_text() {
    check(&(), "()");
    check(&(true, false, -1, u128::MAX), "(true, false, -1, 340282366920938463463374607431768211455)");
    check(&[Some(1), None], "[Some(1), None]");
    check(&vec![vec![], vec![1, 2]], "[[], [1, 2]]");
    check(&[BTreeSet::new(), BTreeSet::from([2, 1])], "[{}, {1, 2}]");
}

#[test]
fn every_character_keeps_its_text() {
    check(&"\0\t\n\r\"\\'", r#""\0\t\n\r\"\\'""#);
    check(&"é中\u{7f}\u{a0}\u{301}\u{10ffff}", r#""é中\u{7f}\u{a0}\u{301}\u{10ffff}""#);

    let all_characters: String = ('\0'..=char::MAX).collect();
    assert_eq!(digest(&all_characters), 0x9d3_ff1c_8a94_194d_8739_0a8f_6770_a4aa);
}

#[test]
fn floats_keep_their_text() {
    check(&[0.0, -0.0, 1.0, -2.5, 0.1 + 0.2], "[0.0, -0.0, 1.0, -2.5, 0.30000000000000004]");
    check(&[1e-4, 9.9e-5, 9_999_999_999_999_998.0, 1e16], "[0.0001, 9.9e-5, 9999999999999998.0, 1e16]");
    check(&[f64::MAX, 5e-324], "[1.7976931348623157e308, 5e-324]");
    check(&[f64::NAN, -f64::NAN, f64::INFINITY, f64::NEG_INFINITY], "[NaN, NaN, inf, -inf]");

    // The digits come from the standard library. This sample of all magnitudes detects a change in its rounding.
    let bit_patterns = (0..200_000_u64).map(|index| index.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let sample: Vec<f64> = bit_patterns.map(f64::from_bits).collect();
    assert_eq!(digest(&sample), 0x14eb_8fd3_9e89_5c82_425c_e718_a1cc_c3ed);
}

/// Some digests contain a type's encoding, and others its name in SQL.
#[test]
fn types_keep_both_their_spellings() {
    let field = |name: &str| Field { name: name.to_owned(), ty: Type::Int };
    let types = [
        (Type::Null, "Null", "NULL"),
        (Type::Boolean, "Boolean", "BOOLEAN"),
        (Type::TinyInt, "TinyInt", "TINYINT"),
        (Type::SmallInt, "SmallInt", "SMALLINT"),
        (Type::Int, "Int", "INT"),
        (Type::BigInt, "BigInt", "BIGINT"),
        (Type::Float, "Float", "FLOAT"),
        (Type::Double, "Double", "DOUBLE"),
        (Type::Decimal(10, 2), "Decimal(10, 2)", "DECIMAL(10, 2)"),
        (Type::Char(1), "Char(1)", "CHAR(1)"),
        (Type::Varchar(2), "Varchar(2)", "VARCHAR(2)"),
        (Type::Binary(3), "Binary(3)", "BINARY(3)"),
        (Type::Varbinary(4), "Varbinary(4)", "VARBINARY(4)"),
        (Type::Date, "Date", "DATE"),
        (Type::Time(0), "Time(0)", "TIME(0)"),
        (Type::Timestamp(3), "Timestamp(3)", "TIMESTAMP(3)"),
        (Type::TimestampLtz(9), "TimestampLtz(9)", "TIMESTAMP_LTZ(9)"),
        (Type::YearMonthInterval, "YearMonthInterval", "INTERVAL MONTH"),
        (Type::DayTimeInterval, "DayTimeInterval", "INTERVAL SECOND(3)"),
        (Type::STRING, "Varchar(2147483647)", "STRING"),
        (Type::BYTES, "Varbinary(2147483647)", "BYTES"),
        (Type::Array(Type::Int.into()), "Array(Int)", "ARRAY<INT>"),
        (Type::Multiset(Type::Int.into()), "Multiset(Int)", "MULTISET<INT>"),
        (Type::Map(Type::Int.into(), Type::Date.into()), "Map(Int, Date)", "MAP<INT, DATE>"),
        (
            Type::Row([field("a"), field("b`")].into()),
            r#"Row([Field { name: "a", ty: Int }, Field { name: "b`", ty: Int }])"#,
            "ROW<`a` INT, `b``` INT>",
        ),
    ];

    for (ty, encoding, sql_name) in types {
        check(&ty, encoding);
        assert_eq!(ty.to_string(), sql_name);
    }
}

#[test]
fn values_keep_their_text() {
    check(&Value::Null, "Null");
    check(&Value::Bool(true), "Bool(true)");
    check(&Value::Int(-1), "Int(-1)");
    check(&Value::Float(1.0), "Float(1.0)");
    check(&Value::Timestamp(1, 2), "Timestamp(1, 2)");
    check(&Value::Wide((1_i128 << 64).into()), "Wide(18446744073709551616)");
    check(&Value::Str("a\n".into()), r#"Str("a\n")"#);
    check(&Value::Bytes([0, 255].into()), "Bytes([0, 255])");
    check(&Value::List([Value::Null, Value::Int(1)].into()), "List([Null, Int(1)])");
}

#[test]
fn expressions_and_table_columns_keep_their_text() {
    check(&column(), COLUMN);
    check(&Expr::literal(Value::Null, Type::Date), "Expr { kind: Literal(Null), ty: Date }");
    check(
        &Expr::call("ABS", vec![column()], Type::Int),
        &format!(r#"Expr {{ kind: Call("ABS", [{COLUMN}]), ty: Int }}"#),
    );
    check(
        &Column { name: "a".to_owned(), ty: Type::Int, metadata: Some("offset".to_owned()) },
        r#"Column { name: "a", ty: Int, metadata: Some("offset") }"#,
    );
}

#[test]
fn aggregates_keep_their_text() {
    check(&Function::Count, "Count");
    check(&Function::Sum, "Sum");
    check(&Function::Mean, "Mean");
    check(&Function::Min, "Min");
    check(&Function::Max, "Max");
    check(&Function::First, "First");
    check(&Function::Last, "Last");
    check(&Function::Deviation(VarianceLimits::default()), "Deviation");
    check(&Function::Multiset, "Multiset");
    check(&Function::Array, "Array");
    check(&Function::Nth(1), "Nth(1)");
    check(&Function::Lag(2), "Lag(2)");
    check(&Function::Rank, "Rank");
    check(&Function::DenseRank, "DenseRank");
    check(&Function::Lead(3), "Lead(3)");
    check(&Function::PartitionSize, "PartitionSize");
    check(&Function::Distribution, "Array");

    check(
        &Call { function: Function::Sum, argument: Some(1), filter: None, is_distinct: true, ty: Type::Int },
        "Call { function: Sum, argument: Some(1), filter: None, is_distinct: true, ty: Int }",
    );
    let filter = Expr::column(2, Type::Boolean);
    check(
        &AggregateCall { function: Function::Sum, argument: column(), filter, is_distinct: true, ty: Type::Int },
        "AggregateCall { function: Sum, argument: Expr { kind: Column(1), ty: Int }, \
         filter: Expr { kind: Column(2), ty: Boolean }, is_distinct: true, ty: Int }",
    );
}

#[test]
fn times_and_windows_keep_their_text() {
    check(&Time::Event(1), "Event(1)");
    check(&Time::Processing, "Processing");
    check(&Time::WindowEnd(2), "WindowEnd(2)");
    check(&Assigner::Session(5), "Session(5)");
    check(
        &Assigner::Aligned(Windows { size: 4, step: 2, offset: -1, is_cumulative: false }),
        "Aligned(Windows { size: 4, step: 2, offset: -1, is_cumulative: false })",
    );
    check(&Window { assigner: Assigner::Attached, is_zoned: true }, "Window { assigner: Attached, is_zoned: true }");
}

#[test]
fn join_kinds_keep_their_text() {
    check(&JoinKind::Inner, "Inner");
    check(&JoinKind::Left, "Left");
    check(&JoinKind::Right, "Right");
    check(&JoinKind::Full, "Full");
    check(&JoinKind::Semi, "Semi");
    check(&JoinKind::Anti, "Anti");
    check(&JoinKind::Mark, "Mark");
}

#[test]
fn orders_and_frames_keep_their_text() {
    check(
        &SortKey { column: 1, is_descending: true, nulls_first: false },
        "SortKey { column: 1, is_descending: true, nulls_first: false }",
    );
    check(
        &Order { expr: column(), is_descending: true, nulls_first: false },
        &format!("Order {{ expr: {COLUMN}, is_descending: true, nulls_first: false }}"),
    );
    check(
        &Rank { partition: vec![column()], order: Vec::new(), first: 1, last: Some(3) },
        &format!("Rank {{ partition: [{COLUMN}], order: [], first: 1, last: Some(3) }}"),
    );
    check(&Frame { is_rows: true, preceding: Some(2) }, "Frame { is_rows: true, preceding: Some(2) }");
}

#[test]
fn patterns_keep_their_text() {
    check(&Skip::PastLastRow, "PastLastRow");
    check(&Skip::ToNextRow, "ToNextRow");
    check(&Skip::ToFirst(1), "ToFirst(1)");
    check(&Skip::ToLast(2), "ToLast(2)");

    let term = Term { min: 1, max: 2, is_greedy: true, condition: column() };
    let reference = Reference { term: Some(0), function: Function::Last, argument: column(), ty: Type::Int };
    check(
        &Pattern { terms: vec![term], references: vec![reference], skip: Skip::ToNextRow, within_ms: Some(5) },
        &format!(
            "Pattern {{ terms: [Term {{ min: 1, max: 2, is_greedy: true, condition: {COLUMN} }}], \
             references: [Reference {{ term: Some(0), function: Last, argument: {COLUMN}, ty: Int }}], \
             skip: ToNextRow, within_ms: Some(5) }}"
        ),
    );
}

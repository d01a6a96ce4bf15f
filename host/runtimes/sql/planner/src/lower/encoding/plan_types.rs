//! How types, expressions and the parameters of operators are spelled in uids.
//!
//! Every string in this file is part of the savepoint format:
//! - When you rename a type, field or variant, keep its string.
//! - Give a new variant a new string, and add it to `tests.rs`.
//! - Write a new field only if its value differs from what older releases did, so that existing uids stay the same.
//!
//! All patterns are exhaustive, so the compiler points here when a type gains a field or a variant.

use sql_operators::SortKey;
use sql_operators::aggregates::{Assigner, Call, Function};
use sql_operators::joins::JoinKind;
use sql_operators::ordering::{Frame, Pattern, Reference, Skip, Term};
use sql_operators::time::{Time, Windows};
use sql_scalar::{Expr, ExprKind, Field, Type, Value};
use sql_tables::Column;

use super::{Encode, Encoder};
use crate::plan::{AggregateCall, Order, Rank, Window};

impl Encode for Type {
    fn encode(&self, out: &mut Encoder) {
        match self {
            Self::Null => out.word("Null"),
            Self::Boolean => out.word("Boolean"),
            Self::TinyInt => out.word("TinyInt"),
            Self::SmallInt => out.word("SmallInt"),
            Self::Int => out.word("Int"),
            Self::BigInt => out.word("BigInt"),
            Self::Float => out.word("Float"),
            Self::Double => out.word("Double"),
            Self::Decimal(precision, scale) => out.tuple("Decimal", &[precision, scale]),
            Self::Char(length) => out.tuple("Char", &[length]),
            Self::Varchar(length) => out.tuple("Varchar", &[length]),
            Self::Binary(length) => out.tuple("Binary", &[length]),
            Self::Varbinary(length) => out.tuple("Varbinary", &[length]),
            Self::Date => out.word("Date"),
            Self::Time(precision) => out.tuple("Time", &[precision]),
            Self::Timestamp(precision) => out.tuple("Timestamp", &[precision]),
            Self::TimestampLtz(precision) => out.tuple("TimestampLtz", &[precision]),
            Self::YearMonthInterval => out.word("YearMonthInterval"),
            Self::DayTimeInterval => out.word("DayTimeInterval"),
            Self::Array(element) => out.tuple("Array", &[element]),
            Self::Multiset(element) => out.tuple("Multiset", &[element]),
            Self::Map(key, value) => out.tuple("Map", &[key, value]),
            Self::Row(fields) => out.tuple("Row", &[fields]),
        }
    }
}

impl Encode for Field {
    fn encode(&self, out: &mut Encoder) {
        let Self { name, ty } = self;
        out.record("Field", &[("name", name), ("ty", ty)]);
    }
}

impl Encode for Column {
    fn encode(&self, out: &mut Encoder) {
        let Self { name, ty, metadata } = self;
        out.record("Column", &[("name", name), ("ty", ty), ("metadata", metadata)]);
    }
}

impl Encode for Value {
    fn encode(&self, out: &mut Encoder) {
        match self {
            Self::Null => out.word("Null"),
            Self::Bool(value) => out.tuple("Bool", &[value]),
            Self::Int(number) => out.tuple("Int", &[number]),
            Self::Float(number) => out.tuple("Float", &[number]),
            Self::Timestamp(millis, nanos) => out.tuple("Timestamp", &[millis, nanos]),
            Self::Wide(unscaled) => out.tuple("Wide", &[unscaled]),
            Self::Str(text) => out.tuple("Str", &[&text.as_str()]),
            Self::Bytes(bytes) => out.tuple("Bytes", &[bytes]),
            Self::List(values) => out.tuple("List", &[values]),
        }
    }
}

impl Encode for Expr {
    fn encode(&self, out: &mut Encoder) {
        let Self { kind, ty } = self;
        out.record("Expr", &[("kind", kind), ("ty", ty)]);
    }
}

impl Encode for ExprKind {
    fn encode(&self, out: &mut Encoder) {
        match self {
            Self::Column(position) => out.tuple("Column", &[position]),
            Self::Literal(value) => out.tuple("Literal", &[value]),
            Self::Call(name, arguments) => out.tuple("Call", &[name, arguments]),
        }
    }
}

impl Encode for Function {
    fn encode(&self, out: &mut Encoder) {
        match self {
            Self::Count => out.word("Count"),
            Self::Sum => out.word("Sum"),
            Self::Mean => out.word("Mean"),
            Self::Min => out.word("Min"),
            Self::Max => out.word("Max"),
            Self::First => out.word("First"),
            Self::Last => out.word("Last"),
            Self::Deviation(_) => out.word("Deviation"),
            Self::Multiset => out.word("Multiset"),
            // Release 0.4 computed percentiles from an array, and a distribution restores that state.
            Self::Array | Self::Distribution => out.word("Array"),
            Self::Nth(offset) => out.tuple("Nth", &[offset]),
            Self::Lag(offset) => out.tuple("Lag", &[offset]),
            Self::Rank => out.word("Rank"),
            Self::DenseRank => out.word("DenseRank"),
            Self::Lead(offset) => out.tuple("Lead", &[offset]),
            Self::PartitionSize => out.word("PartitionSize"),
        }
    }
}

impl Encode for Call {
    fn encode(&self, out: &mut Encoder) {
        let Self { function, argument, filter, is_distinct, ty } = self;
        out.record(
            "Call",
            &[
                ("function", function),
                ("argument", argument),
                ("filter", filter),
                ("is_distinct", is_distinct),
                ("ty", ty),
            ],
        );
    }
}

impl Encode for AggregateCall {
    fn encode(&self, out: &mut Encoder) {
        let Self { function, argument, filter, is_distinct, ty } = self;
        out.record(
            "AggregateCall",
            &[
                ("function", function),
                ("argument", argument),
                ("filter", filter),
                ("is_distinct", is_distinct),
                ("ty", ty),
            ],
        );
    }
}

impl Encode for Time {
    fn encode(&self, out: &mut Encoder) {
        match self {
            Self::Event(column) => out.tuple("Event", &[column]),
            Self::Processing => out.word("Processing"),
            Self::WindowEnd(column) => out.tuple("WindowEnd", &[column]),
        }
    }
}

impl Encode for Window {
    fn encode(&self, out: &mut Encoder) {
        let Self { assigner, is_zoned } = self;
        out.record("Window", &[("assigner", assigner), ("is_zoned", is_zoned)]);
    }
}

impl Encode for Assigner {
    fn encode(&self, out: &mut Encoder) {
        match self {
            Self::Aligned(windows) => out.tuple("Aligned", &[windows]),
            Self::Session(gap_ms) => out.tuple("Session", &[gap_ms]),
            Self::Attached => out.word("Attached"),
        }
    }
}

impl Encode for Windows {
    fn encode(&self, out: &mut Encoder) {
        let Self { size, step, offset, is_cumulative } = self;
        out.record("Windows", &[("size", size), ("step", step), ("offset", offset), ("is_cumulative", is_cumulative)]);
    }
}

impl Encode for JoinKind {
    fn encode(&self, out: &mut Encoder) {
        match self {
            Self::Inner => out.word("Inner"),
            Self::Left => out.word("Left"),
            Self::Right => out.word("Right"),
            Self::Full => out.word("Full"),
            Self::Semi => out.word("Semi"),
            Self::Anti => out.word("Anti"),
            Self::Mark => out.word("Mark"),
        }
    }
}

impl Encode for SortKey {
    fn encode(&self, out: &mut Encoder) {
        let Self { column, is_descending, nulls_first } = self;
        out.record("SortKey", &[("column", column), ("is_descending", is_descending), ("nulls_first", nulls_first)]);
    }
}

impl Encode for Order {
    fn encode(&self, out: &mut Encoder) {
        let Self { expr, is_descending, nulls_first } = self;
        out.record("Order", &[("expr", expr), ("is_descending", is_descending), ("nulls_first", nulls_first)]);
    }
}

impl Encode for Rank {
    fn encode(&self, out: &mut Encoder) {
        let Self { partition, order, first, last } = self;
        out.record("Rank", &[("partition", partition), ("order", order), ("first", first), ("last", last)]);
    }
}

impl Encode for Frame {
    fn encode(&self, out: &mut Encoder) {
        let Self { is_rows, preceding } = self;
        out.record("Frame", &[("is_rows", is_rows), ("preceding", preceding)]);
    }
}

impl Encode for Pattern {
    fn encode(&self, out: &mut Encoder) {
        let Self { terms, references, skip, within_ms } = self;
        out.record(
            "Pattern",
            &[("terms", terms), ("references", references), ("skip", skip), ("within_ms", within_ms)],
        );
    }
}

impl Encode for Term {
    fn encode(&self, out: &mut Encoder) {
        let Self { min, max, is_greedy, condition } = self;
        out.record("Term", &[("min", min), ("max", max), ("is_greedy", is_greedy), ("condition", condition)]);
    }
}

impl Encode for Reference {
    fn encode(&self, out: &mut Encoder) {
        let Self { term, function, argument, ty } = self;
        out.record("Reference", &[("term", term), ("function", function), ("argument", argument), ("ty", ty)]);
    }
}

impl Encode for Skip {
    fn encode(&self, out: &mut Encoder) {
        match self {
            Self::PastLastRow => out.word("PastLastRow"),
            Self::ToNextRow => out.word("ToNextRow"),
            Self::ToFirst(term) => out.tuple("ToFirst", &[term]),
            Self::ToLast(term) => out.tuple("ToLast", &[term]),
        }
    }
}

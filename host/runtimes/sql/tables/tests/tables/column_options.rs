//! Tables whose columns are spelled in different ways, or whose records are uneven.

use millrace::batch::{BatchReader, BatchWriter};
use sql_scalar::{ChunkBuilder, Counter, Field, Settings, Type, take_counts};
use sql_tables::Table;

use crate::harness::{select, stream};

const STAMP: Type = Type::Timestamp(3);

fn pair(ty: &Type, options: &str) -> Table {
    stream(&[("a", ty.clone()), ("b", ty.clone())], &format!("format=csv csv.field-delimiter=| {options}"))
}

/// Applies the settings that errors spell out, until all records can be read.
fn follow_advice(table: &mut Table, records: &[&str]) -> Vec<String> {
    for _ in 0..6 {
        let rows: Result<Vec<_>, _> = records.iter().map(|record| select(table, record)).collect();
        let error = match rows {
            Ok(rows) => return rows,
            Err(error) => error,
        };

        let parts: Vec<&str> = error.split('\'').collect();
        for setting in parts.windows(3).filter(|parts| parts[1] == " = ") {
            table.options.retain(|(key, _)| key != setting[0]);
            table.options.push((setting[0].to_owned(), setting[2].to_owned()));
        }
    }
    panic!("the advice for {records:?} does not end: {:?}", table.options);
}

fn is_taken_by_fast_decoder(table: &Table, record: &str) -> bool {
    let mut batch = BatchWriter::new(false, false);
    batch.row(0, &[], record.as_bytes());
    let mut decoder =
        (sql_tables::source(table, &Settings::default()).unwrap().decoder)(&vec![true; table.columns.len()]);
    let mut chunk = ChunkBuilder::default();
    decoder.fill(&mut BatchReader::new(batch.finish()).unwrap().rows(), &mut chunk);
    chunk.rows == 1
}

#[test]
fn the_fast_decoder_counts_a_timestamp_that_loses_milliseconds() {
    for (format, before, after) in [("csv", "", ""), ("json", r#"{"v":""#, r#""}"#)] {
        let table = stream(&[("v", Type::Timestamp(0))], &format!("format={format}"));
        for fraction in [".75", ".000", ""] {
            assert!(is_taken_by_fast_decoder(&table, &format!("{before}2026-01-31 08:00:00{fraction}{after}")));
        }
        assert!(take_counts().contains(&(Counter::RoundedValues.about("v"), 1)), "{format}");
    }
}

#[test]
fn an_inferred_table_counts_the_json_fields_that_it_lacks() {
    let renamed = r#"{"Amount":4}"#;
    let counted = (Counter::TruncatedRecords.about("Amount"), 1);

    for is_inferred in [true, false] {
        let table = stream(&[("amount", Type::Int)], &format!("format=json json.inferred={is_inferred}"));
        assert!(is_taken_by_fast_decoder(&table, r#"{"amount":3}"#));
        assert_eq!(is_taken_by_fast_decoder(&table, renamed), !is_inferred);

        select(&table, renamed).unwrap();
        assert_eq!(take_counts().contains(&counted), is_inferred);
    }
}

#[test]
fn following_the_advice_of_errors_ends_in_the_rows() {
    for (ty, records, standard) in [
        (Type::Int, "NA|- ?|1 NA|", "| |1 |"),
        (Type::Int, "1 2|3|| 4|5|6", "1| 2|3 4|5"),
        (Type::Date, "25/03/26|03/27/26 01/02/26|01/02/26", "2026-03-25|2026-03-27 2026-02-01|2026-01-02"),
        (Type::Date, "2026-03|7-Mar-26 202604|0000-00-00", "2026-03-01|2026-03-07 2026-04-01|"),
        (STAMP, "1769846400000|1769846400", "2026-01-31T08:00|2026-01-31T08:00"),
        (Type::Time(0), "517|0.75", "05:17|18:00"),
        (Type::Double, "1,5|2.5 1.000,5€|$1,000", "1.5|2.5 1000.5|1000"),
    ] {
        let expected: Vec<_> = standard.split(' ').map(|record| select(&pair(&ty, ""), record).unwrap()).collect();
        let records: Vec<_> = records.split(' ').collect();
        assert_eq!(follow_advice(&mut pair(&ty, ""), &records), expected);
    }
}

#[test]
fn disagreeing_formats_and_uneven_records_are_counted() {
    let both = "csv.date-format=d/M/yy;M/d/yy";
    for (options, record, counter) in [
        (both, "2/2/26|1/2/26", Counter::AmbiguousValues.about("b")),
        (both, "1/2/26 08:00|1/31/26", Counter::AmbiguousValues.about("a")),
        (
            "csv.timestamp-format=epoch-millis;epoch-seconds",
            "1774000000000|1774000000",
            Counter::AmbiguousValues.about("b"),
        ),
        ("csv.short-rows=pad", "2026-01-31", Counter::PaddedRecords.about("")),
        ("csv.ignore-parse-errors=true", "2026-01-31", Counter::PaddedRecords.about("")),
        ("csv.extra-fields=ignore", "||x", Counter::TruncatedRecords.about("")),
    ] {
        select(&pair(&STAMP, options), record).unwrap();
        assert_eq!(take_counts(), [(counter, 1)], "{record}");
    }
}

#[test]
fn a_nested_field_has_other_options_than_a_column_of_its_name() {
    let row = Type::Row([Field { name: "d".into(), ty: Type::Date }].into());
    let columns = [("r", Type::Array(row.into())), ("d", Type::Date)];
    let table = stream(&columns, "json.fields.r.d.date-format=d/M/yy json.fields.d.date-format=M/d/yy");

    let expected = select(&stream(&columns, ""), r#"{"r":[{"d":"2026-02-01"}],"d":"2026-01-02"}"#).unwrap();
    assert_eq!(select(&table, r#"{"r":[{"d":"1/2/26"}],"d":"1/2/26"}"#).unwrap(), expected);
}

#[test]
fn the_options_of_a_column_are_checked() {
    for options in ["csv.fields.c.date-format=yyyy", "csv.fields.a.format=yyyy", "csv.fields.a.date-format=dd"] {
        assert!(sql_tables::check(&pair(&Type::Date, options)).is_err(), "{options}");
    }
    assert!(sql_tables::sink(&pair(&Type::Date, "csv.fields.a.date-format=yyyy"), &Settings::default()).is_err());
}

#[test]
fn exact_values_are_never_rounded() {
    for (ty, fitting, rounded) in [
        (Type::BigInt, "2.0", "1.9"),
        (Type::Decimal(3, 1), "1.50", "1.55"),
        (Type::Decimal(3, 1), "99", "100"),
        (Type::Double, "0.1", "9007199254740993"),
        (Type::Double, "9007199254740992.0", "9007199254740993.0"),
        (Type::Double, "0.30000000000000004", "123456789012345.678"),
        (Type::Double, "0.10000000000000000555", "12345678901234567.89"),
        (Type::BigInt, "-0", r#""-007""#),
        (Type::Double, "0e-400", "1e-400"),
        (Type::BigInt, "0", r#""007""#),
        (Type::Double, "1e308", "1e309"),
        (STAMP, r#""2026-01-31 08:00:00.1230""#, r#""2026-01-31 08:00:00.1234""#),
    ] {
        for (format, before, after) in [("csv", "", ""), ("json", r#"{"v":"#, "}")] {
            let table = stream(&[("v", ty.clone())], &format!("format={format} {format}.exact-values=true"));
            select(&table, format!("{before}{fitting}{after}")).unwrap();

            let record = format!("{before}{rounded}{after}");
            assert!(select(&table, &record).is_err() && !is_taken_by_fast_decoder(&table, &record), "{record}");
        }
    }
}

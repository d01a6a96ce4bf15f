//! Schemas, and the values that their types take or refuse.

use anyhow::{Error, Result, ensure};
use millrace_connector_api::AccessPolicy;
use millrace_formats::typed::{Chunk, RowType};
use serde_json::json;

use super::harness::{read, refused};

/// Returns the JSON that a scalar has after it was read as this type.
fn canonical(of: &str, value: &str) -> Result<String> {
    let schema = format!("a {of}").parse::<RowType>().map_err(Error::msg)?;
    let (mut chunk, mut out) = (Chunk::new(schema.into()), Vec::new());
    chunk.push_json(format!("{{\"a\":{value}}}").as_bytes()).map_err(Error::msg)?;
    chunk.get(0, 0).put_json(&chunk.schema.fields()[0].of.kind, &mut out);
    Ok(String::from_utf8(out)?)
}

#[test]
fn other_spellings_of_a_value_are_taken() -> Result<()> {
    for (of, value, expected) in [
        ("TINYINT", "-128", "-128"),
        ("BIGINT", "1.5e3", "1500"),
        ("BIGINT", "-9223372036854775808", "-9223372036854775808"),
        ("decimal(5, 2)", "-0.5", r#""-0.50""#),
        ("NUMERIC(5, 2)", r#""1.2300e2""#, r#""123.00""#),
        ("FLOAT", "0.1000000000001", "0.1"),
        ("DOUBLE PRECISION", "-0", "-0.0"),
        ("DATE", r#""+12345-02-28""#, r#""+12345-02-28""#),
        ("DATE", r#""-0004-02-29""#, r#""-0004-02-29""#),
        ("TIME", r#""08:00:00.000""#, r#""08:00:00""#),
        ("TIMESTAMP(1) WITHOUT TIME ZONE", r#""2026-01-31 08:00""#, r#""2026-01-31T08:00:00""#),
        ("TIMESTAMP_LTZ(9)", r#""2026-01-01T00:10:00.50+01:30""#, r#""2025-12-31T22:40:00.5Z""#),
        ("UUID", r#""0123ABCD-0000-0000-0000-00000000000f""#, r#""0123abcd-0000-0000-0000-00000000000f""#),
        ("VARCHAR(10) NULL", r#""\u00e9\/""#, r#""é/""#),
    ] {
        let found = canonical(of, value)?;
        ensure!(found == expected, "{of} {value}: {found}");
    }
    Ok(())
}

#[test]
fn a_value_that_does_not_fit_is_refused_with_its_place() -> Result<()> {
    for (of, value, words) in [
        ("TINYINT", "128", "\"a\": \"128\" does not fit the type TINYINT"),
        ("BIGINT", "9223372036854775808", "does not fit"),
        ("INT", "1.5", "does not fit"),
        ("INT", r#""1""#, "the string \"1\" does not fit"),
        ("STRING", "1", "expected a value of the type STRING at byte 5"),
        ("FLOAT", "1e39", "too large"),
        ("DECIMAL(5, 2)", r#""1.234""#, "within the precision and the scale"),
        ("DECIMAL(5, 2)", "1000", "does not fit"),
        ("BINARY(2)", r#""YQ==""#, "base64"),
        ("DATE", r#""2100-02-29""#, "write 2026-01-31"),
        ("TIME(3)", r#""24:00:00""#, "does not fit"),
        ("TIMESTAMP(3)", r#""2026-01-31T08:00:00.1234""#, "at most 3 digits"),
        ("TIMESTAMP", r#""2026-01-31T08:00:00Z""#, "without a zone"),
        ("TIMESTAMP_LTZ", r#""2026-01-31T08:00:00""#, "another offset"),
        ("INT NOT NULL", "null", "NOT NULL"),
        ("ROW<b INT NOT NULL>", "{}", "\"a\": \"b\": it is missing"),
        ("ARRAY<ROW<b INT>>", r#"[null, {"c": 1}]"#, "\"a\": item 1: \"c\": the schema has no such field"),
        ("MAP<INT, INT>", r#"{"1": 1, "01": 2}"#, "\"1\": it occurs twice"),
        ("INT", r#"1, "a": 2"#, "twice"),
        ("ARRAY<INT>", "[1,]", "but found ']}'"),
        ("INT", "1} {", "but found '{}'"),
        ("STRING", r#""\ud83d""#, "half of a surrogate pair"),
        ("STRING", "\"\\é\\", "\"a\": expected"),
    ] {
        refused(canonical(of, value), words)?;
    }
    Ok(())
}

#[test]
fn a_wrong_schema_is_refused_with_its_place() -> Result<()> {
    let deep = format!("a {}INT", "ARRAY<".repeat(100_000));
    for (schema, words) in [
        ("", "a field's name is missing"),
        ("a INT, b TEXT", "is expected at \"TEXT\""),
        ("a INT b INT", "a comma is expected at \"b INT\""),
        ("a INT, `a` INT", "\"a\" twice"),
        ("a DECIMAL(39)", "a number from 1 to 38"),
        ("a MAP<ARRAY<INT>, INT>", "the key of a map"),
        (&deep, "nested more than 32"),
    ] {
        refused(schema.parse::<RowType>().map_err(Error::msg), words)?;
    }
    ensure!("`a``b c` INT".parse::<RowType>().is_ok_and(|row| row.position("a`b c") == Some(0)));
    Ok(())
}

#[tokio::test]
async fn csv_with_a_schema_becomes_typed_rows() -> Result<()> {
    let (folder, policy) = (tempfile::tempdir()?, AccessPolicy::unrestricted());
    std::fs::write(
        folder.path().join("a.csv"),
        "Name,unused,at,n\n\"a \"\"b\"\"\",x,2026-01-31,007\n,x,,\nNA,x,NA,NA\n",
    )?;
    let mut options = json!({ "paths": [folder.path()], "format": "csv", "schema": "n INT, name STRING, at DATE" });
    refused(read(&options, &policy, 0).await, "line 4, at byte 49: column \"n\": \"NA\" does not fit the type INT")?;
    std::fs::write(folder.path().join("a.csv"), "Name,unused,at,n\n\"a \"\"b\"\"\",x,2026-01-31,007\n,x,,\n")?;
    let rows = read(&options, &policy, 0).await?;
    ensure!(rows == [r#"{"n":7,"name":"a \"b\"","at":"2026-01-31"}"#, r#"{"n":null,"name":"","at":null}"#], "{rows:?}");
    std::fs::write(folder.path().join("a.csv"), "name,at,n\nNA,NA,NA\n")?;
    options["null-literal"] = json!("NA");
    ensure!(read(&options, &policy, 0).await? == [r#"{"n":null,"name":null,"at":null}"#]);
    Ok(())
}

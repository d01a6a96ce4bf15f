//! Every stored type against every declared one. `tests/oracles/lake/matrix.py` writes the values, and judges each cell.
//! The SQL tests of tables do the same for Debezium.

use std::collections::HashMap;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use millrace_connector_api::{AccessPolicy, ConnectorError};
use millrace_test_servers::PostgresServer;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::harness::{Oracle, read, read_with, source_context};

fn member(object: &str, name: &str) -> Result<String> {
    let members: HashMap<String, &RawValue> = serde_json::from_str(object)?;
    Ok(members.get(name).with_context(|| format!("no {name} in {object}"))?.get().to_owned())
}

/// Returns no rows for a refusal, which has to name the column.
fn unless_refused(rows: Result<Vec<String>>) -> Result<Vec<String>> {
    rows.or_else(|error| if error.to_string().contains("\"v\"") { Ok(Vec::new()) } else { Err(error) })
}

#[tokio::test]
async fn each_type_of_parquet_and_avro_is_read_right_or_refused() -> Result<()> {
    let (mut oracle, folder, policy) = (Oracle::start()?, tempfile::tempdir()?, AccessPolicy::unrestricted());
    for format in ["parquet", "avro"] {
        let (cases, types): (u32, Vec<String>) =
            serde_json::from_value(oracle.call("matrix.write", json!([format, folder.path()]))?)?;
        let mut cells = Vec::new();
        for (case, declared) in (0..cases).flat_map(|case| types.iter().map(move |declared| (case, declared))) {
            let path = folder.path().join(case.to_string());
            let options = json!({ "paths": [path], "format": format, "schema": format!("v {declared}") });
            let rows = unless_refused(read(&options, &policy, 0).await)?;
            cells.push(json!([case, declared, rows.first().map(|row| member(row, "v")).transpose()?]));
        }
        oracle.call("matrix.check", json!([format, cells]))?;
    }
    Ok(())
}

#[tokio::test]
async fn each_type_of_postgresql_is_read_right_or_refused() -> Result<()> {
    let (mut oracle, server, policy) = (Oracle::start()?, PostgresServer::start(&[])?, AccessPolicy::unrestricted());
    let (statements, tables, types): (String, Vec<Vec<u32>>, Vec<String>) =
        serde_json::from_value(oracle.call("matrix.postgres_tables", json!([]))?)?;
    let url = server.url("postgres");
    server.psql("postgres")?.run(&statements)?;
    let mut cells = Vec::new();
    for ((table, cases), declared) in
        tables.iter().enumerate().flat_map(|table| types.iter().map(move |it| (table, it)))
    {
        let (name, row_type) = (format!("m{table}"), format!("v {declared}"));
        let options = json!({ "url": url, "tables": [name], "snapshot": "initial-only", "row-type": row_type });
        let source = || -> Result<_, ConnectorError> {
            (millrace_connector_postgres::CONNECTORS.sources[0].read)(&options.to_string())
        };
        let rows = async {
            let splits = source()?.splits(None, 1, &policy).await?.splits;
            read_with(&|| Ok(source()?), &splits, source_context(&policy, &Arc::default()), None).await
        };
        let rows = unless_refused(rows.await)?;
        let rows = rows.iter().map(|event| member(event, "after")).collect::<Result<Vec<_>>>()?;
        ensure!(rows.is_empty() || rows.len() == cases.len(), "{rows:?}");
        for case in cases {
            let row = rows.iter().find(|row| member(row, "id").is_ok_and(|id| id == case.to_string()));
            let value = row.map(|row| member(row, "v")).transpose()?;
            cells.push(json!([case, declared, value.filter(|value| !value.contains("{\"@error\":"))]));
        }
    }
    oracle.call("matrix.check", json!(["postgres", Value::from(cells)])).map(drop)
}

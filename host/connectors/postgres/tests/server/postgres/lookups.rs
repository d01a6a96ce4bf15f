//! Look-ups.

use anyhow::Result;
use millrace_connector_api::{AccessPolicy, AsyncRow};
use millrace_connector_postgres::CONNECTORS;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::drivers::{error, on, server};

#[tokio::test]
async fn waiting_keys_share_a_query_and_the_cache_answers_later_ones() -> Result<()> {
    let create = "CREATE DOMAIN code AS varchar(2); CREATE TABLE t (code code, n int, price numeric, other int);
                  INSERT INTO t SELECT 'a\"', n % 100, n / 10.0, 0 FROM generate_series(0, 199) n";
    let (server, mut psql) = server(&["log_statement=all"], create)?;
    let options =
        json!({ "table": "t", "key": ["code", "n"], "fields": ["c", "n"], "columns": "price", "cache-ttl": "1 h" });
    let operator = |options: &Value| (CONNECTORS.operators[0].read)(&on(&server, options.clone()).to_string());
    let function = operator(&options)?.open(&AccessPolicy::unrestricted())?.function;
    let ask = |record: Value| {
        let function = function.clone();
        async move {
            let results = function.invoke(AsyncRow { timestamp: None, payload: record.to_string().into() }).await?;
            let result: Value = serde_json::from_slice(&results[0])?;
            assert_eq!(result["input"], record);
            let price = |row: &Value| (row["price"].as_str().unwrap().parse::<f64>().unwrap() * 10.0).round() as u32;
            anyhow::Ok(result["rows"].as_array().unwrap().iter().map(price).collect::<Vec<_>>())
        }
    };
    let mut asked = JoinSet::new();
    for n in (0..100).chain(0..100) {
        let answer = ask(json!({ "c": "a\"", "n": n }));
        asked.spawn(async move { assert_eq!(answer.await.unwrap().iter().sum::<u32>(), 2 * n + 100) });
    }
    asked.join_all().await;
    assert!(server.log()?.matches("WITH ORDINALITY").count() < 10);

    // The key is not cut to the column's length.
    assert!(ask(json!({ "c": "a\"b", "n": 1 })).await?.is_empty());
    assert!(ask(json!({ "c": null, "n": 1 })).await?.is_empty());
    psql.run("UPDATE t SET code = 'b'")?;
    assert_eq!(ask(json!({ "c": "a\"", "n": 1 })).await?.len(), 2);
    assert!(error(ask(json!({ "n": 1 })).await).contains("has no field \"c\""));
    assert!(error(ask(json!({ "c": "b", "n": "one" })).await).contains("invalid input syntax"));
    let function = operator(&json!({ "table": "t", "key": "n", "fields": "after.n", "columns": "other" }))?
        .open(&AccessPolicy::unrestricted())?
        .function;
    let row = AsyncRow { timestamp: None, payload: r#"{"after": {"n": 1}}"#.into() };
    function.invoke(row.clone()).await?;
    psql.run("ALTER TABLE t ALTER other TYPE text")?;
    assert!(error(function.invoke(row).await).contains("has changed its type"));
    let lenient = json!({ "table": "t", "key": "n", "columns": "n", "ignore-invalid-keys": true });
    let function = operator(&lenient)?.open(&AccessPolicy::unrestricted())?.function;
    let found = async |record: &'static str| {
        let results = function.invoke(AsyncRow { timestamp: None, payload: record.into() }).await.unwrap();
        serde_json::from_slice::<Value>(&results[0]).unwrap()["rows"].as_array().unwrap().len()
    };
    assert_eq!(tokio::join!(found("{}"), found(r#"{"n": "one"}"#), found(r#"{"n": 1}"#)), (0, 0, 2));
    let misspelt = operator(&json!({ "table": "t", "key": "Code" }))?;
    assert!(error(misspelt.probe(&AccessPolicy::unrestricted()).await).contains("its columns are code, n"));
    Ok(())
}

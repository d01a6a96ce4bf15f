//! The connectors behind PgBouncer in transaction mode.

use anyhow::Result;
use millrace_connector_api::{AccessPolicy, AsyncRow};
use millrace_connector_postgres::CONNECTORS;
use millrace_test_servers::{Pooler, Psql};
use serde_json::json;

use super::drivers::{Reading, Writing, error, server, source};

const TABLE: &str = "
    CREATE SCHEMA reports;
    CREATE TABLE reports.t (
        id int PRIMARY KEY, span interval, durability text DEFAULT current_setting('synchronous_commit'),
        CHECK (current_setting('transaction_isolation') = 'read committed'))";

/// PgBouncer itself sets the two exceptions for each client.
const SESSION: &str = "
    SELECT name, setting FROM pg_settings WHERE source = 'session' AND name NOT IN ('application_name', 'client_encoding')
    UNION ALL SELECT name, statement FROM pg_prepared_statements";

/// Occupies both sessions of the pool at once, and returns what earlier clients have left in them.
fn leftovers(clients: &mut [Psql; 2]) -> Result<String> {
    let mut found = String::new();
    for statement in ["BEGIN", SESSION, "COMMIT"] {
        for client in clients.iter_mut() {
            found += &client.run(statement)?;
        }
    }
    Ok(found)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_transaction_has_the_settings_and_no_session_keeps_them() -> Result<()> {
    let (server, _psql) = server(&["synchronous_commit=off", "default_transaction_isolation=serializable"], TABLE)?;
    let pooler = Pooler::start(&server, "default_pool_size=2")?;
    let mut clients = [pooler.psql(&server)?, pooler.psql(&server)?];
    assert_eq!(leftovers(&mut clients)?, "");
    let url = format!("{}?currentSchema=reports", pooler.url);

    let mut writing = Writing::open(&json!({ "url": url, "table": "t" }), &[]).await?;
    writing.commit([json!({ "id": 1, "span": "90 minutes" })]).await?;
    assert_eq!(leftovers(&mut clients)?, "");
    assert!(error(writing.commit([json!({ "id": 2, "span": "long" })]).await).contains("invalid input syntax"));

    let row = json!({ "id": 1, "span": "PT1H30M", "durability": "on" });
    let mut reading = Reading::start(json!({ "url": url, "tables": ["t"], "snapshot": "initial-only" }))?;
    assert_eq!(reading.events(2).await?, json!([["r", null, row]]));

    let options = json!({ "url": url, "table": "t", "key": "id", "ignore-invalid-keys": true });
    let lookup = (CONNECTORS.operators[0].read)(&options.to_string())?.open(&AccessPolicy::unrestricted())?.function;
    for (record, is_found) in [(r#"{"id": "one"}"#, false), (r#"{"id": 1}"#, true), (r#"{"id": "two"}"#, false)] {
        let results = lookup.invoke(AsyncRow { timestamp: None, payload: record.into() }).await?;
        assert_eq!(String::from_utf8_lossy(&results[0]).contains("PT1H30M"), is_found);
    }
    assert_eq!(leftovers(&mut clients)?, "");

    for configuration in ["", "ignore_startup_parameters=replication"] {
        let pooler = Pooler::start(&server, configuration)?;
        let changes = source(&json!({ "url": pooler.url, "tables": ["reports.t"] }))?;
        // PgBouncer supports replication from version 1.23 on.
        if let Err(refusal) = changes.probe(&AccessPolicy::unrestricted()).await {
            assert!(refusal.remedy().is_some_and(|remedy| remedy.contains("connect directly")), "{refusal}");
        }
    }
    Ok(())
}

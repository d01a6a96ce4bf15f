//! How the server sees the source among its standbys.

use anyhow::Result;
use serde_json::json;

use super::drivers::{Reading, on, server, until};

#[tokio::test]
async fn the_source_warns_if_it_counts_as_a_synchronous_standby_and_reports_its_clock() -> Result<()> {
    let (server, mut psql) = server(&["synchronous_commit=local"], "CREATE TABLE t (k int PRIMARY KEY)")?;
    let cases = [
        ("*", true),
        ("FIRST 1 (a, MillRace)", true),
        (r#"ANY 2("a(", "*")"#, true),
        (r#""a(","Millrace""#, true),
        (r#"1 (millrace_2, "a,millrace", "a""*")"#, false),
        ("", false),
    ];
    for (setting, counts) in cases {
        psql.run(&format!("ALTER SYSTEM SET synchronous_standby_names = '{setting}'"))?;
        psql.run("SELECT pg_reload_conf()")?;
        let is_ready = format!(
            "SELECT current_setting('synchronous_standby_names') = '{setting}' AND NOT EXISTS (TABLE pg_stat_replication)"
        );
        until(&mut psql, &is_ready, async || Ok(())).await?;

        let mut reading = Reading::start(on(&server, json!({ "tables": ["t"], "slot": "s" })))?;
        let gauges = reading.reader.backlog().unwrap();
        while gauges.gauges().is_empty() || !reading.reader.is_ready(b"") {
            psql.run("SELECT pg_logical_emit_message(true, '', '')")?;
            reading.next_texts().await?;
        }
        assert_eq!(reading.log.text().matches("synchronous standby").count(), usize::from(counts), "{setting}");

        let has_clock = "SELECT reply_time BETWEEN backend_start AND now() FROM pg_stat_replication";
        until(&mut psql, has_clock, async || Ok(())).await?;
    }
    Ok(())
}

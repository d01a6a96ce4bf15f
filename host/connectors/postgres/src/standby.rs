//! Finds out whether the server takes the source for a synchronous standby.
//!
//! The source cannot opt out. The server counts every matching replication connection that reports a flushed position,
//! and only that report releases the WAL of a slot that is in use.

use crate::client::Connection;
use crate::error::Result;

/// Splits the list after any `FIRST n (` or `ANY n (` into names. The server ignores their case even within quotes.
const MATCHING_SETTING: &str = r#"
    SELECT setting FROM current_setting('synchronous_standby_names') setting,
        regexp_matches(regexp_replace(setting, '^[^"(]*[(]', ''), '"((?:[^"]|"")*)"|([^[:space:],)"]+)', 'g') parts
    WHERE lower(coalesce(replace(parts[1], '""', '"'), parts[2])) IN ('*', lower(current_setting('application_name')))"#;

/// Returns a warning if a replication connection with this connection's `application_name` counts as such a standby.
pub async fn warning(connection: &mut Connection) -> Result<Option<String>> {
    let Some(row) = connection.query(MATCHING_SETTING, &[]).await?.pop() else { return Ok(None) };
    let setting: String = row.get(0)?;
    Ok(Some(format!(
        "the source server counts Millrace as a synchronous standby, because synchronous_standby_names is {setting:?}. \
         A commit can succeed before a real standby has it, and be lost in a failover. List only your real standbys in \
         that setting, by name"
    )))
}

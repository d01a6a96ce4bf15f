//! Requests with curl, for tests which show that a user needs no other client.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_tests::cluster::Cluster;
use millrace_tests::wait;
use serde_json::Value;

pub(super) fn curl(cluster: &Cluster, path: &str, arguments: &[&str]) -> Result<String> {
    let url = format!("http://{}{path}", cluster.address());
    super::output_of(Command::new("curl").args(["--silent", "--show-error", "--fail-with-body", &url]).args(arguments))
}

/// Sends a request, and returns a text field of the response.
pub(super) fn response_field(cluster: &Cluster, path: &str, arguments: &[&str], field: &str) -> Result<String> {
    let response: Value = serde_json::from_str(&curl(cluster, path, arguments)?)?;
    Ok(response[field].as_str().with_context(|| format!("no {field} in {response}"))?.to_owned())
}

/// Uploads a form with these parts, and returns the bundle's id.
pub(super) fn upload_form(cluster: &Cluster, parts: &[String]) -> Result<String> {
    let arguments: Vec<&str> = parts.iter().flat_map(|part| ["--form", part.as_str()]).collect();
    let path = response_field(cluster, "/jars/upload", &arguments, "filename")?;
    Ok(path.rsplit('/').next().context("an empty path")?.to_owned())
}

/// Waits until a stream has as many rows as expected, and compares them in any order.
pub(super) async fn wait_for_rows(cluster: &Cluster, stream: &str, expected: &[String]) -> Result<()> {
    let committed = wait::until("a row for each record", async || {
        // The stream may not exist before the first commit.
        let text = curl(cluster, &format!("/streams/{stream}"), &[]).unwrap_or_default();
        Ok((text.lines().count() >= expected.len()).then_some(text))
    })
    .await?;

    let mut rows: Vec<&str> = committed.lines().collect();
    let mut expected = expected.to_vec();
    rows.sort_unstable();
    expected.sort_unstable();
    ensure!(rows == expected, "wrong rows after {} records: {rows:?}", expected.len());
    Ok(())
}

//! Slow calls and backlogs never stall a deployment.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use axum::Router;
use axum::extract::State;
use axum::routing::post;
use millrace_client::api::{DeploymentChange, DeploymentStatus};
use millrace_tests::hosted::{Hosted, grant};
use millrace_tests::user::User;
use millrace_tests::wait;
use reqwest::multipart::{Form, Part};
use serde_json::json;

use super::deployments::{self, deploy, send, start_with_javascript};
use crate::hosting::customer_server::CustomerServer;

/// More records than the API answers within a test's patience.
const BACKLOG: usize = 5_000;

/// The bodies of all requests.
type Requests = Arc<Mutex<Vec<String>>>;

/// Takes a tenth of a second, and never answers "stuck".
async fn answer_slowly(State(requests): State<Requests>, body: String) -> String {
    requests.lock().unwrap().push(body.clone());
    if body == "stuck" {
        std::future::pending::<()>().await;
    }
    tokio::time::sleep(Duration::from_millis(100)).await;
    body
}

/// Starts the API, and returns its origin.
async fn slow_api(hosted: &Hosted) -> Result<(String, Requests)> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let origin = format!("http://{}", listener.local_addr()?);
    let requests = Requests::default();
    let server = Router::new().route("/", post(answer_slowly)).with_state(Arc::clone(&requests));
    tokio::spawn(axum::serve(listener, server).into_future());

    grant(&hosted.admin, "acme", json!({ "http": [origin] })).await?;
    Ok((origin, requests))
}

/// Starts the API, and returns a function that calls it.
async fn slow_step(hosted: &Hosted) -> Result<(String, Requests)> {
    let (origin, requests) = slow_api(hosted).await?;
    Ok((format!(r#"async (body) => (await fetch("{origin}", {{ method: "POST", body }})).text()"#), requests))
}

/// Returns a job that reads the stream `in`, and passes it through some steps to a sink.
fn job(steps: &str, sink: &str) -> Form {
    let source = format!(
        r#"import {{ application, native, streams, windows }} from "millrace";
export const functions = application((env) => {{
  env.read(streams.text("in"), {{ uid: "in" }}){steps}.write({sink}, {{ uid: "out" }});
}});"#
    );
    Form::new().part("code", Part::text(source).file_name("app.js"))
}

const TO_STREAM: &str = r#"streams.text("out")"#;

async fn output(user: &User, count: usize) -> Result<Vec<String>> {
    let rows = async || Ok(user.client.read_stream("out", 0).await.ok().filter(|rows| rows.len() >= count));
    wait::until("more output", rows).await
}

async fn gets_through_a_backlog(steps: impl Fn(&str) -> String) -> Result<()> {
    let hosted = start_with_javascript(&[]).await?;
    let user = hosted.tenant("acme").await?;
    let (call, requests) = slow_step(&hosted).await?;
    user.append("in", (0..BACKLOG).map(|number| format!("{number}\n")).collect::<String>()).await?;

    deploy(&user, "slow", job(&steps(&call), TO_STREAM)).await?;
    output(&user, 1).await?;
    assert_eq!(deployments::post(&user, "slow/pause").await?.status, DeploymentStatus::Paused);
    let before_pause = requests.lock().unwrap().len();
    assert_eq!(output(&user, before_pause).await?.len(), before_pause);

    deployments::post(&user, "slow/resume").await?;
    output(&user, before_pause + 1).await?;
    let requests = requests.lock().unwrap().clone();
    assert!(requests.len() < BACKLOG);
    assert_eq!(requests.iter().collect::<BTreeSet<_>>().len(), requests.len(), "a request was repeated");
    Ok(())
}

#[tokio::test]
async fn a_slow_step_commits_pauses_and_resumes_within_its_backlog() -> Result<()> {
    gets_through_a_backlog(|call| format!(".map({call})")).await
}

#[tokio::test]
async fn a_slow_step_behind_an_exchange_does_too_with_event_time() -> Result<()> {
    gets_through_a_backlog(|call| format!(r#".timestamps(Number).keyBy(() => "key").process(async (body, context) => context.emit(await ({call})(body)))"#)).await
}

#[tokio::test]
async fn a_pause_repeats_no_lookup_and_an_emitted_failure_is_no_lost_record() -> Result<()> {
    let hosted = start_with_javascript(&[]).await?;
    let user = hosted.tenant("acme").await?;
    let (origin, requests) = slow_api(&hosted).await?;
    let options =
        json!({ "method": "POST", "capacity": 5, "mode": "unordered", "timeout-ms": 5_000, "on-failure": "emit" });
    let steps = format!(r#".lookup("{origin}", {options}).map((answer) => `${{answer.input}} ${{answer.status}}`)"#);
    user.append("in", "stuck\n").await?;
    user.append("in", (0..BACKLOG).map(|number| format!("{number}\n")).collect::<String>()).await?;

    deploy(&user, "lookup", job(&steps, TO_STREAM)).await?;
    output(&user, 1).await?;
    assert_eq!(deployments::post(&user, "lookup/pause").await?.warnings, [""; 0]);

    let sent = requests.lock().unwrap().len();
    let rows = output(&user, sent).await?;
    assert!(sent < BACKLOG && rows.len() == sent && rows.contains(&"stuck 0".to_owned()), "{rows:?}");
    Ok(())
}

async fn makes_no_record_late(first_steps: &str) -> Result<()> {
    let hosted = start_with_javascript(&[]).await?;
    let user = hosted.tenant("acme").await?;
    let counting = r#".timestamps(Number).keyBy(() => "key").window(windows.tumbling(100))
        .fold((count = 0) => count + 1).map((result) => JSON.stringify(result))"#;

    // The first record closes all windows of the others, as soon as its watermark is let through.
    let newest_first: String = (0..=1_000).rev().map(|time| format!("{time}\n")).collect();
    user.append("in", newest_first).await?;

    deploy(&user, "counts", job(&format!("{first_steps}{counting}"), TO_STREAM)).await?;
    let rows = output(&user, 9).await?;
    ensure!(deployments::post(&user, "counts/pause").await?.warnings.is_empty(), "{rows:?}");
    Ok(())
}

#[tokio::test]
async fn small_portions_make_no_record_of_a_backlog_late() -> Result<()> {
    makes_no_record_late("").await
}

#[tokio::test]
#[ignore = "needs an idle machine: a task takes a short pause of its producer for the end of the backlog"]
async fn small_portions_make_no_record_late_behind_an_exchange() -> Result<()> {
    makes_no_record_late(".rebalance()").await
}

#[tokio::test]
async fn a_stuck_deployment_can_be_removed_during_a_change_and_keeps_its_checkpoint() -> Result<()> {
    let hosted = start_with_javascript(&[]).await?;
    let user = hosted.tenant("acme").await?;
    let (call, requests) = slow_step(&hosted).await?;
    let calling = || job(&format!(".map({call})"), TO_STREAM).text("option", "execution.checkpointing.timeout=10s");
    deploy(&user, "slow", calling()).await?;
    user.append("in", "first\n").await?;
    output(&user, 1).await?;

    user.append("in", "stuck\n").await?;
    wait::until("the request", async || Ok((requests.lock().unwrap().len() > 1).then_some(()))).await?;
    assert_eq!(send(&user, "slow?wait=false", calling().text("env", "A=1")).await?.status, 202);
    let removed: DeploymentChange = user.delete("/deployments/slow").await?.parsed()?;
    assert_eq!(removed.status, DeploymentStatus::Removed);

    let state = removed.savepoint.context("no checkpoint was named")?;
    deploy(&user, "again", job(".map((record) => record)", TO_STREAM).text("start-from", state)).await?;
    assert_eq!(output(&user, 2).await?, ["first", "stuck"]);
    Ok(())
}

#[tokio::test]
async fn a_webhook_signs_its_requests_and_repeats_their_keys_after_a_crash() -> Result<()> {
    const SECRET: &str = "whsec_c2lnbmluZy1rZXk=";
    let hosted = start_with_javascript(&[]).await?;
    let user = hosted.tenant("acme").await?;
    let server = CustomerServer::start().await?;
    grant(&hosted.admin, "acme", json!({ "http": [server.origin] })).await?;
    user.put("/secrets/signing", SECRET).await?.ok()?;

    let options = json!({ "url": format!("{}/alerts/hook", server.origin), "signing-secret": "${secret:signing}" });
    let form = job(".map((line) => JSON.parse(line))", &format!(r#"native("webhook", {options}, "json")"#));
    deploy(&user, "hook", form.text("option", "execution.checkpointing.interval=1h")).await?;
    user.append("in", "7\n").await?;
    server.delivery(204).await?;
    user.append("in", "7\n").await?;
    wait::until("the equal event", async || Ok((server.deliveries().len() == 2).then_some(()))).await?;
    user.append("in", "not JSON\n").await?;

    let deliveries =
        wait::until("two replays", async || Ok(Some(server.deliveries()).filter(|all| all.len() >= 6))).await?;
    let keys: BTreeSet<_> = deliveries.iter().map(|delivery| delivery.header("idempotency-key")).collect();
    assert_eq!(keys.len(), 2, "{deliveries:?}");
    assert_eq!(deliveries[0].verified(SECRET)?, 7);
    Ok(())
}

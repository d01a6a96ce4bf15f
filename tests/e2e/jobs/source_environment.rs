//! What a deployed source file can use without a manifest: variables, secrets and the clock while it loads, and HTTP.
//!
//! The host treats both runtimes alike, and JavaScript is cheaper. The SDKs' own tests cover each way to read a variable.

use std::time::UNIX_EPOCH;

use anyhow::{Context, Result};
use millrace_client::api::{DeploymentInfo, TestResult};
use millrace_test_http::{Server, response};
use millrace_tests::answer::Answer;
use millrace_tests::hosted::grant;
use millrace_tests::user::User;
use millrace_tests::wait;
use reqwest::Method;
use reqwest::multipart::{Form, Part};
use serde_json::json;

use super::deployments::{QUICK_CHECKPOINTS, deploy, post, send, start_with_javascript};

const SECRET: &str = "pepper-4711";

/// Returns a form whose application passes the stream `in` through `steps` to the stream `out`.
fn source(top: &str, steps: &str) -> Form {
    let text = format!(
        r#"import {{ application, streams }} from "millrace";
{top}
export const functions = application((env) => {{
  env.read(streams.text("in"), {{ uid: "in" }}){steps}.write(streams.text("out"), {{ uid: "out" }});
}});"#
    );
    Form::new().part("code", Part::text(text).file_name("app.js")).text("option", QUICK_CHECKPOINTS)
}

fn with_secret(form: Form) -> Form {
    form.text("env", "KEY=${secret:key}")
}

/// Posts a record, and returns the output that begins with it, without that beginning.
async fn answer_to(user: &User, record: &str) -> Result<String> {
    user.append("in", record.to_owned()).await?;
    wait::until("the output", async || {
        let lines = user.get("/streams/out").await?.lines().unwrap_or_default();
        Ok(lines.iter().find_map(|line| line.strip_prefix(record)).map(|rest| rest.trim().to_owned()))
    })
    .await
}

async fn test(user: &User, form: Form) -> Result<TestResult> {
    let request = user.request(Method::POST, "/deployments/job/test").multipart(form.text("input", "record"));
    Answer::to(request).await?.parsed()
}

async fn log_line(user: &User, words: &str) -> Result<String> {
    wait::until(words, async || {
        let logs = user.get("/deployments/job/logs").await?.ok()?;
        Ok(logs["log"].as_str().context("a log")?.lines().find(|line| line.contains(words)).map(str::to_owned))
    })
    .await
}

#[tokio::test]
async fn the_top_of_a_file_has_variables_secrets_and_the_time_of_its_version() -> Result<()> {
    let hosted = start_with_javascript(&[]).await?;
    let user = &hosted.admin;
    user.put("/secrets/key", SECRET).await?.ok()?;

    let top = "const { REGION, KEY } = process.env; const LOADED = Date.now(); console.log('loading with', KEY);";
    let version = |region: &str| {
        let steps = ".map((record) => `${record} ${REGION} ${KEY} ${LOADED}`)";
        with_secret(source(top, steps)).text("env", format!("REGION={region}"))
    };

    let before = UNIX_EPOCH.elapsed()?.as_millis();
    deploy(user, "job", version("north")).await?;
    let first = answer_to(user, "first").await?;
    let loaded_at: u128 = first.strip_prefix(&format!("north {SECRET} ")).context(first.clone())?.parse()?;
    assert!(loaded_at > before - 60_000, "{first}");

    assert!(log_line(user, "loading with").await?.ends_with("[secret]"));
    assert!(!hosted.cluster.log()?.contains(SECRET));

    post(user, "job/pause").await?;
    post(user, "job/resume").await?;
    assert_eq!(answer_to(user, "resumed").await?, first);
    assert_eq!(deploy(user, "job", version("north").text("parallelism", "2")).await?.action, "rescale");
    assert_eq!(answer_to(user, "rescaled").await?, first);

    deploy(user, "job", version("south")).await?;
    let upgraded = answer_to(user, "upgraded").await?;
    assert!(upgraded.starts_with("south") && !upgraded.ends_with(&loaded_at.to_string()), "{upgraded}");
    post(user, "job/rollback").await?;
    assert_eq!(answer_to(user, "rolled-back").await?, first);

    let tested = test(user, with_secret(source(top, ".map(() => `${KEY} ${process.env.KEY}`)"))).await?;
    assert_eq!(json!(tested.output[0].records), json!([format!("{} undefined", "1".repeat(32))]));

    let in_graph = with_secret(source("", ".map((record) => record, { name: process.env.KEY })"));
    send(user, "other", in_graph).await?.refused(400, "graph depends on a secret (KEY)")?;
    let parsed = with_secret(source("new URL(process.env.KEY);", ""));
    send(user, "other", parsed).await?.refused(400, "move that into a function")
}

#[tokio::test]
async fn a_failure_to_load_with_the_real_secret_skips_no_record_and_hides_the_secret() -> Result<()> {
    let hosted = start_with_javascript(&[]).await?;
    let user = &hosted.admin;
    user.put("/secrets/key", SECRET).await?.ok()?;
    user.append("in", "valid").await?;

    let top = "if (process.env.KEY.startsWith('pepper')) throw new Error(`bad key ${process.env.KEY}`);";
    let form = with_secret(source(top, ".map((record) => record)"))
        .text("option", "execution.failed-records=skip")
        .text("option", "restart-strategy.type=none");
    send(user, "job", form).await?.refused(422, "bad key [secret]")
}

#[tokio::test]
async fn what_a_file_prints_while_it_loads_goes_only_to_its_author() -> Result<()> {
    let hosted = start_with_javascript(&[]).await?;
    let user = hosted.tenant("acme").await?;
    let print = "console.log('reading', 'a customer');";

    let failing = source(&format!("{print} throw new Error('no level');"), "");
    send(&user, "job", failing).await?.refused(400, "printed: reading a customer")?;
    deploy(&user, "job", source(print, ".map((record) => record)")).await?;
    log_line(&user, "reading a customer").await?;

    let log = hosted.cluster.log()?;
    assert!(log.lines().all(|line| !line.contains("reading a customer") || line.contains("acme")), "{log}");
    Ok(())
}

#[tokio::test]
async fn a_file_needs_only_the_grant_to_send_requests_and_denials_are_logged() -> Result<()> {
    let granted = Server::start(None, |_| response("200 OK", "answered").into()).await;
    let other = Server::answering([response("200 OK", "")]).await;
    let hosted = start_with_javascript(&[]).await?;
    let user = &hosted.tenant("acme").await?;
    grant(&hosted.admin, "acme", json!({ "http": [granted.origin] })).await?;

    let top = format!("await fetch('{}').catch(() => null);", granted.origin);
    let steps = ".map(async (url) => `${url} ${await fetch(url).then((got) => got.text(), () => 'caught')}`)";
    let warnings = deploy(user, "job", source(&top, steps)).await?.warnings;
    assert!(warnings.len() == 1 && warnings[0].contains("was still loading"), "{warnings:?}");

    assert_eq!(answer_to(user, &granted.origin).await?, "answered");
    assert_eq!(answer_to(user, &other.origin).await?, "caught");
    log_line(user, &format!("millrace tenant allow TENANT http={}", other.origin)).await?;
    assert_eq!((granted.requests().len(), other.requests().len()), (1, 0));

    // Grants that the code does not use leave a test complete.
    assert_eq!(test(user, source("", ".map((record) => record)")).await?.notes, [""; 0]);
    Ok(())
}

#[tokio::test]
async fn a_timer_that_no_watermark_can_fire_causes_a_warning() -> Result<()> {
    let hosted = start_with_javascript(&[]).await?;
    let user = &hosted.admin;
    let with_timer = |call: &str| {
        source(
            "",
            &format!(".keyBy().process((_, context) => void context.{call}, {{ uid: 'watch', onTimer() {{}} }})"),
        )
    };
    let is_about_timers = |text: &String| text.contains("timers in event time") && text.contains("setTimerAfter");

    assert!(test(user, with_timer("setTimer(context.now)")).await?.notes.iter().any(is_about_timers));
    assert!(!test(user, with_timer("setTimerAfter(1000)")).await?.notes.iter().any(is_about_timers));

    deploy(user, "job", with_timer("setTimer(context.now)")).await?;
    user.append("in", "record").await?;
    wait::until("the warning", async || {
        let info: DeploymentInfo = user.get("/deployments/job").await?.parsed()?;
        Ok(info.warnings.iter().any(is_about_timers).then_some(()))
    })
    .await
}

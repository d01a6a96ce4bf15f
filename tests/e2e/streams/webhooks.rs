//! What a stream needs to receive requests from other services and from web pages.

use std::io::Write;

use anyhow::{Result, ensure};
use flate2::Compression;
use flate2::write::GzEncoder;
use millrace_client::api::{Appended, StreamInfo};
use millrace_tests::answer::Answer;
use millrace_tests::hosted::Hosted;
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::side_by_side;
use millrace_tests::user::User;
use reqwest::Method;
use serde_json::{Value, json};

const SHOP: &str = "https://shop.example";

async fn configure(user: &User, settings: Value) -> Result<Answer> {
    user.json(Method::PATCH, "/streams/in", settings).await
}

#[tokio::test]
async fn streams_receive_webhooks() -> Result<()> {
    let hosted = Hosted::start(&[&format!("rest.streams.allowed-origins={SHOP}")])?;
    side_by_side!(
        &hosted,
        a_body_that_is_not_json_is_rejected,
        a_request_is_stored_once_with_its_headers_and_exact_body,
        a_compressed_body_has_the_same_limits,
        an_allowed_page_calls_streams_with_a_token_and_nothing_else,
        head_is_answered_and_changes_nothing,
    )
}

#[tokio::test]
async fn the_settings_of_a_stream_survive_a_restart() -> Result<()> {
    let mut hosted = Hosted::start(&[])?;
    let user = hosted.tenant("durable").await?;
    let settings = json!({ "format": "json", "headers": ["x-a"], "key-header": "x-b" });
    let before: StreamInfo = configure(&user, settings).await?.parsed()?;

    let user = hosted.kill_and_restart(&user)?;
    ensure!(user.stream("in").await? == Some(before));
    Ok(())
}

async fn a_body_that_is_not_json_is_rejected(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("strict").await?;
    configure(&user, json!({ "format": "json" })).await?.ok()?;
    configure(&user, json!({ "retention-ms": 3_600_000 })).await?.ok()?;
    user.post("/streams/in", "{}\noops").await?.refused(400, "Line 2 is not valid JSON")?;

    configure(&user, json!({ "format": "text" })).await?.ok()?;
    ensure!(user.append("in", "oops").await?.first == 0);
    Ok(())
}

async fn a_request_is_stored_once_with_its_headers_and_exact_body(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("signed").await?;
    configure(&user, json!({ "headers": ["Authorization"] })).await?.refused(400, "credentials")?;
    configure(&user, json!({ "headers": ["Host"] })).await?.refused(400, "on the way")?;
    configure(&user, json!({ "key-header": "a b" })).await?.refused(400, "not a header name")?;
    configure(&user, json!({ "headers": ["X-Signature"], "key-header": "X-Delivery" })).await?.ok()?;

    let body = "{\r\n  \"a\": 1\r\n}\n";
    let deliver = |signature: &str, body: &'static str| {
        let request = user.request(Method::POST, "/streams/in").header("content-type", "application/json");
        Answer::to(request.header("x-delivery", "d-1").header("x-signature", signature).body(body))
    };
    ensure!(!deliver("first", body).await?.parsed::<Appended>()?.repeated);
    ensure!(deliver("second", body).await?.parsed::<Appended>()?.repeated);
    deliver("third", "{}").await?.refused(422, "x-delivery")?;
    ensure!(user.get("/streams/in").await?.ok()? == json!({ "headers": { "x-signature": "first" }, "body": body }));

    configure(&user, json!({ "headers": null, "key-header": null })).await?.ok()?;
    deliver("fourth", "{}").await?.ok()?;
    ensure!(user.get("/streams/in?from=1").await?.lines()? == ["{}"]);
    Ok(())
}

async fn a_compressed_body_has_the_same_limits(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("compressed").await?;
    let post = async |coding: &str, lines: usize, cut_bytes: usize| {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(format!("{}\n", "x".repeat(1_023)).repeat(lines).as_bytes())?;
        let mut body = encoder.finish()?;
        body.truncate(body.len() - cut_bytes);
        Answer::to(user.request(Method::POST, "/streams/in").header("content-encoding", coding).body(body)).await
    };

    post("gzip, br", 1, 0).await?.refused(415, "use gzip")?;
    post("gzip", 8 * 1_024 + 1, 0).await?.refused(413, "limit")?;
    post("gzip", 100, 1).await?.refused(400, "gzip")?;
    ensure!(post("X-Gzip, identity", 8 * 1_024, 0).await?.parsed::<Appended>()?.next == 8 * 1_024);
    Ok(())
}

async fn an_allowed_page_calls_streams_with_a_token_and_nothing_else(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("shop").await?;
    let from_page = |origin: &str, method: Method, path: &str| {
        user.http.request(method, user.url(path)).header("origin", origin).header("sec-fetch-site", "cross-site")
    };

    let preflight =
        from_page(SHOP, Method::OPTIONS, "/streams/in").header("access-control-request-headers", "authorization");
    let preflight = Answer::to(preflight).await?;
    ensure!(
        preflight.status == 204 && preflight.header("access-control-allow-headers") == "authorization",
        "{preflight}"
    );

    let posted = Answer::to(from_page(SHOP, Method::POST, "/streams/in").bearer_auth(&user.token).body("a")).await?;
    ensure!(posted.is_success() && posted.header("access-control-allow-origin") == SHOP, "{posted}");

    let with_cookie =
        from_page(SHOP, Method::POST, "/streams/in").header("cookie", format!("millrace-token={}", user.token));
    Answer::to(with_cookie).await?.refused(401, "token")?;
    for (origin, path) in [(SHOP, "/jobs"), ("https://other.example", "/streams/in")] {
        Answer::to(from_page(origin, Method::GET, path).bearer_auth(&user.token))
            .await?
            .refused(403, "Cross-origin")?;
    }
    Ok(())
}

async fn head_is_answered_and_changes_nothing(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("prober").await?;
    let head = async |path: &str| user.send(Method::HEAD, path, "").await;
    user.append("in", "a").await?;

    ensure!(head("/streams/in").await?.header("millrace-next") == "1");
    for path in ["/streams", "/streams/in?follow=true", "/deployments", "/jobs/overview", "/openapi.json"] {
        let answer = head(path).await?;
        ensure!(answer.status == 200 && answer.body.is_empty(), "{answer}");
    }
    ensure!(Answer::to(user.http.head(format!("{}/ready", user.client.base_url()))).await?.status == 200);

    let job = user.start(Pipe::IDLE, Run::default()).await?;
    head(&format!("/jobs/{job}/yarn-cancel")).await?.is_refused()?;
    user.wait_running(&job).await?;
    user.cancel(&job).await
}

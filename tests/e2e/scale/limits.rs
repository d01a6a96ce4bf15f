//! Input at the limits of docs/reference/limits.md is accepted, and input past them gets an error with the limit.

use std::collections::BTreeMap;

use anyhow::Result;
use millrace_tests::answer::Answer;
use millrace_tests::hosted::Hosted;
use millrace_tests::repository;
use reqwest::Method;
use serde_json::json;

fn assert_names_limit(answer: &Answer, limit: &str) {
    let body = String::from_utf8_lossy(&answer.body);
    println!("{} {body}", answer.status);
    assert!((400..500).contains(&answer.status) && body.contains(limit), "the error should name {limit}");
}

#[tokio::test]
#[ignore = "part of `just acceptance scale`"]
async fn a_tenant_can_reach_its_limits_but_not_pass_them() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let user = hosted.tenant("full").await?;

    for (method, route, limit) in [(Method::PUT, "/secrets", 100), (Method::POST, "/streams", 256)] {
        for number in 0..limit {
            user.send(method.clone(), &format!("{route}/n{number}"), "a value").await?.ok()?;
        }
        assert_names_limit(&user.send(method, &format!("{route}/surplus"), "a value").await?, &limit.to_string());
    }

    let add_token = async || user.json(Method::POST, "/tokens", json!({ "role": "viewer" })).await;
    for _ in 1..1_000 {
        add_token().await?.ok()?;
    }
    assert_names_limit(&add_token().await?, "1000");

    let lines = ("x".repeat(1023) + "\n").repeat(8 * 1024);
    user.post("/streams/n0", lines.clone()).await?.ok()?;
    assert_names_limit(&user.post("/streams/n0", lines + "x").await?, "8 MiB");
    Ok(())
}

#[tokio::test]
#[ignore = "part of `just acceptance scale`"]
async fn a_job_past_a_limit_is_rejected_at_its_submission() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let user = hosted.tenant("large").await?;
    let bundle = user.client.upload(&repository::bundle("nexmark")?).await?;
    let variables: BTreeMap<_, _> = (0..1_001).map(|number| (format!("V{number}"), "x")).collect();

    for (request, limit) in [
        (json!({ "programArgs": "--query wc", "parallelism": 4_097 }), "4096"),
        (json!({ "programArgs": "--query wc", "parallelism": 513 }), "262144"),
        (json!({ "programArgs": "--query wc", "env": variables }), "1000 variables"),
        (json!({ "programArgsList": vec!["x"; 1_001] }), "1000 arguments"),
    ] {
        assert_names_limit(&user.json(Method::POST, &format!("/jars/{bundle}/run"), request).await?, limit);
    }
    Ok(())
}

//! Tokens that are webhooks, tokens that are revoked with all that they made, and the audit log that names them.

use anyhow::{Context, Result, ensure};
use millrace_client::api::{TokenCreated, TokenList, TokensRevoked};
use millrace_tests::answer::Answer;
use millrace_tests::hosted::Hosted;
use millrace_tests::user::User;
use millrace_tests::{side_by_side, wait};
use reqwest::Method;
use serde_json::{Value, json};

async fn create(user: &User, wanted: Value) -> Result<TokenCreated> {
    user.json(Method::POST, "/tokens", wanted).await?.parsed()
}

#[tokio::test]
async fn tokens_are_limited_and_revoked() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    side_by_side!(&hosted, a_token_for_a_stream_is_a_webhook, a_token_is_revoked_with_all_that_it_made)
}

async fn a_token_for_a_stream_is_a_webhook(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("hooks").await?;
    for wrong in [json!({}), json!({ "stream": "orders", "role": "viewer" }), json!({ "stream": "../orders" })] {
        user.json(Method::POST, "/tokens", wrong).await?.refused(400, "")?;
    }
    let hook = create(&user, json!({ "stream": "orders" })).await?;
    ensure!(hook.info.stream.as_deref() == Some("orders"), "{:?}", hook.info);
    let in_url = async |method: Method, path: &str, token: &str| {
        Answer::to(user.http.request(method, user.url(path)).query(&[("token", token)]).json(&json!({ "id": 7 }))).await
    };
    hosted.user(&hook.token)?.append("orders", "by header").await?;
    in_url(Method::POST, "/streams/orders", &hook.token).await?.ok()?;
    in_url(Method::POST, "/streams/others", &hook.token).await?.refused(403, "")?;
    in_url(Method::GET, "/streams/orders", &hook.token).await?.is_refused()?;
    // URLs end up in logs, so no stronger token may stand in one.
    in_url(Method::POST, "/streams/orders", &user.token).await?.is_refused()?;
    let elsewhere = hosted.user(&hook.token)?.request(Method::POST, "/streams/orders");
    Answer::to(elsewhere.header("Millrace-Tenant", "default").body("x")).await?.is_refused()?;
    // Nor does it open the dashboard.
    let signed_in = Answer::to(user.http.post(user.url("/session")).json(&json!({ "token": hook.token }))).await?;
    if let Some((cookie, _)) = signed_in.header("set-cookie").split_once(';') {
        Answer::to(user.http.get(user.url("/streams/orders")).header("Cookie", cookie)).await?.is_refused()?;
    }
    user.delete(&format!("/tokens/{}", hook.info.id)).await?.ok()?;
    in_url(Method::POST, "/streams/orders", &hook.token).await?.refused(401, "")?;
    ensure!(user.get("/streams/orders").await?.lines()? == ["by header", "{\"id\":7}"]);
    Ok(())
}

async fn a_token_is_revoked_with_all_that_it_made(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("family").await?;
    user.append("s", "a").await?;
    // Each token is made by the one before it.
    let mut line = vec![create(&user, json!({ "role": "developer" })).await?];
    for maker in 0..4 {
        let made = create(&hosted.user(&line[maker].token)?, json!({ "role": "developer" })).await?;
        ensure!(made.info.created_by == Some(format!("token:{}", line[maker].info.id)), "{:?}", made.info);
        line.push(made);
    }
    let revoke = async |user: &User, path: String, expected: &[usize]| {
        let mut revoked = user.delete(&path).await?.parsed::<TokensRevoked>()?.revoked;
        let mut expected: Vec<String> = expected.iter().map(|at| line[*at].info.id.clone()).collect();
        revoked.sort();
        expected.sort();
        ensure!(revoked == expected, "{path} has revoked {revoked:?}, not {expected:?}");
        Ok(())
    };
    let by_maker = |at: usize| format!("/tokens?created-by=token:{}", line[at].info.id);
    revoke(&hosted.tenant("stranger").await?, by_maker(0), &[]).await?;
    user.delete("/tokens").await?.refused(400, "created-by")?;
    revoke(&user, by_maker(3), &[4]).await?;
    let mut follower = hosted.user(&line[3].token)?.follow("s").await?;
    follower.lines(1).await?;
    // Whoever has stolen a token cannot hide a descendant by revoking the one between.
    revoke(&user, format!("/tokens/{}", line[1].info.id), &[1]).await?;
    hosted.user(&line[2].token)?.get("/session").await?.ok()?;
    revoke(&user, format!("/tokens/{}?cascade=true", line[0].info.id), &[0, 2, 3]).await?;
    follower.is_broken_off().await?;
    ensure!(user.get("/tokens").await?.parsed::<TokenList>()?.tokens.len() == 1);
    Ok(())
}

#[tokio::test]
async fn the_audit_log_names_objects_and_rotates() -> Result<()> {
    let options = ["security.audit.file={}/audit.jsonl", "security.audit.max-size=4 kb", "security.audit.max-files=2"];
    let hosted = Hosted::start(&options)?;
    let file = |suffix: &str| hosted.folder.path().join(format!("audit.jsonl{suffix}"));
    let user = hosted.tenant("acme").await?;
    let hook = create(&user, json!({ "stream": "orders" })).await?;
    Answer::to(user.http.post(user.url("/streams/orders")).query(&[("token", &hook.token)]).body("a")).await?.ok()?;
    Answer::to(user.http.post(user.url("/streams/others")).query(&[("token", &hook.token)]).body("a")).await?;
    user.put("/secrets/password", "never-in-a-log").await?.ok()?;
    let text = wait::until("the last request in the log", async || {
        Ok(Some(std::fs::read_to_string(file(""))?).filter(|text| text.contains("/secrets/password")))
    });
    let text = text.await?;
    assert!(!["mrt_", "never-in-a-log", "/streams/orders"].iter().any(|hidden| text.contains(hidden)), "{text}");
    let lines: Vec<Value> = text.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
    let about = |object: &str| lines.iter().find(|line| line["object"] == object).with_context(|| text.clone());
    assert_eq!(about("tenant:acme")?["role"], "admin");
    assert_eq!(about(&format!("token:{}", hook.info.id))?["tenant"], "acme");

    for number in 0..150 {
        user.delete(&format!("/files/none-{number}")).await?;
    }
    let all = wait::until("the last request in the log", async || {
        let all = [".2", ".1", ""].map(|suffix| std::fs::read_to_string(file(suffix)).unwrap_or_default());
        Ok(all.concat().contains("none-149").then_some(all))
    });
    let all = all.await?;
    assert!(!file(".3").exists() && !all[1].is_empty() && all.iter().all(|text| text.len() < 4096 + 300), "{all:?}");
    let path = |line: &str| Ok(serde_json::from_str::<Value>(line)?["path"].to_string());
    let paths: Vec<String> = all.concat().lines().map(path).collect::<Result<_>>()?;
    assert!(paths.iter().rev().zip((0..150).rev()).all(|(path, number)| path.ends_with(&format!("-{number}\""))));
    Ok(())
}

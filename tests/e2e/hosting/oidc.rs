//! Tokens of a real identity provider: `tests/servers/oidc` starts one that is certified for OpenID Connect.

use std::path::Path;

use anyhow::{Context, Result};
use millrace_client::{Client, ClientError, ClientOptions, Token};
use millrace_test_servers::free_port;
use millrace_tests::cluster::Cluster;
use millrace_tests::hosted::Hosted;
use millrace_tests::process::Process;
use millrace_tests::{repository, wait};
use millrace_types::Role;
use reqwest::Method;
use serde_json::{Value, json};

/// Secret of the provider's clients.
const SECRET: &str = "a-secret-of-the-test";

/// Starts the provider, and returns its address.
async fn start(folder: &Path, name: &str, port: &str) -> Result<(Process, String)> {
    let program = repository::root().join("tests/servers/oidc/provider.js").to_string_lossy().into_owned();
    let process = Process::launch(folder, name, Path::new("node"), &[program, port.to_owned()])?;
    let issuer = wait::until("the identity provider", async || {
        Ok(process.output()?.split_once('\n').map(|(address, _)| address.to_owned()))
    });
    let issuer = issuer.await?;
    Ok((process, issuer))
}

/// Requests a token from the provider for one of its clients.
async fn token(issuer: &str, client: &str, resource: &str) -> Result<String> {
    let request = reqwest::Client::new().post(format!("{issuer}/token")).basic_auth(client, Some(SECRET));
    let body = format!("grant_type=client_credentials&scope=jobs&resource={resource}");
    let request = request.header("content-type", "application/x-www-form-urlencoded").body(body);
    let answer: Value = request.send().await?.error_for_status()?.json().await?;
    Ok(answer["access_token"].as_str().context("a token")?.to_owned())
}

fn client(cluster: &Cluster, token: String) -> Result<Client> {
    Ok(Client::new(&cluster.address(), &ClientOptions { token: Some(Token::new(token)), ..ClientOptions::default() })?)
}

#[tokio::test]
async fn tokens_of_a_provider_count_by_audience_and_claims() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let port = free_port()?.to_string();
    let (provider, issuer) = start(folder.path(), "provider", &port).await?;
    let admin = "0123456789abcdef0123456789abcdef";
    let issued_by = format!("security.oidc.issuer={issuer}");
    let chosen = format!("security.authentication.admin-token={admin}");
    let audit = folder.path().join("audit.jsonl");
    let audited = format!("security.audit.file={}", audit.display());
    let options = [
        "security.authentication.enabled=true",
        "security.oidc.role-claim=groups",
        "security.oidc.roles=data-team=developer",
        &issued_by,
        &chosen,
        &audited,
    ];
    let arguments: Vec<&str> = options.into_iter().flat_map(|option| ["-D", option]).collect();
    let cluster = Cluster::start(folder.path(), &arguments)?;
    client(&cluster, admin.to_owned())?.add_tenant("acme").await?;

    for algorithm in ["RS256", "ES256", "EdDSA"] {
        let known = client(&cluster, token(&issuer, "etl", &format!("https://millrace/{algorithm}")).await?)?;
        let session = known.session().await?;
        assert_eq!((session.tenant.as_str(), session.role), ("acme", Role::Developer));
        known.upload(&repository::bundle("faulty")?).await?;
        let refused = known.tenants().await.err().context("a developer is no admin")?;
        assert!(refused.is_status(403), "{refused}");
    }
    let line = std::fs::read_to_string(&audit)?;
    assert!(line.contains("\"subject\":\"etl\""), "{line}");

    let refused = async |token: String| -> Result<ClientError> {
        client(&cluster, token)?.session().await.err().context("the token counts")
    };
    for (who, resource, why) in [
        ("etl", "https://others/RS256", "InvalidAudience"),
        ("nobody", "https://millrace/RS256", "names no role"),
        ("lost", "https://millrace/RS256", "no tenant \"nowhere\""),
    ] {
        let error = refused(token(&issuer, who, resource).await?).await?;
        assert!(error.is_status(401) && error.to_string().contains(why), "{who}: {error}");
    }
    let valid = token(&issuer, "etl", "https://millrace/RS256").await?;
    let (signed, signature) = valid.rsplit_once('.').context("a signature")?;
    let forged = format!("{signed}.{}", signature.chars().rev().collect::<String>());
    assert!(refused(forged).await?.is_status(401));

    // The provider restarts with new keys.
    drop(provider);
    let (_provider, issuer) = start(folder.path(), "provider-again", &port).await?;
    let renewed = client(&cluster, token(&issuer, "etl", "https://millrace/ES256").await?)?;
    wait::until("the new keys", async || Ok(renewed.session().await.ok())).await?;
    assert!(refused(valid).await?.is_status(401), "the old key is gone");
    Ok(())
}

#[tokio::test]
async fn claims_are_found_by_path_and_only_whole_mapped_names_give_roles() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (_provider, issuer) = start(folder.path(), "provider", "0").await?;
    let hosted = Hosted::start(&[
        &format!("security.oidc.issuer={issuer}"),
        "security.oidc.tenant-claim=org.name",
        "security.oidc.role-claim=realm_access.roles",
        "security.oidc.roles=Data Team=developer,\"cn=sre,ou=groups\"=admin",
    ])?;
    let colleague = hosted.tenant("acme").await?;
    let user = async |who: &str| hosted.user(&token(&issuer, who, "https://millrace/EdDSA").await?);
    for (who, role) in [("analyst", "developer"), ("oncall", "admin")] {
        let session = user(who).await?.get("/session").await?.ok()?;
        assert_eq!((&session["tenant"], &session["role"]), (&json!("acme"), &json!(role)), "{who}");
    }
    for who in ["editor", "owner"] {
        user(who).await?.get("/session").await?.refused(401, "role")?;
    }
    // What a user has made can be revoked when they leave.
    let made = user("analyst").await?.json(Method::POST, "/tokens", json!({ "role": "viewer" })).await?.ok()?;
    assert_eq!(made["created-by"], "user:analyst");
    assert_eq!(colleague.delete("/tokens?created-by=user:analyst").await?.ok()?["revoked"], json!([made["id"]]));
    Ok(())
}

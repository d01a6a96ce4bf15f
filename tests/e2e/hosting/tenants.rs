//! Access control: every path, with every role, for the tenant's own objects and for those of another tenant.

mod documented;

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use millrace_client::api::NewToken;
use millrace_client::{Client, ClientOptions, Token};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::user::User;
use millrace_tests::{repository, wait};
use millrace_types::{JobStatus, Role};
use reqwest::{Method, StatusCode};
use serde_json::Value;

/// The admin's token, as a configuration names it.
const ADMIN: &str = "mrt_0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

const ASKS: [&str; 2] = ["-D", "security.authentication.enabled=true"];

/// Operations that are refused to everybody, whatever their role.
const REFUSED_TO_ALL: [&str; 1] = ["formalities_shut_down"];

/// Maximum time that a revoked token stays valid.
const REVOKED_WITHIN: Duration = Duration::from_secs(1);

fn start(folder: &Path) -> Result<Cluster> {
    let root = folder.to_str().context("a path")?;
    let admin = format!("security.authentication.admin-token={ADMIN}");
    Cluster::start(folder, &[ASKS[0], ASKS[1], "-D", &admin, "--slots", "2", "--file-root", root])
}

fn client(cluster: &Cluster, token: &str, tenant: Option<&str>) -> Result<Client> {
    let token = Some(Token::new(token));
    let tenant = tenant.map(str::to_owned);
    Ok(Client::new(&cluster.address(), &ClientOptions { token, tenant, ..ClientOptions::default() })?)
}

/// Creates a token of a tenant, as an admin.
async fn token(cluster: &Cluster, tenant: &str, role: Role) -> Result<String> {
    let wanted = NewToken { role: Some(role), name: "test".to_owned(), ..NewToken::default() };
    Ok(client(cluster, ADMIN, Some(tenant))?.create_token(&wanted).await?.token)
}

/// An operation of the API's description.
struct Operation {
    id: String,
    method: Method,
    path: String,
    /// Lowest role that may use it; `None`: everybody.
    least: Option<Role>,
}

async fn operations(http: &reqwest::Client, address: &str) -> Result<Vec<Operation>> {
    let document: Value = http.get(format!("http://{address}/openapi.json")).send().await?.json().await?;
    let mut operations = Vec::new();
    for (path, item) in document["paths"].as_object().context("paths")? {
        for (method, operation) in item.as_object().context("a path")?.iter().filter(|(name, _)| *name != "parameters")
        {
            let role = operation.get("x-millrace-role").and_then(Value::as_str);
            operations.push(Operation {
                id: operation["operationId"].as_str().context("an id")?.to_owned(),
                method: method.to_uppercase().parse()?,
                path: path.clone(),
                least: role.map(str::parse).transpose()?,
            });
        }
    }
    Ok(operations)
}

/// Returns the path with its parameters replaced by values.
fn filled(path: &str, value: impl Fn(&str) -> String) -> String {
    let part = |part: &str| match part.strip_prefix('{').and_then(|part| part.strip_suffix('}')) {
        Some(name) => value(name),
        None => part.to_owned(),
    };
    path.split('/').map(part).collect::<Vec<_>>().join("/")
}

/// Returns a well-formed id of an object that does not exist.
fn of_nothing(name: &str) -> String {
    match name {
        "jarid" => format!("{}_none.mrb", "0".repeat(64)),
        "memberid" | "subtaskindex" | "attempt" | "checkpointid" => "99".to_owned(),
        "tokenid" => "0".repeat(16),
        "taskmanagerid" | "filename" | "tenant" | "stream" | "path" | "secret" => "none".to_owned(),
        "savepointid" => "savepoint-000000-000000000000".to_owned(),
        _ => "0".repeat(32),
    }
}

/// Returns a response's status, and its body unless that is an endless stream.
async fn ask(
    http: &reqwest::Client,
    address: &str,
    operation: &Operation,
    path: &str,
    token: Option<&str>,
) -> Result<(StatusCode, String)> {
    let request = http.request(operation.method.clone(), format!("http://{address}{path}"));
    let request = if let Some(token) = token { request.bearer_auth(token) } else { request };
    let answer = request.send().await?;
    let is_endless = answer.headers().get("content-type").is_some_and(|kind| kind == "text/event-stream");
    let status = answer.status();
    Ok((status, if is_endless { String::new() } else { answer.text().await? }))
}

#[tokio::test]
async fn every_path_asks_who_it_is_for() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = start(folder.path())?;
    let http = reqwest::Client::new();
    let address = cluster.address();
    let admin = client(&cluster, ADMIN, None)?;
    for tenant in ["acme", "rival"] {
        admin.add_tenant(tenant).await?;
    }
    let mut callers = vec![(None, None)];
    for role in [Role::Viewer, Role::Operator, Role::Developer] {
        callers.push((Some(role), Some(token(&cluster, "acme", role).await?)));
    }
    callers.push((Some(Role::Admin), Some(ADMIN.to_owned())));
    let operations = operations(&http, &address).await?;
    ensure!(operations.len() > 100, "{} operations", operations.len());
    let mut wrong = Vec::new();
    for (method, path, least) in documented::ROUTES {
        let is_it = |known: &&Operation| known.method == method && known.path.trim_start_matches("/v1") == path;
        let described = operations.iter().find(is_it).map(|known| known.least);
        if described != Some(least) {
            wrong.push(format!("{method} {path} needs {least:?}, but the description says {described:?}"));
        }
    }
    let wanted = NewToken { stream: Some("hook".to_owned()), ..NewToken::default() };
    let webhook = client(&cluster, ADMIN, None)?.create_token(&wanted).await?.token;
    // Neither other streams nor other requests about its own are open to a token for one stream.
    for (operation, stream) in operations.iter().flat_map(|operation| [(operation, "hook"), (operation, "hook2")]) {
        let path = filled(&operation.path, |name| if name == "stream" { stream.to_owned() } else { of_nothing(name) });
        let is_its_own = operation.method == Method::POST && path.ends_with("/streams/hook");
        if operation.least.is_some() && !is_its_own && (stream == "hook" || path.contains(stream)) {
            let (status, text) = ask(&http, &address, operation, &path, Some(&webhook)).await?;
            if status != StatusCode::FORBIDDEN {
                wrong.push(format!("{} {path} with the token of a stream: {status}: {text}", operation.method));
            }
        }
    }
    for operation in operations.iter().filter(|operation| !REFUSED_TO_ALL.contains(&operation.id.as_str())) {
        let path = filled(&operation.path, of_nothing);
        for (role, token) in &callers {
            let (status, text) = ask(&http, &address, operation, &path, token.as_deref()).await?;
            let expected = match operation.least {
                Some(_) if role.is_none() => Some(StatusCode::UNAUTHORIZED),
                Some(least) if *role < Some(least) => Some(StatusCode::FORBIDDEN),
                _ => None,
            };
            let is_refused = [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(&status);
            if expected.map_or(is_refused, |expected| status != expected) || status == StatusCode::INTERNAL_SERVER_ERROR
            {
                wrong.push(format!("{} {path} as {role:?}: {status}, not {expected:?}: {text}", operation.method));
            }
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

#[tokio::test]
async fn what_is_another_tenants_is_not_there() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = start(folder.path())?;
    let http = reqwest::Client::new();
    let address = cluster.address();
    for tenant in ["acme", "rival"] {
        client(&cluster, ADMIN, None)?.add_tenant(tenant).await?;
    }
    let acme = User::new(&address, &token(&cluster, "acme", Role::Developer).await?)?;
    let owner = &acme.client;
    let rival = token(&cluster, "rival", Role::Developer).await?;
    let bundle = owner.upload(&repository::bundle("nexmark")?).await?;
    let output = folder.path().join("acme/rows").to_string_lossy().into_owned();
    let args = vec!["--query", "wc", "--events", "100000000", "--rate", "2000", "--output", &output];
    let options = vec![("pipeline.name", "a-secret-of-acme")];
    let run = Run { args, parallelism: 1, options, ..Run::default() };
    let job = owner.run(&bundle, &run.request()).await?.jobid;
    let details = wait::until("the job runs", async || {
        let details = owner.job(&job).await?;
        Ok((details.state == JobStatus::Running).then_some(details))
    })
    .await?;

    let stored = ["/streams/shared", "/files/shared"];
    for (method, path) in [Method::POST, Method::PUT].into_iter().zip(stored) {
        acme.send(method, path, "a-secret-of-acme\n").await?.ok()?;
    }
    acme.wait_running(&job).await?;
    acme.savepoint(&job).await?;
    let savepoint = acme.savepoints().await?.pop().context("a savepoint")?.id;

    let ids = |name: &str| match name {
        "stream" | "path" => "shared".to_owned(),
        "savepointid" => savepoint.clone(),
        "jobid" | "applicationid" => job.clone(),
        "jarid" => bundle.clone(),
        "vertexid" => details.vertices[0].id.clone(),
        "subtaskindex" | "attempt" => "0".to_owned(),
        "checkpointid" => "1".to_owned(),
        other => of_nothing(other),
    };
    let mut wrong = Vec::new();
    for operation in operations(&http, &address).await? {
        let path = filled(&operation.path, ids);
        let (status, text) = ask(&http, &address, &operation, &path, Some(&rival)).await?;
        let names_it =
            ["{jobid}", "{applicationid}", "{jarid}", "{savepointid}"].iter().any(|name| operation.path.contains(name));
        // A missing part of the body may be reported before the object is looked up.
        let refusals = [StatusCode::NOT_FOUND, StatusCode::FORBIDDEN, StatusCode::BAD_REQUEST];
        if (names_it && !refusals.contains(&status)) || text.contains("a-secret-of-acme") {
            wrong.push(format!("{} {path}: {status}: {text}", operation.method));
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!(owner.job(&job).await?.state, JobStatus::Running);
    for path in stored {
        assert_eq!(acme.get(path).await?.lines()?, ["a-secret-of-acme"]);
    }
    assert_eq!(acme.savepoints().await?.len(), 1);
    // Job ids are unique across the cluster. A tenant that uses another tenant's id learns only that the id is taken.
    let theirs = client(&cluster, &rival, None)?;
    let same = theirs.upload(&repository::bundle("nexmark")?).await?;
    let intruding = theirs.run(&same, &run.request()).await.err().context("a job writes to another tenant's folder")?;
    assert!(intruding.to_string().contains("outside"), "{intruding}");
    let output = folder.path().join("rival/rows").to_string_lossy().into_owned();
    let args = vec!["--query", "wc", "--output", &output];
    let mut taken = Run { args, parallelism: 1, ..Run::default() }.request();
    taken.job_id = Some(job.clone());
    let refused = theirs.run(&same, &taken).await.err().context("two jobs have one id")?;
    assert!(refused.is_status(409) && !refused.to_string().contains("acme"), "{refused}");
    assert_eq!(theirs.jobs().await?.jobs.len(), 0);
    Ok(())
}

#[tokio::test]
async fn a_revoked_token_opens_nothing_and_ends_what_it_has_opened() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = start(folder.path())?;
    let admin = client(&cluster, ADMIN, None)?;
    let wanted = |role| NewToken { role: Some(role), name: "ci".to_owned(), ..NewToken::default() };
    let created = admin.create_token(&wanted(Role::Developer)).await?;
    let developer = client(&cluster, &created.token, None)?;
    let stronger = developer.create_token(&wanted(Role::Admin)).await.err().context("a developer made an admin")?;
    assert!(stronger.is_status(403), "{stronger}");
    let http = reqwest::Client::new();
    let events = http.get(format!("http://{}/events", cluster.address())).bearer_auth(&created.token);
    let mut events = events.send().await?;
    events.chunk().await?.context("the stream is empty")?;

    admin.revoke_token(&created.info.id).await?;
    let refused = developer.overview().await.err().context("the token is still valid")?;
    assert!(refused.is_status(401) && refused.to_string().contains("revoked"), "{refused}");
    let rest = tokio::time::timeout(REVOKED_WITHIN, async { while let Ok(Some(_)) = events.chunk().await {} }).await;
    ensure!(rest.is_ok(), "the stream goes on");

    let kept = admin.create_token(&wanted(Role::Viewer)).await?;
    cluster.kill_and_restart()?;
    assert_eq!(client(&cluster, &kept.token, None)?.session().await?.role, Role::Viewer);
    assert!(client(&cluster, &created.token, None)?.session().await.is_err(), "a new leader takes a revoked token");
    Ok(())
}

/// Runs `millrace` as a user with a separate home folder.
fn millrace(home: &Path, token: Option<&str>, arguments: &[&str]) -> Result<String> {
    let mut command = Command::new(repository::millrace()?);
    command.args(arguments).env("XDG_CONFIG_HOME", home).env_remove("MILLRACE_TOKEN");
    if let Some(token) = token {
        command.env("MILLRACE_TOKEN", token);
    }
    let output = command.output()?;
    ensure!(output.status.success(), "millrace {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?.trim_end().to_owned())
}

/// From the first start of a cluster to a developer's first command; no log and no answer contains a token.
#[tokio::test]
async fn the_command_line_goes_from_the_first_token_to_a_tenants_own() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let admin = folder.path().join("admin");
    let developer = folder.path().join("developer");
    let cluster = Cluster::start(folder.path(), &ASKS)?;
    let first = wait::until("the first token is told", async || {
        let printed = std::fs::read_to_string(folder.path().join("standalone.out"))?;
        Ok(printed.split_whitespace().find(|word| word.starts_with("mrt_")).map(str::to_owned))
    })
    .await?;
    let address = cluster.address();
    let without_home = millrace(Path::new("/dev/null"), Some(&first), &["list", "-m", &address])?;
    assert!(without_home.contains("No jobs"), "{without_home}");
    let refused = millrace(&admin, None, &["list", "-m", &address]).err().context("no token was asked for")?;
    assert!(refused.to_string().contains("millrace login"), "{refused}");

    let signed_in = millrace(&admin, Some(&first), &["login", "production", "-m", &address])?;
    assert!(signed_in.contains("admin of the tenant default"), "{signed_in}");
    // From here on the command line remembers the cluster and the token.
    millrace(&admin, None, &["tenant", "add", "acme"])?;
    millrace(&admin, None, &["tenant", "quota", "acme", "jobs=0"])?;
    assert!(millrace(&admin, None, &["tenant", "list"])?.contains("jobs=0"));
    let made = ["token", "create", "--tenant", "acme", "--role", "developer", "--expires-in", "90d"];
    let own = millrace(&admin, None, &made)?;
    assert!(own.starts_with("mrt_") && own.len() == first.len(), "{own}");

    let second = millrace(&admin, None, &["login", "customer", "-m", &address]);
    assert!(second.is_err_and(|error| error.to_string().contains("requires a token")), "another login lent its token");
    millrace(&admin, None, &["login", "production", "-m", &address])?;
    millrace(&developer, Some(&own), &["login", "acme", "-m", &address])?;
    assert!(millrace(&developer, None, &["token", "list"])?.contains("developer"));
    let bundle = repository::bundle("faulty")?;
    let over = millrace(&developer, None, &["run", "-d", &bundle.to_string_lossy(), "--", "slow"]);
    let over = over.err().context("a quota of no jobs let one run")?.to_string();
    assert!(over.contains("the quota of 0 jobs is used up"), "{over}");
    let foreign = millrace(&developer, None, &["list", "--tenant", "default"]).err().context("it acts for others")?;
    assert!(foreign.to_string().contains("There is no tenant default"), "{foreign}");

    let shown = reqwest::Client::new().get(format!("http://{address}/jobmanager/config")).bearer_auth(&first);
    let texts = [std::fs::read_to_string(folder.path().join("standalone.log"))?, shown.send().await?.text().await?];
    for secret in [&first, &own] {
        assert!(texts.iter().all(|text| !text.contains(secret.as_str())), "a token is told");
    }
    Ok(())
}

#[tokio::test]
async fn what_a_tenant_uses_is_counted_once_through_restarts() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(folder.path(), &["--slots", "2", "--file-root", "/"])?;
    let output = folder.path().join("rows").to_string_lossy().into_owned();
    let args = vec!["--query", "q1", "--events", "200000", "--output", &output];
    let job = cluster.run(&repository::bundle("nexmark")?, Run { args, parallelism: 1, ..Run::default() }).await?;
    cluster.wait_finished(&job).await?;
    let used = async |cluster: &Cluster| {
        let usage = cluster.client.usage("default").await?;
        let of_job = usage.jobs.into_iter().find(|known| known.jid == job).map(|known| known.used);
        // 46 of 50 events are bids, which the query reads.
        Ok(of_job.filter(|used| used.records == 200_000 * 46 / 50))
    };
    let first = wait::until("the job's usage", async || used(&cluster).await).await?;
    assert!(first.processor_seconds > 0.0, "{first:?}");
    // A process writes the remaining usage when it is asked to stop.
    cluster.restart()?;
    let written = used(&cluster).await?;
    // On a busy machine the last processor time is reported later than the records.
    let seconds = written.as_ref().map_or(0.0, |used| used.processor_seconds);
    assert!(seconds >= first.processor_seconds, "{written:?} after {first:?}");
    cluster.kill_and_restart()?;
    assert_eq!(used(&cluster).await?, written);
    let metrics = cluster.client.raw(Method::GET, "/metrics", None).await?.1;
    let counted = format!("tenant=\"default\"}} {}", first.records);
    assert!(metrics.lines().any(|line| line.contains("_tenant_records{") && line.ends_with(&counted)), "{metrics}");
    assert!(cluster.client.usage("nobody").await.is_err_and(|error| error.is_status(404)));
    Ok(())
}

#[tokio::test]
async fn a_job_waits_where_its_tenant_has_all_slots_that_it_may() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["--slots", "4"])?;
    cluster.client.add_tenant("acme").await?;
    let quota = |of, limit| std::collections::BTreeMap::from([(of, Some(limit))]);
    cluster.client.set_quotas("acme", &quota(millrace_types::Quota::Slots, 2)).await?;
    let options = ClientOptions { tenant: Some("acme".to_owned()), ..ClientOptions::default() };
    let acme = millrace_tests::jobs::Jobs { client: Client::new(&cluster.address(), &options)? };
    let bundle = repository::bundle("faulty")?;
    let run = |parallelism| Run { args: vec!["waits"], parallelism, ..Run::default() };
    assert!(acme.run(&bundle, run(3)).await.is_err_and(|error| error.to_string().contains("slots")));
    let first = acme.run(&bundle, run(2)).await?;
    acme.wait_running(&first).await?;
    let second = acme.run(&bundle, run(1)).await?;
    // Other tenants are not delayed.
    let other = cluster.run(&bundle, run(2)).await?;
    cluster.wait_running(&other).await?;
    assert_ne!(acme.client.job(&second).await?.state, JobStatus::Running);
    acme.client.cancel(&first).await?;
    acme.wait_running(&second).await?;
    Ok(())
}

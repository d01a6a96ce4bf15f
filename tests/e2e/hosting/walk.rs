//! A customer's first day and their move to another cluster, with nothing but a URL and a developer's token. The URL is
//! that of a JobManager that does not lead, and the cluster's storage is S3.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use millrace_client::api::SavepointInfo;
use millrace_test_servers::S3Server;
use millrace_tests::access::{ADMIN, Access};
use millrace_tests::hosted::{self, Hosted};
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::processes::Processes;
use millrace_tests::project::Project;
use millrace_tests::user::User;
use millrace_tests::{checkpoints, wait};
use reqwest::Method;
use serde_json::json;

use crate::cli::commands::succeeds;
use crate::hosting::customer_server::{CustomerServer, PASSWORD};
use crate::state::object_storage::stored_in;

/// Adds up what each customer has spent, with prices from the customer's server.
const APPLICATION: &str = r#"
from millrace import application, files, native


@application
def totals(env, args):
    posted = env.read(native("stream", records="json", name="orders"), uid="posted")
    earlier = env.read(files.json("files://in/earlier.jsonl"), uid="earlier")
    password = {"Authorization": "Bearer ${secret:prices}"}
    (
        posted.union(earlier)
        .lookup("ORIGIN/prices/{item}", records="json", headers=password, uid="prices")
        .key_by(lambda answer: answer["input"]["who"])
        .fold(lambda total, answer: (total or 0) + int(answer["body"]), uid="totals")
        .map(lambda total: f"{total[0]} {total[1]}")
        .write(native("stream", name="totals"), uid="out")
    )
"#;

const SIGNING_KEY: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSwq0TTu6mPz3c=";

fn order(who: &str, item: &str) -> String {
    format!("{}\n", json!({ "who": who, "item": item }))
}

fn build(folder: &Path, server: &CustomerServer) -> Result<PathBuf> {
    let project = Project::new(folder, "python", "totals")?;
    std::fs::write(project.folder.join("app.py"), APPLICATION.replace("ORIGIN", &server.origin))?;
    project.build()
}

/// What the operator does for a new customer. Returns their token.
async fn welcome(admin: &User, tenant: &str, server: &CustomerServer) -> Result<String> {
    let token = hosted::add_tenant(admin, tenant).await?;
    hosted::grant(admin, tenant, json!({ "http": [server.origin] })).await?;
    Ok(token)
}

async fn start(user: &User, bundle: &Path, from: Option<&str>) -> Result<String> {
    user.put("/secrets/prices", format!("{PASSWORD}\n")).await?.ok()?;
    user.put("/files/in/earlier.jsonl", order("ann", "tea")).await?.ok()?;
    let options = vec![("execution.checkpointing.interval", "300 ms")];
    user.run(bundle, Run { parallelism: 2, options, from, ..Run::default() }).await
}

/// Returns the archive of the savepoint with which the job has stopped.
async fn first_day(user: &User, bundle: &Path) -> Result<Bytes> {
    let mut totals = user.follow("totals").await?;
    let job = start(user, bundle, None).await?;
    assert_eq!(totals.lines(1).await?, ["ann 3"]);
    user.append("orders", order("ann", "coffee")).await?;
    assert_eq!(totals.lines(1).await?, ["ann 9"]);
    user.append("orders", order("bob", "milk") + &order("bob", "bread")).await?;
    assert_eq!(totals.lines(2).await?, ["bob 4", "bob 9"]);
    for path in ["/secrets".to_owned(), format!("/jobs/{job}/config"), format!("/jobs/{job}/plan")] {
        let shown = user.get(&path).await?.ok()?.to_string();
        ensure!(!shown.contains(PASSWORD), "{path} tells the secret: {shown}");
    }
    let location = user.stop(&job).await?;
    let listed = user.savepoints().await?.into_iter().find(|listed| listed.location == location);
    user.get(&format!("/savepoints/{}", listed.context("the savepoint is not listed")?.id)).await?.bytes()
}

/// Lets a job fail while the customer's server is down, and returns the id of the alert.
async fn fail(user: &User, server: &CustomerServer) -> Result<String> {
    server.answer_with(500);
    user.put("/secrets/alerts", SIGNING_KEY).await?.ok()?;
    let webhook = json!({ "url": format!("{}/alerts/ops", server.origin), "secret": "alerts" });
    user.json(Method::PUT, "/alerts/webhook", webhook).await?.ok()?;
    user.append("notes", "this is no JSON\n").await?;
    let pipe = Pipe { format: "json", ..Pipe::new(("stream", "name = \"notes\""), ("discard", "")) };
    let job = user.start(pipe, Run::default()).await?;
    let refused = server.delivery(500).await?;
    let alert = refused.verified(SIGNING_KEY)?;
    assert_eq!((&alert["type"], &alert["data"]["tenant"]), (&json!("job.failed"), &json!("acme")), "{alert}");
    assert_eq!((&alert["data"]["jid"], &alert["data"]["job-name"]), (&json!(job), &json!("native")), "{alert}");
    Ok(refused.header("webhook-id").to_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_customer_needs_only_a_url_and_a_token() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let server = CustomerServer::start().await?;
    let bundle = build(folder.path(), &server)?;
    let s3 = S3Server::start()?;
    let (data, root) = (folder.path().join("cluster"), folder.path().join("cluster/root"));
    std::fs::create_dir_all(&root)?;
    let arguments = [stored_in(&s3), vec!["--file-root".to_owned(), root.display().to_string()]].concat();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let mut cluster = Processes::start_group_with(Access::hosted(), &data, 3, 1, 2, &arguments).await?;
    let leader = cluster.leader().await?;
    let address = cluster.job_managers[(leader + 1) % 3].rest.clone();
    succeeds(folder.path(), &["runtimes", "install", "python", "-m", &address, "--token", ADMIN])?;
    let user = User::new(&address, &welcome(&User::new(&address, ADMIN)?, "acme", &server).await?)?;

    let archive = first_day(&user, &bundle).await?;

    let id = fail(&user, &server).await?;
    cluster.job_managers[leader].kill()?;
    server.answer_with(204);
    let delivered = server.delivery(204).await?;
    assert_eq!(
        (delivered.header("webhook-id"), &delivered.verified(SIGNING_KEY)?["type"]),
        (&*id, &json!("job.failed"))
    );
    wait::until("the alert to count as delivered", async || {
        let listed = user.get("/alerts").await?.ok().unwrap_or_default();
        Ok((listed["alerts"][0]["delivery"] == "delivered").then_some(()))
    })
    .await?;
    assert_eq!(user.get("/streams/totals").await?.lines()?, ["ann 3", "ann 9", "bob 4", "bob 9"]);
    drop(cluster);
    let found = Command::new("grep").args(["-rlF", "-e", PASSWORD, "-e", SIGNING_KEY]).arg(&data).output()?;
    ensure!(found.status.code() == Some(1), "a secret is stored in the clear: {found:?}");

    let other = Hosted::start(&[])?;
    let user = other.user(&welcome(&other.admin, "acme-inc", &server).await?)?;
    let uploaded: SavepointInfo = user.post("/savepoints", archive).await?.parsed()?;
    user.append("orders", order("bob", "jam") + &order("bob", "tea")).await?;
    let job = start(&user, &bundle, Some(&uploaded.location)).await?;
    let restored = checkpoints::wait_for(&user, &job, |stats| stats.completed > 0 || stats.restored > 1).await?;
    ensure!(restored.restored == 1, "{}", user.failure(&job).await?);
    let mut totals = user.follow("totals").await?;
    assert_eq!(totals.lines(2).await?, ["bob 12", "bob 15"]);
    user.append("orders", order("ann", "rice")).await?;
    assert_eq!(totals.lines(1).await?, ["ann 13"], "the file was read to its end before the move");
    Ok(())
}

//! The options of a hosted cluster that its operator changes between starts.

use std::net::TcpListener;

use anyhow::Result;
use millrace_tests::cluster::Cluster;
use millrace_tests::process::{Process, run_to_end};
use millrace_tests::user::User;
use millrace_tests::wait;
use reqwest::Method;
use serde_json::json;

#[tokio::test]
async fn secrets_get_a_new_key_and_then_need_only_that() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let receiver = TcpListener::bind("127.0.0.1:0")?;
    let origin = format!("http://{}", receiver.local_addr()?);
    let [old, new] = ["0", "1"].map(|digit| digit.repeat(32));
    let start = |keys: &str| {
        let keys = format!("security.secrets.key={keys}");
        let cluster = Cluster::start(folder.path(), &["-D", &keys, "--http-origin", &origin])?;
        anyhow::Ok((User::new(&cluster.address(), "unused")?, cluster))
    };
    // Setting a webhook reads its secret.
    let read =
        async |user: &User| user.json(Method::PUT, "/alerts/webhook", json!({ "url": origin, "secret": "s" })).await;

    let (user, cluster) = start(&old)?;
    user.put("/secrets/s", "value").await?.ok()?;
    drop(cluster);
    let (user, cluster) = start(&new)?;
    read(&user).await?.refused(400, "security.secrets.key")?;
    drop(cluster);
    let (user, cluster) = start(&format!("{new},{old}"))?;
    wait::until("the secrets to have the new key", async || {
        Ok(String::from_utf8_lossy(&user.get("/jobmanager/log").await?.bytes()?)
            .contains("other keys can be removed")
            .then_some(()))
    })
    .await?;
    drop(cluster);
    let (user, _cluster) = start(&new)?;
    read(&user).await?.ok().map(drop)
}

#[tokio::test]
async fn secrets_without_a_configured_key_outlast_a_kill_and_a_mislaid_key_file() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let receiver = TcpListener::bind("127.0.0.1:0")?;
    let origin = format!("http://{}", receiver.local_addr()?);
    let start = |options: &[&str]| {
        let cluster = Cluster::start(folder.path(), &[&["--http-origin", origin.as_str()][..], options].concat())?;
        anyhow::Ok((User::new(&cluster.address(), "unused")?, cluster))
    };
    let read = async |user: &User, name: &str| {
        user.json(Method::PUT, "/alerts/webhook", json!({ "url": origin, "secret": name })).await
    };
    let (data, backup) = (folder.path().join("data"), folder.path().join("backup"));

    let (user, cluster) = start(&[])?;
    user.put("/secrets/before", "value").await?.ok()?;
    let (_, printed) = run_to_end(&["cluster", "backup", &backup.to_string_lossy(), "-m", &cluster.address()])?;
    assert!(printed.contains("standalone-secrets.key"), "{printed}");
    drop(cluster);
    let (user, cluster) = start(&[])?;
    read(&user, "before").await?.ok()?;
    drop(cluster);

    let file = data.join("standalone-secrets.key");
    let mislaid = format!("security.secrets.key={}", std::fs::read_to_string(&file)?.trim());
    std::fs::remove_file(file)?;
    let (user, cluster) = start(&[])?;
    read(&user, "before").await?.refused(400, "security.secrets.key")?;
    user.put("/secrets/meanwhile", "value").await?.ok()?;
    drop(cluster);
    let (user, cluster) = start(&["-D", &mislaid])?;
    read(&user, "before").await?.ok()?;
    read(&user, "meanwhile").await?.ok()?;
    drop(cluster);

    // A JobManager may get other members, which would not have the folder's key.
    let own = ["jobmanager", "--listen", "127.0.0.1:0", "--rpc", "127.0.0.1:0", "--data-dir", &data.to_string_lossy()]
        .map(str::to_owned);
    let process = Process::start(folder.path(), "jobmanager", &own)?;
    let user = User::new(&process.announced("http://")?, "unused")?;
    let listed = wait::until("a leader", async || Ok(user.get("/secrets").await?.ok().ok())).await?;
    assert_eq!(listed["enabled"], false);
    user.put("/secrets/after", "value").await?.refused(409, "security.secrets.key")
}

#[tokio::test]
async fn a_cluster_answers_below_its_path_prefix_and_without_it() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["-D", "rest.path-prefix=/data/millrace/"])?;
    let get = async |path: &str| reqwest::get(format!("http://{}{path}", cluster.address())).await;
    for (path, status) in
        [("/data/millrace/v1/files?recursive=true", 200), ("/files", 200), ("/data/millracefiles", 404)]
    {
        assert_eq!(get(path).await?.status(), status, "{path}");
    }
    let page = get("/data/millrace").await?;
    assert_eq!(page.url().path(), "/data/millrace/");
    assert!(page.text().await?.contains("<html"));
    Ok(())
}

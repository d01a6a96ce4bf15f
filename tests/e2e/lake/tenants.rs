//! A tenant reaches its own bucket with its own key, and nothing of the cluster's.

use anyhow::{Result, ensure};
use millrace_test_servers::S3Server;
use millrace_tests::hosted::{Hosted, grant};
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use serde_json::json;

use super::harness::refused;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_tenant_needs_a_grant_and_a_key_of_its_own() -> Result<()> {
    let server = S3Server::start()?;
    let options = [
        format!("s3.endpoint={}", server.endpoint()),
        "s3.path.style.access=true".to_owned(),
        format!("execution.checkpointing.dir={}", server.prefix("cluster/checkpoints")),
    ];
    let key = [("AWS_ACCESS_KEY_ID", S3Server::ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", S3Server::SECRET_KEY)];
    let environment = key.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let hosted = Hosted::start_in(&options.each_ref().map(String::as_str), environment)?;
    let user = hosted.tenant("acme").await?;
    let anonymous = format!("s3 = {{ endpoint = {:?} }}", server.endpoint());
    let signed = anonymous.replace('}', ", access-key = { secret = \"id\" }, secret-key = { secret = \"key\" } }");
    let write = async |folder: &str, s3: &str| {
        let options = format!("path = {:?}, {s3}", server.prefix(folder));
        let settings = vec![("restart-strategy.type", "none")];
        let pipe = Pipe::new(("datagen", "kind = \"sequence\", rows = 3"), ("file", &options));
        user.wait_finished(&user.start(pipe, Run { options: settings, ..Run::default() }).await?).await
    };
    let read = async |path: &str, s3: &str| {
        user.collect(("file", &format!("paths = [{:?}], {s3}", server.prefix(path))), "raw").await
    };

    refused(write("cluster/out", &signed).await, "is not allowed")?;
    grant(&hosted.admin, "acme", json!({ "http": [server.endpoint()] })).await?;
    refused(write("cluster/out", &anonymous).await, "403")?;
    refused(write("cluster/out", &signed).await, "\"id\"")?;
    user.put("/secrets/id", S3Server::ACCESS_KEY).await?.ok()?;
    user.put("/secrets/key", S3Server::SECRET_KEY).await?.ok()?;
    write("cluster/out", &signed).await?;

    // This job leaves a checkpoint beside the tenant's folder.
    let settings = vec![("execution.checkpointing.interval", "1 h")];
    let job = user.start(Pipe::IDLE, Run { options: settings, ..Run::default() }).await?;
    user.wait_running(&job).await?;
    millrace_tests::checkpoints::take(&user, &job).await?;
    ensure!(read("cluster", &signed).await? == ["0", "1", "2"]);
    for path in ["cluster/checkpoints", "cluster/checkpoints/acme/*"] {
        refused(read(path, &signed).await, "the cluster keeps its own files there")?;
    }
    refused(write("cluster/checkpoints/x", &signed).await, "the cluster keeps its own files there")?;
    refused(write("cluster/out/../checkpoints", &signed).await, "\"..\"")?;
    // The server would take this path's bucket for a folder of the bucket in the host's name.
    let by_host = format!(
        "paths = [\"s3://cluster/checkpoints\"], s3 = {{ endpoint = \"http://{}.localhost\" }}",
        S3Server::BUCKET
    );
    refused(user.collect(("file", &by_host), "raw").await, "the cluster keeps its own files there")?;
    let in_upper_case = format!("paths = [\"s3://{}/cluster/checkpoints\"], {signed}", S3Server::BUCKET.to_uppercase());
    refused(user.collect(("file", &in_upper_case), "raw").await, "the cluster keeps its own files there")?;
    ensure!(!hosted.cluster.log()?.contains(S3Server::SECRET_KEY));
    Ok(())
}

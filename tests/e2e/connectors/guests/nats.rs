//! The source and the sink `nats`, with TLS and a password. nats-py is the other client.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use millrace_test_servers::Broker;
use millrace_tests::cluster::Cluster;
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::process::run_to_end;
use millrace_tests::{checkpoints, python, repository, rows};
use serde_json::json;

use super::{add_file, lines, once, refusal, restarting, rows_with};

/// A server with the stream `events`, and a cluster that knows its password.
struct Setup {
    broker: Broker,
    cluster: Cluster,
    authority: PathBuf,
}

impl Setup {
    async fn start(folder: &Path) -> Result<Self> {
        let (made, text) = run_to_end(&["certs", &folder.join("certs").to_string_lossy()])?;
        ensure!(made, "{text}");
        let file = |name: &str| folder.join("certs/rest").join(name).display().to_string();
        let (certificate, key) = (file("tls.crt"), file("tls.key"));
        let arguments = ["--tls", "--tlscert", &certificate, "--tlskey", &key, "--user", "me", "--pass", "open-sesame"];
        let secrets = [("MILLRACE_SECRET_RIGHT", "open-sesame"), ("MILLRACE_SECRET_WRONG", "abracadabra")];
        let cluster =
            Cluster::start_in(folder, &["--file-root", "/"], secrets.map(|(a, b)| (a.into(), b.into())).into())?;
        let setup = Self { broker: Broker::nats(folder, &arguments)?, cluster, authority: file("ca.crt").into() };
        setup.client(&["create"], &[]).map(|_| setup)
    }

    fn client(&self, command: &[&str], lines: &[String]) -> Result<String> {
        let program = repository::root().join("tests/e2e/connectors/guests/jetstream.py").display().to_string();
        let server = [&program, &self.broker.port.to_string(), &*self.authority.to_string_lossy()];
        Ok(String::from_utf8(python::run(&[&server, command].concat(), lines.join("\n").as_bytes())?)?)
    }

    /// Returns the options that connect to the server.
    fn options(&self, secret: &str) -> String {
        let (port, authority) = (self.broker.port, &self.authority);
        format!(
            r#"url = "tls://localhost:{port}", user = "me", password = {{ secret = "{secret}" }}, tls = {{ authorities = {authority:?} }}"#
        )
    }
}

#[tokio::test]
async fn the_source_reads_each_message_once_and_reports_dropped_ones() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (mut setup, output) = (Setup::start(folder.path()).await?, folder.path().join("out"));
    let bundle = |connection: &str, further: &str, output: &Path| {
        let from = format!(r#"{connection}, stream = "events", subject = "events.wanted"{further}"#);
        Pipe::new(("nats", &from), ("file", &format!("path = {output:?}"))).write(folder.path())
    };
    let refused = refusal(&setup.cluster, &bundle(&setup.options("wrong"), "", &output)?, once()).await;
    assert!(refused.contains("Authorization Violation") && !refused.contains("abracadabra"), "{refused}");
    let untrusted = format!(r#"url = "tls://localhost:{}""#, setup.broker.port);
    assert!(refusal(&setup.cluster, &bundle(&untrusted, "", &output)?, once()).await.contains("TLS handshake"));

    let (right, all) = (setup.options("right"), [lines(0..3_000), lines(3_000..6_000), lines(6_000..7_000)].concat());
    setup.client(&["publish"], &all[..3_000])?;
    let job = setup.cluster.run(&bundle(&right, "", &output)?, restarting()).await?;
    rows_with(&output, &all[..1]).await?;
    setup.client(&["publish"], &all[3_000..6_000])?;
    setup.cluster.kill_and_restart()?;
    // An update between two restarts changes the time at which the stream claims to have been created.
    setup.broker.restart()?;
    setup.client(&["update"], &[])?;
    setup.broker.restart()?;
    setup.client(&["publish"], &all[6_000..])?;
    assert!(rows_with(&output, &all).await? == all);
    let savepoint = checkpoints::stop_at_last(&setup.cluster, &job, &folder.path().join("savepoints")).await?;

    // The stream's last message is of another subject.
    let copy = folder.path().join("copy");
    let earlier = setup.client(&["consumers"], &[])?;
    let job = setup.cluster.run(&bundle(&right, ", bounded = true", &copy)?, Run::default()).await?;
    setup.cluster.wait_finished(&job).await?;
    assert!(rows::sorted_rows(&copy)? == all);
    assert!(
        setup.client(&["consumers"], &[])?.split_whitespace().all(|name| earlier.contains(name)),
        "a consumer is left"
    );

    let from = format!(r#"{right}, stream = "events", subject = "events.none", bounded = true"#);
    let nothing =
        Pipe { partitioning: "rebalance", ..Pipe::new(("nats", &from), ("discard", "")) }.write(folder.path())?;
    // The source waits for a checkpoint, which must not wait for its interval.
    let rare = Run { options: vec![("execution.checkpointing.interval", "1 h")], ..Run::default() };
    setup.cluster.wait_finished(&setup.cluster.run(&nothing, rare).await?).await?;

    let as_json = |further: &str| {
        let from = format!(r#"{right}, stream = "events", subject = "events.wanted", bounded = true{further}"#);
        let to = format!("path = {:?}", folder.path().join("json"));
        Pipe { format: "json", ..Pipe::new(("nats", &from), ("file", &to)) }.write(folder.path())
    };
    setup.client(&["publish"], &["[1]".to_owned()])?;
    assert!(setup.cluster.wait_failed(&setup.cluster.run(&as_json("")?, once()).await?).await?.contains("is not JSON"));
    setup.cluster.wait_finished(&setup.cluster.run(&as_json(r#", undecodable = "skip""#)?, once()).await?).await?;
    assert_eq!(rows::sorted_rows(&folder.path().join("json"))?, ["[1]"]);

    setup.client(&["publish"], &["dropped".to_owned()])?;
    setup.client(&["purge"], &[])?;
    let kept = ["kept".to_owned()];
    setup.client(&["publish"], &kept)?;
    let job = setup.cluster.run(&bundle(&right, "", &output)?, Run { from: Some(&savepoint), ..once() }).await?;
    assert!(setup.cluster.wait_failed(&job).await?.contains("has dropped its messages"));
    let skipping = bundle(&right, r#", lost-messages = "skip""#, &output)?;
    setup.cluster.run(&skipping, Run { from: Some(&savepoint), ..once() }).await?;
    assert_eq!(rows_with(&output, &kept).await?.len(), all.len() + 1);
    Ok(())
}

#[tokio::test]
async fn the_source_outlasts_a_purge_of_other_subjects_and_notices_a_new_stream() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (setup, all) = (Setup::start(folder.path()).await?, lines(0..300));
    let run = async |start: &str, from: Option<&str>| {
        let options =
            format!(r#"{}, stream = "events", subject = "events.wanted", start = "{start}""#, setup.options("right"));
        let to = format!("path = {:?}", folder.path().join(start));
        let bundle = Pipe::new(("nats", &options), ("file", &to)).write(folder.path())?;
        setup.cluster.run(&bundle, Run { from, ..once() }).await
    };
    setup.client(&["publish"], &all[..100])?;
    let earliest = run("earliest", None).await?;
    rows_with(&folder.path().join("earliest"), &all[..100]).await?;
    setup.client(&["publish"], &all[100..200])?;
    setup.client(&["purge", "events.other"], &[])?;
    setup.client(&["publish"], &all[200..])?;
    assert!(rows_with(&folder.path().join("earliest"), &all).await? == all);

    // The second job has read nothing that it could compare with the new stream, which is longer than the old one.
    let mut savepoints = Vec::new();
    for (start, job) in [("earliest", earliest), ("latest", run("latest", None).await?)] {
        savepoints.push((start, checkpoints::stop_at_last(&setup.cluster, &job, &folder.path().join("saved")).await?));
    }
    setup.client(&["delete"], &[])?;
    setup.client(&["create"], &[])?;
    setup.client(&["publish"], &lines(0..400))?;
    for (start, savepoint) in &savepoints {
        let failure = setup.cluster.wait_failed(&run(start, Some(savepoint)).await?).await?;
        assert!(failure.contains("was created again"), "{start}: {failure}");
    }
    Ok(())
}

#[tokio::test]
async fn the_sink_waits_for_the_stream_which_drops_repeated_ids() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (setup, input) = (Setup::start(folder.path()).await?, folder.path().join("in"));
    let records: Vec<String> =
        lines(0..2_000).iter().map(|line| json!({ "id": line[..7], "line": line }).to_string()).collect();
    add_file(&input, "a", &records)?;
    let run = async |subject: &str| {
        let to = format!(r#"{}, subject = "{subject}", id-field = "id""#, setup.options("right"));
        let from = format!("paths = [{input:?}]");
        setup.cluster.run(&Pipe::new(("file", &from), ("nats", &to)).write(folder.path())?, once()).await
    };
    for _ in 0..2 {
        setup.cluster.wait_finished(&run("events.a").await?).await?;
    }
    assert!(setup.client(&["read", "events.a"], &[])?.lines().eq(&records));
    assert!(setup.cluster.wait_failed(&run("nowhere").await?).await?.contains("no stream has that subject"));
    Ok(())
}

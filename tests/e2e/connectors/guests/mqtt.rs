//! The source and the sink `mqtt`, with Mosquitto's defaults and its own clients.

use std::fs::File;
use std::process::Command;

use anyhow::{Result, ensure};
use millrace_test_servers::Broker;
use millrace_tests::cluster::Cluster;
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::{checkpoints, wait};
use serde_json::{Value, json};

use super::{add_file, lines, once, refusal, restarting, rows_with};

fn publish(broker: &Broker, lines: &[String]) -> Result<()> {
    let folder = tempfile::tempdir()?;
    add_file(folder.path(), "lines", lines)?;
    let mut command = Command::new("mosquitto_pub");
    command.args(["-h", "127.0.0.1", "-p", &broker.port.to_string(), "-q", "1", "-t", "in/a", "-l"]);
    ensure!(command.stdin(File::open(folder.path().join("lines"))?).status()?.success());
    Ok(())
}

#[tokio::test]
async fn the_source_loses_nothing_and_reports_a_lost_session() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (mut broker, output) = (Broker::mosquitto(folder.path(), "")?, folder.path().join("out"));
    let mut cluster = Cluster::start(folder.path(), &["--file-root", "/"])?;
    let url = format!("url = \"mqtt://127.0.0.1:{}\"", broker.port);
    let bundle = |further: &str| {
        let from = format!(r#"{url}, topics = ["in/+"], client-id = "job"{further}"#);
        Pipe::new(("mqtt", &from), ("file", &format!("path = {output:?}"))).write(folder.path())
    };
    // Mosquitto keeps this one for the first subscriber, and its arrival shows that the job has subscribed.
    Broker::client(
        "mosquitto_pub",
        &["-h", "127.0.0.1", "-p", &broker.port.to_string(), "-q", "1", "-t", "in/b", "-r", "-m", "!"],
    )?;
    let mut all = vec!["!".to_owned()];
    // No checkpoint completes by itself, so all messages stay unacknowledged, far beyond Mosquitto's 20 and 1,000.
    let mut rare = restarting();
    rare.options[0].1 = "1 h";
    let job = cluster.run(&bundle("")?, rare).await?;
    cluster.wait_running(&job).await?;
    wait::until("the retained message", async || {
        checkpoints::take(&cluster, &job).await?;
        Ok((millrace_tests::rows::sorted_rows(&output).unwrap_or_default() == all).then_some(()))
    })
    .await?;
    // They exceed the buffers of the sockets, so a newer Mosquitto drops packets when it sends them again.
    all.extend(lines(0..3_000).into_iter().map(|line| line + &"x".repeat(4_000)));
    publish(&broker, &all[1..])?;
    cluster.kill_and_restart()?;
    // Only a checkpoint lets the source acknowledge, and connect again for what was dropped.
    wait::until("the messages that were not acknowledged", async || {
        cluster.wait_running(&job).await?;
        checkpoints::take(&cluster, &job).await?;
        let mut rows = millrace_tests::rows::sorted_rows(&output)?;
        rows.dedup();
        Ok((rows == all).then_some(()))
    })
    .await?;
    let savepoint = checkpoints::stop_at_last(&cluster, &job, &folder.path().join("first")).await?;
    all.extend(lines(3_000..3_500));
    publish(&broker, &all[3_001..])?;
    let job = cluster.run(&bundle("")?, Run { from: Some(&savepoint), ..once() }).await?;
    let mut rows = rows_with(&output, &all).await?;
    rows.dedup();
    assert!(rows == all, "{} distinct rows", rows.len());

    // Without persistence, Mosquitto forgets its sessions. A second attempt must notice that, too.
    let savepoint = checkpoints::stop_at_last(&cluster, &job, &folder.path().join("second")).await?;
    broker.restart()?;
    for _ in 0..2 {
        let job = cluster.run(&bundle("")?, Run { from: Some(&savepoint), ..once() }).await?;
        assert!(cluster.wait_failed(&job).await?.contains("has lost the session"));
    }
    Broker::client(
        "mosquitto_pub",
        &["-h", "127.0.0.1", "-p", &broker.port.to_string(), "-t", "in/c", "-r", "-m", "again"],
    )?;
    let skipping = bundle(r#", lost-messages = "skip", envelope = true"#)?;
    cluster.run(&skipping, Run { from: Some(&savepoint), ..once() }).await?;
    rows_with(&output, &[r#"{"payload":"again","retain":true,"topic":"in/c"}"#.to_owned()]).await?;

    let closed =
        Pipe::new(("mqtt", r#"url = "mqtt://me:hunter2@127.0.0.1", topics = ["a"], client-id = "b""#), ("discard", ""));
    let refused = refusal(&cluster, &closed.write(folder.path())?, once()).await;
    assert!(refused.contains("mqtt://HOST:PORT") && !refused.contains("hunter2"), "{refused}");
    Ok(())
}

#[tokio::test]
async fn the_sink_publishes_each_envelope_to_its_topic() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (broker, input) = (Broker::mosquitto(folder.path(), "")?, folder.path().join("in"));
    let cluster = Cluster::start(folder.path(), &["--file-root", "/"])?;
    let port = broker.port.to_string();
    let subscribe = |further: &[&str]| {
        let session = ["-h", "127.0.0.1", "-p", &port, "-q", "1", "-t", "out/#", "-c", "-i", "reader"];
        Broker::client("mosquitto_sub", &[&session, further].concat())
    };
    subscribe(&["-E"])?;
    let payloads: Vec<Value> = lines(0..900).into_iter().map(Value::from).chain([json!({ "a": [1] })]).collect();
    let envelope = |(at, payload)| json!({ "topic": format!("out/{}", at % 3), "payload": payload }).to_string();
    add_file(&input, "a", &payloads.iter().enumerate().map(envelope).collect::<Vec<_>>())?;
    let (from, to) = (format!("paths = [{input:?}]"), format!("url = \"mqtt://127.0.0.1:{port}\""));
    let job = cluster.run(&Pipe::new(("file", &from), ("mqtt", &to)).write(folder.path())?, Run::default()).await?;
    cluster.wait_finished(&job).await?;
    let shown = |(at, payload): (usize, &Value)| {
        format!("out/{} {}\n", at % 3, payload.as_str().map_or_else(|| payload.to_string(), str::to_owned))
    };
    let expected: String = payloads.iter().enumerate().map(shown).collect();
    assert!(subscribe(&["-v", "-C", &payloads.len().to_string(), "-W", "60"])? == expected);

    // Without input or checkpoints, only the ticker can notice that the broker has gone.
    let from = format!(r#"paths = [{:?}], monitor-interval = "1 h""#, folder.path().join("in"));
    let to = format!(r#"{to}, version = "3.1.1""#);
    let job = cluster.run(&Pipe::new(("file", &from), ("mqtt", &to)).write(folder.path())?, Run::default()).await?;
    subscribe(&["-C", &payloads.len().to_string(), "-W", "60"])?;
    drop(broker);
    assert!(cluster.wait_failed(&job).await?.contains("127.0.0.1"));
    Ok(())
}

/// The broker takes a user's name for its client id, so any further login of the job would end the session.
#[tokio::test]
async fn the_source_takes_over_a_session_and_reads_only_its_own_topics() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = Broker::mosquitto(folder.path(), "use_username_as_clientid true\n")?;
    let cluster = Cluster::start(folder.path(), &["--file-root", "/"])?;
    let port = broker.port.to_string();
    let server = ["-h", "127.0.0.1", "-p", &port, "-q", "2"];
    let publish = |topic: &str, text: &str| {
        Broker::client("mosquitto_pub", &[&server[..], &["-u", "sensor", "-t", topic, "-m", text]].concat())
    };
    for (user, version) in [("new", "5"), ("old", "3.1.1")] {
        let output = folder.path().join(user);
        let bundle = |topics: &str| {
            let from = format!(
                r#"url = "mqtt://127.0.0.1:{port}", user = "{user}", client-id = "{user}", version = "{version}", topics = [{topics}]"#
            );
            Pipe::new(("mqtt", &from), ("file", &format!("path = {output:?}"))).write(folder.path())
        };
        let session = [&server[..], &["-u", user, "-i", user, "-c"]].concat();
        Broker::client(
            "mosquitto_sub",
            &[&session[..], &["-t", "prod", "-t", "test/#", "-t", "other", "-E"]].concat(),
        )?;
        [("other", "x"), ("prod", "1"), ("test/a", "2")]
            .iter()
            .try_for_each(|(topic, text)| publish(topic, text).map(drop))?;
        let job = cluster.run(&bundle(r#""prod", "test/#""#)?, once()).await?;
        let mut expected = vec!["1".to_owned(), "2".to_owned()];
        rows_with(&output, &expected).await?;
        let savepoint = checkpoints::stop_at_last(&cluster, &job, &folder.path().join("savepoints")).await?;

        [("test/b", "y"), ("prod", "3")].iter().try_for_each(|(topic, text)| publish(topic, text).map(drop))?;
        let job = cluster.run(&bundle(r#""prod""#)?, Run { from: Some(&savepoint), ..once() }).await?;
        expected.push("3".to_owned());
        let mut rows = rows_with(&output, &expected).await?;
        rows.dedup();
        assert_eq!(rows, expected);
        checkpoints::stop_at_last(&cluster, &job, &folder.path().join("savepoints")).await?;

        // The session no longer has the other subscriptions. The broker may repeat the five earlier messages, if the stop has
        // cut their acknowledgements off.
        let messages = [&[("test/c", "z of test"), ("other", "z of other")][..], &[("prod", "4"); 6]].concat();
        messages.iter().try_for_each(|(topic, text)| publish(topic, text).map(drop))?;
        let read = Broker::client("mosquitto_sub", &[&session[..], &["-t", "prod", "-C", "6", "-W", "60"]].concat())?;
        assert!(read.ends_with("4\n") && !read.contains('z'), "{version}: {read}");
    }
    Ok(())
}

//! The Kafka connector against a real broker, with another client that shows what readers of committed records see.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use millrace_client::api::TenantGrants;
use millrace_client::{Client, ClientOptions};
use millrace_tests::checkpoints;
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::expected::Expected;
use millrace_tests::jobs::Jobs;
use millrace_tests::kafka_broker::{KafkaBroker, PASSWORD, USER};
use millrace_tests::native_bundle::write_bundle;
use millrace_tests::processes::Processes;
use millrace_tests::repository;
use millrace_tests::rows::sorted_rows;
use millrace_tests::wait;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

#[tokio::test]
async fn wordcount_reads_and_writes_topics_as_it_does_files() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::shared().await?;
    let cluster = Cluster::start(folder.path(), &["--slots", "2"])?;
    let text = "to be or not to be\n\nthat is the question\n".repeat(500);
    let file = folder.path().join("text");
    let counts = folder.path().join("counts");
    std::fs::write(&file, &text)?;
    let [lines_topic, counts_topic, their_topic] = ["lines", "counts", "theirs"].map(|name| broker.topic(name));
    broker.write(&lines_topic, text.lines()).await?;
    let file = file.to_str().context("a path")?;
    let counts = counts.to_str().context("a path")?;
    let topics = [broker.url(&lines_topic), broker.url(&counts_topic)];
    for [input, output] in [[file, counts], [&topics[0], &topics[1]]] {
        let run = Run { args: vec!["--input", input, "--output", output], parallelism: 2, ..Run::default() };
        let job = cluster.run(&repository::bundle("wordcount")?, run).await?;
        cluster.wait_finished(&job).await?;
    }
    let rows = broker.committed(&counts_topic)?;
    assert_eq!(rows, sorted_rows(counts.as_ref())?);
    assert!(rows.contains(&"be,1000".to_owned()), "{rows:?}");

    cluster.client.add_tenant("acme").await?;
    let options = ClientOptions { tenant: Some("acme".to_owned()), ..ClientOptions::default() };
    let acme = Jobs { client: Client::new(cluster.client.base_url(), &options)? };
    let output = broker.url(&their_topic);
    let run = Run { args: vec!["--input", &topics[0], "--output", &output], parallelism: 1, ..Run::default() };
    let refused = acme.run(&repository::bundle("wordcount")?, run.clone()).await.unwrap_err().to_string();
    assert!(refused.contains("millrace tenant allow"), "{refused}");
    let grants = TenantGrants { kafka: vec![broker.address()], ..TenantGrants::default() };
    cluster.client.set_grants("acme", &grants).await?;
    let job = acme.run(&repository::bundle("wordcount")?, run).await?;
    acme.wait_finished(&job).await?;
    assert_eq!(broker.committed(&their_topic)?, rows);
    assert!(broker.is_readable(&counts_topic).await? && broker.is_readable(&their_topic).await?);
    Ok(())
}

/// The jobs that `just bench kafka` measures, on more values than fit into one batch.
#[tokio::test]
async fn values_are_mapped_as_bytes_and_as_strings() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::shared().await?;
    let cluster = Cluster::start(folder.path(), &["--slots", "1"])?;
    let values: Vec<_> = (0..20_000).map(|number| format!("{number} {}", "café ".repeat(number % 60))).collect();
    let [from, to] = ["values", "copies"].map(|name| broker.topic(name));
    broker.write(&from, values.iter().map(String::as_str)).await?;
    let input = broker.url(&from);
    let output = broker.url(&to);
    for query in ["copy-bytes", "copy"] {
        let args = vec!["--query", query, "--input", &input, "--output", &output];
        let job = cluster.run(&repository::bundle("nexmark")?, Run { args, parallelism: 1, ..Run::default() }).await?;
        cluster.wait_finished(&job).await?;
    }
    let mut expected: Vec<_> = values.iter().chain(&values).map(|value| value.to_ascii_uppercase()).collect();
    expected.sort_unstable();
    let copies = broker.committed(&to)?;
    assert!(copies == expected, "{} copies of {} values", copies.len(), values.len());
    Ok(())
}

/// Records per second written to the growing topic.
const RATE: u64 = 4_000;

/// How long the topic grows by default, in seconds. An environment variable overrides this.
const SECONDS: u64 = 20;
const SECONDS_VARIABLE: &str = "MILLRACE_KAFKA_SECONDS";

/// Pause between two faults.
const PAUSE: Duration = Duration::from_secs(2);

/// Faults of a job that copies between topics, used in turn.
#[derive(Debug, Clone, Copy)]
enum Harm {
    TaskManager,
    Leader,
    Broker,
    /// The job stops with a savepoint, and resumes with this many subtasks.
    Rescale(u32),
}

const HARMS: [Harm; 5] = [Harm::TaskManager, Harm::Rescale(2), Harm::Broker, Harm::Leader, Harm::Rescale(4)];

const OPTIONS: [(&str, &str); 4] = [
    ("execution.checkpointing.interval", "500 ms"),
    ("restart-strategy.type", "fixed-delay"),
    ("restart-strategy.fixed-delay.attempts", "1000"),
    ("restart-strategy.fixed-delay.delay", "100 ms"),
];

/// One job writes a topic; another one reads it and writes its results to a second topic. Meanwhile the TaskManagers,
/// the leading JobManager and the broker are killed.
#[tokio::test]
async fn each_record_counts_once_whatever_dies() -> Result<()> {
    let seconds = std::env::var(SECONDS_VARIABLE).map_or(Ok(SECONDS), |text| text.parse())?;
    let records = (RATE * seconds).to_string();
    let expected = Expected::of("q5", RATE * seconds, 2_000)?;
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::start(folder.path()).await?;
    let address = broker.address();
    // The reader is refused until its topic exists.
    broker.write("bids", []).await?;
    let mut cluster =
        Processes::start_group(folder.path(), 3, 3, 4, &["--kafka-broker", &address, "--file-root", "/"]).await?;
    let nexmark = repository::bundle("nexmark")?;
    let bids = broker.url("bids");
    let rows = broker.url("rows");
    let rate = RATE.to_string();
    let generated = ["--events", &records, "--events-per-second", "2000", "--rate", &rate];
    let args = [&["--query", "q0", "--output", &bids], &generated[..]].concat();
    let options = OPTIONS.to_vec();
    let writing = cluster.run(&nexmark, Run { args, parallelism: 4, options, ..Run::default() }).await?;
    checkpoints::wait_for(&cluster, &writing, |stats| stats.completed > 0).await?;

    let args = vec!["--query", "q5", "--follow", "--input", &bids, "--output", &rows];
    let query = Run { args, parallelism: 4, options: OPTIONS.to_vec(), ..Run::default() };
    let mut reading = cluster.run(&nexmark, query.clone()).await?;
    for (turn, harm) in HARMS.iter().cycle().enumerate() {
        if cluster.client.status(&writing).await.is_ok_and(|status| status.status.is_terminal()) {
            break;
        }
        tokio::time::sleep(PAUSE).await;
        match harm {
            Harm::TaskManager => {
                let victim = cluster.running(&reading).await?;
                cluster.kill_task_manager(victim)?;
                cluster.add_task_manager()?;
            }
            Harm::Leader => cluster.restart_job_manager().await?,
            Harm::Broker => broker.kill_and_restart()?,
            Harm::Rescale(parallelism) => {
                let savepoints = folder.path().join(format!("savepoints-{turn}"));
                let savepoint = match checkpoints::stop_at_last(&cluster, &reading, &savepoints).await {
                    Ok(savepoint) => savepoint,
                    Err(error) => bail!("{error}; it failed before: {:?}", cluster.failure(&reading).await),
                };
                // A job is refused while its broker is still starting.
                broker.is_readable("bids").await?;
                let run = Run { from: Some(&savepoint), parallelism: *parallelism, ..query.clone() };
                reading = cluster.run(&nexmark, run).await?;
            }
        }
    }
    cluster.wait_finished(&writing).await?;
    // The lag counts only records whose commit markers have arrived.
    let caught_up =
        async || Ok((broker.is_readable("bids").await? && broker.lag("bids", "nexmark").await? == 0).then_some(()));
    wait::until("the query to read all", caught_up).await?;
    // The job may still be recovering from the last fault.
    checkpoints::drain_at_last(&cluster, &reading, &folder.path().join("last")).await?;
    let rows = broker.committed("rows")?;
    let open = broker.open_transactions().await?;
    assert!(open.is_empty(), "{open:?} hold readers up");
    expected.compare(rows).map(drop)
}

/// Returns the graph of a bundle that copies one topic to another.
fn copying(from: &str, to: &str, properties: &str) -> String {
    format!(
        "[graph.nodes.from]\nnative-source = {{ connector = \"kafka\", options = {{ topics = [\"{from}\"], stop = \"latest\", \
         properties = {{ {properties} }} }} }}\n\n\
         [graph.nodes.to]\nnative-sink = {{ connector = \"kafka\", options = {{ topic = \"{to}\", properties = {{ {properties} }} }} }}\n\n\
         [[graph.edges]]\nfrom = \"from\"\nto = \"to\"\npartitioning = \"forward\"\nformat = \"raw\"\n"
    )
}

#[tokio::test]
async fn passwords_and_certificates_are_checked_while_the_user_waits() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::shared().await?;
    let [from, to] = ["lines", "copies"].map(|name| broker.topic(name));
    broker.write(&from, ["one", "two"]).await?;
    let secrets = folder.path().join("secrets");
    std::fs::create_dir(&secrets)?;
    std::fs::write(secrets.join("right"), PASSWORD)?;
    std::fs::write(secrets.join("wrong"), "guessed-3")?;
    let option = format!("secrets.dir={}", secrets.display());
    let cluster = Cluster::start(folder.path(), &["-D", &option])?;
    let address = broker.secured_address();
    let authority = broker.authority();
    let properties = |secret: &str, authority: &str| {
        format!(
            "\"bootstrap.servers\" = \"{address}\", \"security.protocol\" = \"SASL_SSL\", \"sasl.mechanism\" = \"SCRAM-SHA-256\", \
             \"sasl.username\" = \"{USER}\", \"sasl.password\" = {{ secret = \"{secret}\" }}{authority}"
        )
    };
    let authority = format!(", \"ssl.truststore.certificates\" = {authority:?}");
    let refused = async |properties: &str| -> Result<String> {
        let bundle = write_bundle(folder.path(), &copying(&from, &to, properties))?;
        Ok(cluster.run(&bundle, Run::default()).await.err().context("it was accepted")?.to_string())
    };
    let wrong = refused(&properties("wrong", &authority)).await?;
    assert!(wrong.contains("rejected the credentials") && !wrong.contains("guessed-3"), "{wrong}");
    let missing = refused(&properties("none", &authority)).await?;
    assert!(missing.contains("no secret \"none\""), "{missing}");
    let stranger = refused(&properties("right", "")).await?;
    assert!(stranger.contains("TLS") && stranger.contains("truststore"), "{stranger}");
    let away = refused("\"bootstrap.servers\" = \"127.0.0.1:9\"").await?;
    assert!(away.contains("127.0.0.1:9 cannot be reached"), "{away}");

    let bundle = write_bundle(folder.path(), &copying(&from, &to, &properties("right", &authority)))?;
    let job = cluster.run(&bundle, Run::default()).await?;
    cluster.wait_finished(&job).await?;
    assert_eq!(broker.committed(&to)?, ["one", "two"]);
    Ok(())
}

/// Returns a graph that reads all topics that begin with `orders`, including later ones.
fn following(address: &str, orders: &str, dead: &str, copies: &str) -> String {
    let properties = format!("properties = {{ \"bootstrap.servers\" = \"{address}\" }}");
    format!(
        "[graph.nodes.from]\nnative-source = {{ connector = \"kafka\", options = {{ topic-pattern = \"{orders}*\", \
         start = \"latest\", discovery-interval = \"200 ms\", format = \"json\", undecodable = {{ topic = \"{dead}\" }}, {properties} }} }}\n\n\
         [graph.nodes.to]\nnative-sink = {{ connector = \"kafka\", options = {{ topic = \"{copies}\", guarantee = \"at-least-once\", \
         {properties} }} }}\n\n\
         [[graph.edges]]\nfrom = \"from\"\nto = \"to\"\npartitioning = \"forward\"\nformat = \"json\"\n"
    )
}

#[tokio::test]
async fn topics_that_come_later_are_read_in_every_format_and_what_cannot_be_read_is_kept() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let broker = KafkaBroker::shared().await?;
    let [orders, dead, copies] = ["orders", "dead", "copies"].map(|name| broker.topic(name));
    broker.write(&orders, ["0"]).await?;
    let cluster = Cluster::start(folder.path(), &["--slots", "2"])?;
    let bundle = write_bundle(folder.path(), &following(&broker.address(), &orders, &dead, &copies))?;
    let job = cluster.run(&bundle, Run { parallelism: 2, ..Run::default() }).await?;
    cluster.wait_running(&job).await?;
    let copied = async |count| {
        let arrived = async || Ok((broker.count(&copies).await? >= count).then_some(()));
        wait::until("the records to be copied", arrived).await
    };
    broker.write(&orders, ["1", "2", "3", "4"]).await?;
    copied(4).await?;
    // All records of a new topic are read, although the job started at the latest offsets.
    broker.write(&format!("{orders}-of-today"), ["5", "six", "7"]).await?;
    copied(6).await?;
    assert_eq!(broker.committed(&copies)?, ["1", "2", "3", "4", "5", "7"]);
    assert_eq!(broker.committed(&dead)?, ["six"]);
    let source = cluster.client.job(&job).await?.vertices.remove(0).id;
    let metric = "0.from.numRecordsInErrors,1.from.numRecordsInErrors";
    let counted = async || {
        let path = format!("/jobs/{job}/vertices/{source}/metrics?get={metric}");
        let (_, text) = cluster.client.raw(reqwest::Method::GET, &path, None).await?;
        Ok(text.contains("\"value\":\"1\"").then_some(()))
    };
    wait::until("the record to be counted", counted).await?;
    cluster.client.cancel(&job).await?;
    json_becomes_avro_and_json_again(folder.path(), broker, &cluster).await
}

/// Answers every request with a schema.
async fn serve_schema(listener: TcpListener) -> Result<()> {
    let body = r#"{"id": 7, "schema": "{\"type\": \"record\", \"name\": \"Order\", \"fields\": [{\"name\": \"id\", \"type\": \"int\"}]}"}"#;
    let answer = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}", body.len());
    loop {
        let (mut stream, _) = listener.accept().await?;
        // The content of the request does not matter.
        let _length = stream.read(&mut [0; 4096]).await?;
        stream.write_all(answer.as_bytes()).await?;
    }
}

async fn json_becomes_avro_and_json_again(folder: &Path, broker: &KafkaBroker, cluster: &Cluster) -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}", listener.local_addr()?);
    let grants = TenantGrants { http: vec![url.clone()], ..TenantGrants::default() };
    cluster.client.set_grants("default", &grants).await?;
    let registry = format!("schema-registry = {{ url = \"{url}\" }}");
    let server = tokio::spawn(serve_schema(listener));
    let avro = format!("format = \"avro-confluent\", {registry}");
    let orders = [r#"{"id":1}"#, r#"{"id":-2}"#, r#"{"id":300}"#];
    let [as_json, as_avro, again] = ["json", "avro", "again"].map(|name| broker.topic(name));
    broker.write(&as_json, orders).await?;
    for (from, source, to, sink) in
        [(&as_json, "format = \"json\"", &as_avro, avro.as_str()), (&as_avro, &avro, &again, "format = \"raw\"")]
    {
        let properties = format!("properties = {{ \"bootstrap.servers\" = \"{}\" }}", broker.address());
        let graph = format!(
            "[graph.nodes.from]\nnative-source = {{ connector = \"kafka\", options = {{ topics = [\"{from}\"], stop = \"latest\", \
             {source}, {properties} }} }}\n\n\
             [graph.nodes.to]\nnative-sink = {{ connector = \"kafka\", options = {{ topic = \"{to}\", {sink}, {properties} }} }}\n\n\
             [[graph.edges]]\nfrom = \"from\"\nto = \"to\"\npartitioning = \"forward\"\nformat = \"json\"\n"
        );
        let job = cluster.run(&write_bundle(folder, &graph)?, Run::default()).await?;
        cluster.wait_finished(&job).await?;
        wait::until("the records to be visible", async || Ok(broker.is_readable(to).await?.then_some(()))).await?;
    }
    let mut expected = orders.map(str::to_owned);
    expected.sort();
    assert_eq!(broker.committed(&again)?, expected);
    server.abort();
    Ok(())
}

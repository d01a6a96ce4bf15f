//! Checks the table of features in `sdk/README.md`, and runs the features that need a real broker or an upgrade.

use std::collections::BTreeMap;
use std::process::Command;

use anyhow::{Context, Result};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::project::Project;
use millrace_tests::{checkpoints, repository, wait};
use serde_json::json;

use crate::kafka::formats::serve;

/// Where the tests of each language are, in the order of the columns. Rust has many of them beside its source.
const TESTS: [&str; 6] =
    ["sdk/rust", "sdk/python/tests", "sdk/javascript/test", "sdk/go/sdktest", "sdk/java/test", "sdk/c/test"];

#[test]
fn the_tests_of_each_language_use_what_the_table_of_features_names() -> Result<()> {
    let page = std::fs::read_to_string(repository::root().join("sdk/README.md"))?;
    let table = page.split_once("| feature | Rust | Python | JavaScript | Go | Java | C |\n").context("the table")?.1;
    let mut unused = Vec::new();
    for row in table.lines().take_while(|line| !line.is_empty()) {
        for (cell, tests) in row.split('|').skip(2).zip(TESTS) {
            let Some(name) = cell.split('`').nth(1) else { continue };
            let mut search = Command::new("git");
            search.args(["grep", "--quiet", "--fixed-strings", "--word-regexp", name, "--", tests]);
            if !search.current_dir(repository::root()).status()?.success() {
                unused.push((name, tests));
            }
        }
    }
    assert_eq!(unused, []);
    Ok(())
}

/// Counts the Avro records of each key. Its state is a tuple, and what it writes shows whether that has become a list.
const COUNTING: &str = r#"
from millrace import application, kafka

def count(record, context):
    before = context.state or (0,)
    context.state = (before[0] + record["value"]["n"],)
    yield RESULT

@application
def counts(env, args):
    broker, avro = args.get("broker"), {"value": "avro-confluent", "schema_registry": {"url": args.get("registry")}}
    records = SOURCE
    records.key_by(lambda record: (record["value"]["user"], 1)).process(count, uid="count").write(SINK, uid="out")
"#;

/// The parts of [`COUNTING`] with JSON values, and with exact ones, which whole records need.
const PARTS: [[&str; 3]; 2] = [
    [
        r#"{"user": type(before).__name__, "n": context.state[0]}"#,
        r#"env.read(kafka.values(broker, args.get("from"), **avro), uid="in").map(lambda value: {"value": value})"#,
        r#"kafka.write_values(broker, args.get("to"), **avro)"#,
    ],
    [
        r#"{**record, "topic": TOPIC, "value": {"user": type(before).__name__, "n": context.state[0]}}"#,
        r#"env.read(kafka.records(broker, args.get("from"), key="bytes", **avro), uid="in")"#,
        r#"kafka.write_records(broker, args.get("to"), key="bytes", **avro)"#,
    ],
];

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_python_job_moves_to_exact_values_and_whole_kafka_records_with_its_state() -> Result<()> {
    let (folder, broker) = (tempfile::tempdir()?, KafkaBroker::shared().await?);
    let (from, to) = (broker.topic("visits"), broker.topic("counts"));
    let fields = json!([{"name": "user", "type": "string"}, {"name": "n", "type": "long"}]);
    let schema = json!({"id": 1, "schema": json!({"type": "record", "name": "Visit", "fields": fields}).to_string()});
    let paths = ["/schemas/ids/1".to_owned(), format!("/subjects/{to}-value/versions/latest")];
    let registry = serve(BTreeMap::from(paths.map(|path| (path, schema.clone())))).await?;
    let cluster = Cluster::start(folder.path(), &["--http-origin", &registry])?;
    let project = Project::new(folder.path(), "python", "counts")?;
    let manifest = std::fs::read_to_string(project.folder.join("millrace.toml"))?;
    let visit = r"{'key': b'\xff', 'value': b'\0\0\0\0\1\6ann\2', 'headers': [('trace', b'\xfe')]}";
    broker.python(&format!("create({from:?}); create({to:?})"))?;
    let (address, mut savepoint) = (broker.address(), None);
    for (([result, source, sink], values), written) in PARTS.into_iter().zip(["json", "exact"]).zip([2, 4]) {
        let application = COUNTING.replace("RESULT", result).replace("SOURCE", source).replace("SINK", sink);
        std::fs::write(project.folder.join("app.py"), application.replace("TOPIC", &format!("{to:?}")))?;
        std::fs::write(project.folder.join("millrace.toml"), manifest.replace("\"exact\"", &format!("{values:?}")))?;
        broker.python(&format!("send({from:?}, [{visit}] * 2)"))?;
        let args = vec!["--broker", &address, "--registry", &registry, "--from", &from, "--to", &to];
        let options = vec![("execution.checkpointing.interval", "100 ms")];
        let job =
            cluster.run(&project.build()?, Run { args, options, from: savepoint.as_deref(), ..Run::default() }).await?;
        let has_written =
            async || Ok((broker.python(&format!("answer(len(records({to:?})))"))? == written).then_some(()));
        wait::until("the counts", has_written).await?;
        savepoint = Some(checkpoints::stop_at_last(&cluster, &job, &folder.path().join(values)).await?);
    }
    broker.python(&format!(
        r"found = [(it.key(), it.value()[5:], it.headers() or []) for it in records({to:?})]
whole = lambda value: (b'\xff', value, [('trace', b'\xfe')])
assert found[2:] == [whole(b'\x08list\6'), whole(b'\x0atuple\x08')] and found[0] == (None, b'\x0atuple\2', []), found"
    ))?;
    Ok(())
}

//! The ways to use a program: on its own, in a bundle's graph, in an SDK's pipeline and from SQL.

use anyhow::Result;
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::repository;
use wasi_preview1_component_adapter_provider as adapters;

use super::shell::Shell;

const RECORDS: &str = "{\"k\":\"a\"}\n{\"k\":\"b\"}\n{\"k\":\"a\"}\n";

/// Copies stdin to stdout. The `iovec` at address 0 describes a buffer at address 16.
const COPY: &str = r#"(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "\10")
  (func (export "_start")
    (loop $again
      (i32.store (i32.const 4) (i32.const 4000))
      (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 4)))
      (if (i32.eqz (i32.load (i32.const 4))) (then return))
      (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
      (br $again))))"#;

const MATH: &str = r#"(module
  (func (export "times") (param i64 i32) (result i64) (i64.mul (local.get 0) (i64.extend_i32_s (local.get 1))))
  (func (export "root") (param f64) (result f64) (f64.sqrt (local.get 0))))"#;

#[test]
fn modules_and_components_copy_many_batches_exactly() -> Result<()> {
    let shell = Shell::start(&[])?;
    let module = wat::parse_str(COPY)?;
    let component = wit_component::ComponentEncoder::default()
        .module(&module)?
        .adapter(adapters::WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME, adapters::WASI_SNAPSHOT_PREVIEW1_COMMAND_ADAPTER)?
        .encode()?;
    shell.run("{ seq 30000; echo; seq -s ' ' 30000; } >in")?;

    for program in [module, component] {
        shell.write("copy.wasm", program)?;
        shell.run("millrace run copy.wasm --from in | cmp - in")?;
        shell.run("millrace run copy.wasm --from in --resident | cmp - in")?;
    }
    shell.fails("millrace run copy.wasm --from in --ok-exit 1", "every failure as status 1")
}

#[tokio::test]
async fn a_kafka_record_with_a_line_feed_never_becomes_two() -> Result<()> {
    let broker = KafkaBroker::shared().await?;
    let shell = Shell::start(&[])?;
    let topic_with = |name: &str, record: &str| {
        let topic = broker.topic(name);
        broker.python(&format!("create({topic:?})"))?;
        let url = format!("kafka://{}/{topic}", broker.address());

        // A transaction's records would become visible only some time after the job has ended.
        shell.write(name, serde_json::to_string(record)?)?;
        let output = format!("--to {url} --to-option guarantee=at-least-once");
        shell.run(&format!("millrace run probe.wasm --from {name} --calls {output} -- echo"))?;
        anyhow::Ok(url)
    };
    let text = topic_with("text", "one\ntwo")?;
    let json = topic_with("json", "[1,\n2]")?;

    let read = "millrace run probe.wasm --from-option stop=latest --from-option properties.client.id=7 --from";
    assert_eq!(shell.run(&format!("{read} {json} -- upper"))?, "[1, 2]\n");
    shell.fails(&format!("{read} {text} -- upper"), "contains a line feed")?;
    shell.fails(&format!("{read} {text} --calls --text --to out -- echo"), "would become two records")
}

#[test]
fn a_program_reads_only_its_own_files() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("in", "/data/7\n/../etc/passwd\n")?;
    shell.run("mkdir -p own/data; for n in $(seq 500); do printf $n >own/data/$n; done")?;

    let rest =
        "500 Asia/Tokyo [MILLRACE_PROTOCOL=1 PYTHONTZPATH=/usr/share/zoneinfo ZONEINFO=/usr/share/zoneinfo] true";
    let found = shell.run("millrace run probe.wasm --attach own/data --from in -- system")?;
    assert_eq!(found, format!("\"7\" {rest}\n\"\" {rest}\n"));
    Ok(())
}

#[test]
fn a_declared_program_fills_a_table_and_shows_its_state() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("in", RECORDS)?;
    let jobs = r#"
        owner = "test"
        [jobs.count]
        bundle = "probe.wasm"
        args = ["--from", "in", "--from-option", "monitor-interval=1s", "--key", "k", "--to", "table:counts",
            "--to-option", "schema=k STRING, n INT", "--to-option", "key=k", "--", "count"]"#;
    shell.write("jobs.toml", jobs)?;

    shell.run(
        "millrace apply --file jobs.toml; until curl -s $URL/tables/counts | grep '\"n\":2'; do sleep 0.1; done",
    )?;
    assert_eq!(shell.run("curl -s $URL/tables/counts | sort")?, "{\"k\":\"a\",\"n\":2}\n{\"k\":\"b\",\"n\":1}\n");

    let job = shell.run("curl -s $URL/jobs | grep -oE '[0-9a-f]{32}'")?;
    let state = shell.run(&format!("millrace state --operator program-by-k --key a {job}"))?;
    assert!(state.contains('2'), "{state}");
    Ok(())
}

#[test]
fn an_upgrade_keeps_the_wiring_and_rejects_another_key() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("in", RECORDS)?;
    let wiring = "probe.wasm --from stream:in --to stream:out";
    let job = shell.run(&format!("millrace run -d {wiring} --key k -- count | grep -oE '[0-9a-f]{{32}}'"))?;
    let job = job.trim();
    let post_until = |count: u32| {
        let wait = format!("until curl -s $URL/streams/out | grep '\"n\":{count}'; do sleep 0.1; done");
        shell.run(&format!("curl -sf --data-binary @in $URL/streams/in; {wait}"))
    };

    post_until(2)?;
    shell.fails(&format!("millrace upgrade {job} {wiring} --key . -- count"), "program-by-k")?;
    shell.fails(&format!("millrace upgrade {job} probe.wasm -- upper"), "the new program fails on recent records")?;
    shell.fails(&format!("millrace upgrade {job} {wiring} --key k --time nope -- count"), "no field 'nope'")?;
    shell.run(&format!("millrace upgrade {job} probe.wasm -- count-exit"))?;
    post_until(4)?;

    let start = "millrace run -d probe.wasm --from stream:in --to stream:upper -- upper";
    let job = shell.run(&format!("{start} | grep -oE '[0-9a-f]{{32}}'"))?;
    shell.run("until curl -sf $URL/streams/upper | grep K; do sleep 0.1; done")?;
    shell.write("trap.wasm", wat::parse_str(r#"(module (func (export "_start") unreachable))"#)?)?;
    shell.fails(&format!("millrace upgrade {} trap.wasm", job.trim()), "the new program fails on recent records")?;
    shell.fails("millrace run probe.wasm --from stream:in --to stream:in -- upper", "would read its own output")
}

#[test]
fn one_program_is_several_nodes_of_a_manifest() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("in", RECORDS)?;
    let manifest = r#"
        application = { name = "chain", version = "1" }
        components.probe.path = "probe.wasm"

        [graph]
        edges = [
            { from = "read", to = "upper", partitioning = "forward", format = "raw" },
            { from = "upper", to = "count", partitioning = "hash", format = "raw" },
            { from = "count", to = "again", partitioning = "hash", format = "json" },
            { from = "again", to = "print", partitioning = "forward", format = "json" },
        ]

        [graph.nodes]
        read.native-source = { connector = "file", options = { paths = ["HERE/in"] } }
        upper.operator = { component = "probe", config = "-- upper" }
        count = { parallelism = 2, operator = { component = "probe", config = "--key K -- count" } }
        again.operator = { component = "probe", config = "--key n --resident -- count" }
        print.native-sink.connector = "collect""#;
    shell.write("millrace.toml", manifest)?;

    shell.run("sed -i s#HERE#$PWD# millrace.toml; millrace build")?;
    let rows = shell.run("millrace run target/bundles/chain.mrb | grep '^{' | sort")?;
    assert_eq!(rows, "{\"k\":1,\"n\":1}\n{\"k\":1,\"n\":2}\n{\"k\":2,\"n\":1}\n");
    Ok(())
}

#[test]
fn a_python_pipeline_sends_records_through_a_keyed_program() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("in", RECORDS)?;
    let manifest = r#"
        application = { name = "mixed", version = "1", entry = "app" }
        components.app = { path = "app.wasm", runtime = "python", files = ["app.py"] }
        components.probe.path = "probe.wasm""#;
    let application = r#"
from millrace import application, files

@application
def mixed(env, args):
    counts = env.read(files.json(args.inputs)).via("probe", config="--key k -- count")
    counts.map(lambda row: row["k"] * row["n"]).write(files.write_lines(args.output))
"#;
    shell.write("millrace.toml", manifest)?;
    shell.write("app.py", application)?;

    let packages = format!("packages=$('{}/scripts/python' --packages)", repository::root().display());
    shell.run(&format!("{packages}; PYTHONPATH=$packages PATH=$packages/bin:$PATH millrace build"))?;
    shell.run("millrace run -p 2 target/bundles/mixed.mrb -- --input in --output out")?;
    assert_eq!(shell.run("sort out/*")?, "a\naa\nb\n");
    Ok(())
}

#[test]
fn sql_calls_programs_and_numeric_exports() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("math.wasm", wat::parse_str(MATH)?)?;
    let query = |functions: &str, script: &str| {
        shell.write("query.sql", script)?;
        let result = shell.run(&format!("millrace sql --functions {functions} -f query.sql --json"))?;
        anyhow::Ok(serde_json::from_str::<serde_json::Value>(&result)?["rows"].to_string())
    };

    let programs = "
        CREATE FUNCTION shout(s STRING) RETURNS STRING AS 'probe.lines -- upper';
        CREATE FUNCTION pair(a INT, b INT) RETURNS ARRAY<INT> AS 'probe.scalar -- echo';
        CREATE FUNCTION as_row(a INT, b STRING) RETURNS TABLE(x INT, y STRING) AS 'probe.table --resident -- echo';
        SELECT x, shout(y), pair(x, 7)[2] FROM (VALUES (1, 'a'), (2, NULL)) AS t(n, s), LATERAL TABLE(as_row(n, s));";
    assert_eq!(query("probe.wasm", programs)?, r#"[[1,"A",7],[2,null,7]]"#);

    let exports = "
        CREATE FUNCTION times(a BIGINT, b INT) RETURNS BIGINT AS 'math.times';
        CREATE FUNCTION root(a DOUBLE) RETURNS DOUBLE AS 'math.root';
        SELECT id, times(9007199254740993, n), root(n) FROM (VALUES (1, 4), (2, -1), (3, NULL)) AS t(id, n);";
    assert_eq!(query("math.wasm", exports)?, r#"[[1,36028797018963972,2],[2,-9007199254740993,"NaN"],[3,null,null]]"#);

    shell.write("query.sql", exports.replace("math.root", "math.sqrt"))?;
    shell.fails("millrace sql --functions math.wasm -f query.sql", "times, root")
}

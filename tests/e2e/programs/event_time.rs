//! Watermarks across savepoints and wrong timestamps. A program's windows are those of all SDKs; SQL has its own.

use anyhow::Result;

use super::shell::Shell;

/// A second in the year 2286.
const FUTURE: u64 = 9_999_999_999;

const PROGRAM: &str = "run probe.wasm --from stream:in --to stream:out --key k --time at --window tumbling:10s";

const QUERY: &str = "
    CREATE TABLE events (k STRING, `at` BIGINT, ts AS TO_TIMESTAMP_LTZ(`at`, 3), WATERMARK FOR ts AS ts)
        WITH ('connector' = 'stream', 'stream' = 'in', 'format' = 'json');
    CREATE TABLE counts (k STRING, first_at BIGINT, n BIGINT)
        WITH ('connector' = 'stream', 'stream' = 'out', 'format' = 'csv');
    INSERT INTO counts SELECT k, MIN(`at`), COUNT(*) FROM TUMBLE(TABLE events, DESCRIPTOR(ts), INTERVAL '10' SECOND)
        GROUP BY k, window_start, window_end;";

/// Starts a job with a command of `millrace`, and returns its id.
fn start(shell: &Shell, command: &str, options: &str) -> Result<String> {
    let arguments = if command == PROGRAM { "-- window" } else { "" };
    let command = format!("millrace {command} -d -D execution.checkpointing.interval=200ms {options} {arguments}");
    Ok(shell.run(&format!("{command} | grep -oE '[0-9a-f]{{32}}' | sed -n 1p"))?.trim().to_owned())
}

/// Stops a job, and returns the option that resumes it.
fn stop(shell: &Shell, job: &str, options: &str) -> Result<String> {
    let stopped = shell.run(&format!("millrace stop --json {options} {job} --savepoint-path $PWD/savepoints"))?;
    let stopped: serde_json::Value = serde_json::from_str(&stopped)?;
    Ok(format!("-D execution.state-recovery.path={}", stopped["location"]))
}

/// Appends records with these times to a stream, and waits for the window that starts at `awaited`. All are in seconds.
fn post(shell: &Shell, stream: &str, times: &[u64], awaited: u64) -> Result<()> {
    let records: Vec<_> = times.iter().map(|second| format!(r#"{{"k":"a","at":{second}000}}"#)).collect();
    shell.write("records", records.join("\n"))?;
    shell.run(&format!("curl -sf --data-binary @records $URL/streams/{stream}"))?;
    shell.run(&format!("until curl -s $URL/streams/out | grep a,{awaited}000,; do sleep 0.1; done"))?;
    Ok(())
}

fn wait_for_warning(shell: &Shell, job: &str, text: &str) -> Result<String> {
    shell.run(&format!("until curl -s $URL/jobs/{job}/accumulators | grep '{text}'; do sleep 0.1; done"))
}

fn recovers_from_a_future_timestamp(shell: &Shell, command: &str) -> Result<()> {
    let job = start(shell, command, "")?;
    post(shell, "in", &[10, 11, 20], 10)?;

    // The late record does not reopen its window after a rescale.
    let job = start(shell, command, &format!("{} -p 2", stop(shell, &job, "")?))?;
    post(shell, "in", &[12, 21, FUTURE], 20)?;
    wait_for_warning(shell, &job, "execution.state-recovery.watermark")?;

    let recovery = "-D execution.state-recovery.watermark=1970-01-01T00:00:30Z -D pipeline.max-future-timestamp=1h";
    let job = start(shell, command, &format!("{} {recovery}", stop(shell, &job, "")?))?;
    post(shell, "in", &[22, 40, FUTURE, 50], 40)?;
    let warnings = wait_for_warning(shell, &job, "1 timestamp was too far in the future")?;
    assert!(!warnings.contains("numFutureWatermarks"), "{warnings}");

    // The same options do not set the watermark back again.
    start(shell, command, &format!("{} {recovery}", stop(shell, &job, "")?))?;
    post(shell, "in", &[41, 51, 60], 50)?;
    assert_eq!(shell.run("curl -s $URL/streams/out")?, "a,10000,2\na,20000,2\na,40000,1\na,50000,2\n");
    Ok(())
}

#[test]
fn a_program_recovers_from_a_future_timestamp_and_its_closed_windows_stay_closed() -> Result<()> {
    recovers_from_a_future_timestamp(&Shell::start(&[])?, PROGRAM)
}

#[test]
fn a_query_recovers_from_a_future_timestamp_and_its_closed_windows_stay_closed() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("query.sql", QUERY)?;
    recovers_from_a_future_timestamp(&shell, "sql -f query.sql")
}

#[test]
fn a_drained_query_continues_its_files_with_its_last_real_watermark() -> Result<()> {
    let shell = Shell::start(&[])?;
    let files = "'connector' = 'filesystem', 'path' = 'in', 'source.monitor-interval' = '100 ms', 'format' = 'csv'";
    shell.write("query.sql", QUERY.replace("'connector' = 'stream', 'stream' = 'in', 'format' = 'json'", files))?;
    let wait_for = |row: &str| shell.run(&format!("until curl -s $URL/streams/out | grep {row}; do sleep 0.1; done"));

    // Only the drain reads the last line, which has no line ending.
    shell.run(r"mkdir in; printf 'a,10000\na,11000\na,20000\na,21000' > in/first")?;
    let job = start(&shell, "sql -f query.sql", "-p 2")?;
    wait_for("a,10000")?;
    let resume = stop(&shell, &job, "--drain")?;

    shell.run(r"printf 'a,12000\na,22000\na,30000\na,40000\n' > in/second")?;
    let job = start(&shell, "sql -f query.sql", &resume)?;
    wait_for("a,30000")?;
    assert_eq!(shell.run("curl -s $URL/streams/out")?, "a,10000,2\na,20000,2\na,22000,1\na,30000,1\n");

    let printed = shell.run(&format!("millrace cancel {job} 2>&1"))?;
    assert!(printed.contains("numLateRecordsDropped = 1"), "{printed}");
    Ok(())
}

#[test]
fn a_drained_job_resumes_with_the_same_or_a_new_source_and_its_last_real_watermark() -> Result<()> {
    let shell = Shell::start(&[])?;
    // The window has a task of its own, with no sink that would make it wait for the savepoint.
    let manifest = r#"
        application = { name = "counts", version = "1" }
        components.probe.path = "probe.wasm"

        [graph]
        edges = [
            { from = "INPUT", to = "count", partitioning = "hash", format = "raw" },
            { from = "count", to = "write", partitioning = "rebalance", format = "raw" },
        ]

        [graph.nodes]
        INPUT.native-source = { connector = "stream", options = { name = "INPUT" } }
        count.operator = { component = "probe", config = "--key k --time at --window tumbling:10s -- window" }
        write.native-sink = { connector = "stream", options = { name = "out" } }"#;
    let build = |input: &str| {
        shell.write("millrace.toml", manifest.replace("INPUT", input))?;
        shell.run("millrace build")
    };
    let command = "run target/bundles/counts.mrb";

    build("first")?;
    let job = start(&shell, command, "")?;
    post(&shell, "first", &[10, 11, 20], 10)?;
    let resume = stop(&shell, &job, "--drain")?;

    let job = start(&shell, command, &resume)?;
    post(&shell, "first", &[12, 30, 31, 40], 30)?;
    let resume = stop(&shell, &job, "--drain")?;

    build("second")?;
    start(&shell, command, &format!("{resume} -D execution.state-recovery.ignore-unclaimed-state=true"))?;
    post(&shell, "second", &[32, 50, 60], 50)?;
    assert_eq!(shell.run("curl -s $URL/streams/out")?, "a,10000,2\na,20000,1\na,30000,2\na,40000,1\na,50000,1\n");
    Ok(())
}

#[test]
fn timestamps_in_seconds_cause_a_warning_that_names_the_unit() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("query.sql", QUERY)?;
    shell.run(r#"curl -sf -d '{"k":"a","at":1711843200}' $URL/streams/in"#)?;

    for command in [PROGRAM, "sql -f query.sql"] {
        let job = start(&shell, command, "")?;
        wait_for_warning(&shell, &job, "timestamps look like seconds")?;
    }
    Ok(())
}

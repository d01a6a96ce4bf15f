//! What the operator bills: every meter moves, records count once, and the CSV files are safe in a spreadsheet.

use anyhow::{Context, Result, ensure};
use millrace_client::api::{ClusterJobs, ClusterUsage};
use millrace_tests::hosted::Hosted;
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::user::User;
use millrace_tests::{python, repository, side_by_side, wait};

const READ_CSV: &str = "import csv, json, sys; sys.stdin.reconfigure(newline=''); \
                        print(json.dumps(list(csv.reader(sys.stdin, strict=True))))";

/// The meters of a running job, and those of stored data, which is measured only once a minute.
const RUNNING: [&str; 10] = [
    "processor-seconds",
    "host-processor-seconds",
    "slot-seconds",
    "memory-gib-hours",
    "live-state-gib-hours",
    "state-gib-hours",
    "compile-seconds",
    "records",
    "bytes",
    "storage-writes",
];
const STORED: [&str; 3] = ["file-gib-hours", "savepoint-gib-hours", "stream-gib-hours"];

#[tokio::test]
async fn the_operator_can_bill_for_what_tenants_use() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    side_by_side!(
        &hosted,
        every_meter_moves,
        records_are_billed_once,
        a_purge_loses_no_usage,
        names_stay_text_in_a_spreadsheet
    )
}

async fn every_meter_moves(hosted: &Hosted) -> Result<()> {
    let (user, idle) = (hosted.tenant("busy").await?, hosted.tenant("idle").await?);
    let options = vec![("execution.checkpointing.interval", "500 ms")];
    let run = Run { args: vec!["--rate", "100", "--output", "files://rows"], options, ..Run::default() };
    let job = user.run(&repository::bundle("tally")?, run).await?;
    user.wait_running(&job).await?;
    user.savepoint(&job).await?;
    user.append("s", "a").await?;
    let stored = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { &STORED[..] } else { &[] };
    for meter in RUNNING.iter().chain(stored) {
        wait::until(&format!("{meter} to move"), async || {
            let usage = user.get("/tenants/busy/usage").await?.ok()?;
            Ok(usage["months"][0]["used"][*meter].as_f64().filter(|amount| *amount > 0.0))
        })
        .await?;
    }

    let usage = user.get("/tenants/busy/usage").await?.ok()?;
    for meter in RUNNING.iter().chain(&STORED) {
        let sum = |kind: &str| -> f64 {
            let rows = usage[kind].as_array().into_iter().flatten();
            rows.filter_map(|row| row["used"][*meter].as_f64()).sum()
        };
        ensure!((sum("months") - sum("jobs")).abs() <= 1e-9 * sum("months"), "{meter} does not add up: {usage}");
    }

    let nothing = idle.client.usage("idle").await?;
    ensure!(nothing.months.iter().all(|month| month.used == Default::default()), "{nothing:?}");
    for path in ["/tenants/busy/usage", "/tenants/busy/usage.csv", "/tenants/busy/usage/days"] {
        idle.get(path).await?.refused(404, "")?;
    }
    let all: ClusterJobs = hosted.admin.get("/cluster/jobs").await?.parsed()?;
    ensure!(all.jobs.iter().any(|listed| listed.tenant == "busy" && listed.job.jid == job), "{all:?}");
    Ok(())
}

async fn records_are_billed_once(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("exchange").await?;
    let source = ("datagen", "kind = \"random\", length = 100, rows = 10000");
    let pipe = Pipe { partitioning: "rebalance", ..Pipe::new(source, ("discard", "")) };
    let job = user.start(pipe, Run { parallelism: 2, ..Run::default() }).await?;
    user.wait_finished(&job).await?;
    let used = wait::until("the job's records", async || {
        let all: ClusterUsage = hosted.admin.get("/cluster/usage").await?.parsed()?;
        let own = all.tenants.into_iter().find(|usage| usage.tenant == "exchange");
        Ok(own.and_then(|own| own.jobs.into_iter().next()).map(|job| job.used).filter(|used| used.records >= 10_000))
    });
    let used = used.await?;
    ensure!(used.records == 10_000 && (1_000_000..1_300_000).contains(&used.bytes), "{used:?}");
    Ok(())
}

async fn a_purge_loses_no_usage(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("leaving").await?;
    let job = user.start(Pipe::new(("stream", "name = \"in\""), ("print", "")), Run::default()).await?;
    user.append("in", "one\ntwo\nthe-last").await?;
    let has_read_all = async || Ok(user.client.log(&job, None, None).await?.log.contains("the-last").then_some(()));
    wait::until("the records", has_read_all).await?;

    hosted.admin.delete("/tenants/leaving?purge=true").await?.ok()?;
    let usage = hosted.admin.client.usage("leaving").await?;
    ensure!(usage.months.iter().map(|month| month.used.records).sum::<u64>() == 3, "{usage:?}");
    Ok(())
}

async fn table(user: &User, path: &str) -> Result<Vec<Vec<String>>> {
    let answer = user.get(path).await?;
    ensure!(answer.header("content-type").starts_with("text/csv"), "{answer}");
    Ok(serde_json::from_slice(&python::run(&["-c", READ_CSV], &answer.bytes()?)?)?)
}

async fn names_stay_text_in_a_spreadsheet(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("formulas").await?;
    let names = ["=1+1", "+1,\"two\"", "-2;<b>", "@SUM(A1)"];
    for name in names {
        let run = Run { options: vec![("pipeline.name", name)], ..Run::default() };
        user.start(Pipe { from: ("datagen", "rows = 3"), ..Pipe::IDLE }, run).await?;
    }
    let all_are_billed = async || {
        let jobs = user.client.usage("formulas").await?.jobs;
        Ok(names.iter().all(|name| jobs.iter().any(|job| job.name == *name)).then_some(()))
    };
    wait::until("the jobs' usage", all_are_billed).await?;
    let own = table(&user, "/tenants/formulas/usage.csv").await?;
    let all = table(&hosted.admin, "/cluster/usage.csv").await?;
    let daily = table(&user, "/tenants/formulas/usage/days.csv").await?;
    for rows in [&own, &all, &daily] {
        let header = rows.first().context("a header")?;
        ensure!(RUNNING.iter().chain(&STORED).all(|meter| header.iter().any(|cell| cell == meter)), "{header:?}");
        ensure!(rows.iter().all(|row| row.len() == header.len()), "{rows:?}");
        ensure!(rows.iter().flatten().all(|cell| !cell.starts_with(['=', '+', '-', '@'])), "{rows:?}");
        ensure!(rows.iter().flatten().any(|cell| cell == "formulas"), "{rows:?}");
    }
    for name in names {
        ensure!(own.iter().flatten().any(|cell| cell.ends_with(name)), "{name} is not in {own:?}");
    }
    ensure!(own.iter().flatten().all(|cell| cell != "busy"), "{own:?}");
    Ok(())
}

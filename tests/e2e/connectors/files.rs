//! The `file` source and sink in a real process, on files that other programs write and read.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::fuzz_targets::FuzzTarget;
use millrace_tests::native_bundle::write_bundle;
use millrace_tests::process::set_limit;
use millrace_tests::rows::sorted_rows;
use millrace_tests::{checkpoints, fuzz_files, wait};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

const RESTARTING: [(&str, &str); 4] = [
    ("execution.checkpointing.interval", "100 ms"),
    ("restart-strategy.type", "fixed-delay"),
    ("restart-strategy.fixed-delay.attempts", "100000"),
    ("restart-strategy.fixed-delay.delay", "300 ms"),
];

fn seeded() -> Result<StdRng> {
    let seed = std::env::var("MILLRACE_SEED").map_or_else(|_| Ok(rand::random()), |seed| seed.parse())?;
    println!("MILLRACE_SEED={seed}");
    Ok(StdRng::seed_from_u64(seed))
}

/// Runs a shell command in a folder, and returns its output.
fn shell(folder: &Path, command: &str) -> Result<Vec<u8>> {
    let output = Command::new("sh").args(["-ec", command]).env("LC_ALL", "C").current_dir(folder).output()?;
    ensure!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(output.stdout)
}

/// Writes a bundle that copies the rows of `paths` to the folder `out`. `source` and `sink` are further options.
fn copying(folder: &Path, paths: &[&str], source: &str, sink: &str) -> Result<PathBuf> {
    let paths: Vec<_> = paths.iter().map(|path| folder.join(path)).collect();
    let format = if source.contains("json-lines") { "json" } else { "raw" };
    let graph = format!(
        "[graph.nodes.in]\nnative-source = {{ connector = \"file\", options = {{ paths = {paths:?} {source} }} }}\n\n\
         [graph.nodes.out]\nnative-sink = {{ connector = \"file\", options = {{ path = {:?} {sink} }} }}\n\n\
         [[graph.edges]]\nfrom = \"in\"\nto = \"out\"\npartitioning = \"forward\"\nformat = \"{format}\"\n",
        folder.join("out")
    );
    write_bundle(folder, &graph)
}

/// Waits until the folder `out` has as many rows as expected, and compares them.
async fn expect_rows(folder: &Path, expected: &[impl ToString]) -> Result<()> {
    let out = folder.join("out");
    let rows = async || {
        let rows = if out.exists() { sorted_rows(&out)? } else { Vec::new() };
        Ok((rows.len() >= expected.len()).then_some(rows))
    };
    let rows = wait::until("the rows to be copied", rows).await?;
    let mut expected: Vec<_> = expected.iter().map(ToString::to_string).collect();
    expected.sort_unstable();
    ensure!(rows == expected, "{} rows instead of {}, or other ones", rows.len(), expected.len());
    Ok(())
}

#[tokio::test]
async fn what_the_usual_tools_write_arrives_as_they_read_it() -> Result<()> {
    let mut rng = seeded()?;
    let temp = tempfile::tempdir()?;
    let folder = temp.path();
    let size = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 100_000_000 } else { 1_500_000 };
    // The first line is longer than the buffers of the source and the sink, and than a part file.
    let mut text = "long ".repeat(110_000) + "\n";
    while text.len() < size {
        text += &format!("{:x},\"ä€𝄞\"\t{}\n", rng.random::<u128>(), " ".repeat(rng.random_range(0..30)));
    }
    fs::write(folder.join("text"), text)?;
    let cluster = Cluster::start(folder, &["--slots", "2"])?;
    for (name, command) in [
        ("plain", "cat text"),
        ("a.gz", "gzip -1 <text"),
        ("members.gz", "head -c 700001 text | pigz -1; tail -c +700002 text | gzip -1"),
        ("frames.zst", "head -c 700001 text | zstd; tail -c +700002 text | zstd"),
        ("windows.gz", "sed 's/$/\\r/' text | iconv -f UTF-8 -t UTF-16 | gzip -1"),
    ] {
        shell(folder, &format!("rm -rf out; ({command}) >{name}"))?;
        let bundle = copying(folder, &[name], "", ", roll-size = \"400 kb\", header = \"HEADER\"")?;
        let job = cluster.run(&bundle, Run { parallelism: 2, ..Run::default() }).await?;
        cluster.wait_finished(&job).await.context(name)?;
        let compare = "test \"$(head -qn1 out/* | uniq)\" = HEADER; test $(ls out | wc -l) -gt 1
                       tail -qn+2 out/* | sort >sorted; sort text | cmp - sorted >&2";
        shell(folder, compare).context(name)?;
    }
    Ok(())
}

#[tokio::test]
async fn a_monitored_folder_has_more_files_than_a_process_may_open_and_a_drain_reads_their_last_lines() -> Result<()> {
    let temp = tempfile::tempdir()?;
    let folder = temp.path();
    fs::create_dir(folder.join("in"))?;
    let mut expected: Vec<_> = (0..2_000).map(|number| number.to_string()).collect();
    for row in &expected {
        let last = if row.ends_with("00") { format!("last of {row}") } else { String::new() };
        fs::write(folder.join("in").join(row), format!("{row}\n{last}"))?;
    }
    let cluster = Cluster::start(folder, &["--slots", "2"])?;
    set_limit(cluster.process_id(), "--nofile=1024")?;
    let bundle = copying(folder, &["in"], ", monitor-interval = \"200 ms\"", "")?;
    let options = vec![RESTARTING[0], ("restart-strategy.type", "none")];
    let run = Run { parallelism: 2, options, ..Run::default() };
    let job = cluster.run(&bundle, run.clone()).await?;
    expect_rows(folder, &expected).await?;

    let savepoint = checkpoints::stop_at_last(&cluster, &job, &folder.join("stopped")).await?;
    expect_rows(folder, &expected).await.context("a stop without a drain leaves unfinished lines")?;
    fs::write(folder.join("in/next"), "next\n")?;
    let job = cluster.run(&bundle, Run { from: Some(&savepoint), parallelism: 1, ..run }).await?;
    expected.push("next".to_owned());
    expect_rows(folder, &expected).await?;
    checkpoints::drain_at_last(&cluster, &job, &folder.join("drained")).await?;
    expected.extend((100..2_000).step_by(100).map(|number| format!("last of {number}")));
    expect_rows(folder, &expected).await
}

#[tokio::test]
async fn a_job_goes_on_after_a_bad_file_is_corrected_or_removed() -> Result<()> {
    let temp = tempfile::tempdir()?;
    let folder = temp.path();
    shell(folder, "mkdir in; seq 1 1000 >in/a")?;
    let cluster = Cluster::start(folder, &["--slots", "1"])?;
    let bundle = copying(folder, &["in"], ", format = \"json-lines\", monitor-interval = \"100 ms\"", "")?;
    let job = cluster.run(&bundle, Run { options: RESTARTING.to_vec(), ..Run::default() }).await?;
    let numbers = |last: usize| (1..=last).collect::<Vec<_>>();
    expect_rows(folder, &numbers(1_000)).await?;

    // The bad line is unfinished at first, so that a checkpoint has its split.
    shell(folder, "printf '1001\\nbad' >>in/a")?;
    expect_rows(folder, &numbers(1_001)).await?;
    shell(folder, "printf '\\n1003\\n' >>in/a")?;
    let fails_at = async |place: &str| {
        wait::until(place, async || Ok(cluster.failure(&job).await?.contains(place).then_some(()))).await
    };
    fails_at("in/a\", line 1002").await?;
    shell(folder, "sed 's/bad/1002/' in/a >in/.a; mv in/.a in/a")?;
    expect_rows(folder, &numbers(1_003)).await?;

    shell(folder, "printf '1004\\nbad' >in/.b; mv in/.b in/b")?;
    expect_rows(folder, &numbers(1_004)).await?;
    shell(folder, "echo >>in/b")?;
    fails_at("in/b\", line 2").await?;
    shell(folder, "rm in/b; echo 1005 >in/c")?;
    expect_rows(folder, &numbers(1_005)).await?;
    let names_it =
        async || Ok(cluster.client.log(&job, None, None).await?.log.contains("in/b\" was removed").then_some(()));
    wait::until("the log to name the removed file", names_it).await
}

#[tokio::test]
async fn a_restored_job_leaves_a_file_that_its_paths_no_longer_name() -> Result<()> {
    let temp = tempfile::tempdir()?;
    let folder = temp.path();
    shell(folder, "printf '1\\n2' >a; echo 3 >b")?;
    let cluster = Cluster::start(folder, &["--slots", "1"])?;
    let monitored = ", monitor-interval = \"100 ms\"";
    let run = Run { options: RESTARTING.to_vec(), ..Run::default() };
    let job = cluster.run(&copying(folder, &["a"], monitored, "")?, run.clone()).await?;
    expect_rows(folder, &[1]).await?;
    let savepoint = checkpoints::stop_at_last(&cluster, &job, &folder.join("stopped")).await?;
    shell(folder, "echo >>a")?;
    cluster.run(&copying(folder, &["b"], monitored, "")?, Run { from: Some(&savepoint), ..run }).await?;
    expect_rows(folder, &[1, 3]).await
}

#[test]
fn damaged_files_are_refused_or_have_the_same_rows_however_they_are_read() -> Result<()> {
    let mut rng = seeded()?;
    let temp = tempfile::tempdir()?;
    fs::write(temp.path().join("t"), "a,\"b\"\r\n1,\"ä \"\"x\"\", y\"\n\n2,3\n".repeat(2))?;
    let rounds = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 4_000 } else { 100 };
    let targets: [(&str, FuzzTarget); 5] = [
        ("cat t", fuzz_files::lines),
        ("iconv -f UTF-8 -t UTF-16 t", fuzz_files::lines),
        ("cat t", fuzz_files::csv),
        ("gzip <t; gzip <t", fuzz_files::compressed),
        ("zstd --no-check <t; zstd <t", fuzz_files::compressed),
    ];
    for (command, target) in targets {
        let sample = shell(temp.path(), command)?;
        for _ in 0..rounds {
            let mut bytes = sample.clone();
            for _ in 0..rng.random_range(1..4) {
                let at = rng.random_range(0..bytes.len());
                match rng.random_range(0..4) {
                    0 => bytes.truncate(at + 1),
                    1 => bytes.insert(at, sample[rng.random_range(0..sample.len())]),
                    2 => bytes[at] = sample[rng.random_range(0..sample.len())],
                    _ => bytes[at] ^= 1 << rng.random_range(0..8),
                }
            }
            target(&bytes);
        }
    }
    Ok(())
}

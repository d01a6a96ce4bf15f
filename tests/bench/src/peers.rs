//! Word count and three queries of Nexmark on other engines and on Millrace, alternately in one run: timely dataflow
//! and Renoir, libraries without a sandbox or checkpoints; Hazelcast Jet, with and without snapshots; and Apache Flink.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use millrace_tests::repository;
use serde::Serialize;

use crate::flink;
use crate::process::Standalone;
use crate::queries::{aligned_arguments, median_by_ratio};

/// Checkpoint interval of Millrace; Hazelcast's program takes snapshots at the same interval.
const CHECKPOINTS: [(&str, &str); 1] = [("execution.checkpointing.interval", "1 s")];

/// Duration of Hazelcast's warm-up, in which its code is compiled, and of its measurement, in seconds.
const WARM_UP_S: &str = "10";
const MEASURED_S: &str = "8";

/// JVM options that Hazelcast needs.
const JAVA: [&str; 12] = [
    "-Xms4g",
    "-Xmx4g",
    "-XX:+UseParallelGC",
    "--add-modules=java.se",
    "--add-exports=java.base/jdk.internal.ref=ALL-UNNAMED",
    "--add-opens=java.base/java.lang=ALL-UNNAMED",
    "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED",
    "--add-opens=java.management/sun.management=ALL-UNNAMED",
    "--add-opens=jdk.management/com.sun.management.internal=ALL-UNNAMED",
    "-Dhazelcast.logging.type=none",
    "-Djava.net.preferIPv4Stack=true",
    "-cp",
];

/// The queries, with numbers of records that take some seconds.
const QUERIES: [(&str, u64); 4] = [("wc", 5_000_000), ("q5", 40_000_000), ("q7", 50_000_000), ("q8", 50_000_000)];

/// Number of times that timely and Millrace run in turns. The round with the median ratio is reported.
const ROUNDS: usize = 3;

/// Throughput of each engine for a query, in million records per second of processor time.
#[derive(Debug, Serialize)]
pub struct Measured {
    query: &'static str,
    parallelism: u32,
    timely: f64,
    millrace: f64,
    millrace_with_checkpoints: f64,
    hazelcast: f64,
    hazelcast_with_snapshots: f64,
    flink_with_checkpoints: f64,
    renoir: f64,
}

pub const HEADER: &str = concat!(
    "query  p   timely  Millrace  with checkpoints  of timely   Hazelcast  with snapshots  Millrace ×",
    "     Flink  Millrace ×    Renoir  of Renoir"
);

impl fmt::Display for Measured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let checkpointed = self.millrace_with_checkpoints;
        write!(
            f,
            "{:<5} {:>2} {:>6.2} M {:>7.2} M {:>15.2} M {:>10.2} {:>9.2} M {:>13.2} M {:>11.1} {:>7.2} M {:>11.1}",
            self.query,
            self.parallelism,
            self.timely,
            self.millrace,
            checkpointed,
            checkpointed / self.timely,
            self.hazelcast,
            self.hazelcast_with_snapshots,
            checkpointed / self.hazelcast_with_snapshots,
            self.flink_with_checkpoints,
            checkpointed / self.flink_with_checkpoints
        )?;
        write!(f, " {:>7.2} M {:>10.2}", self.renoir, checkpointed / self.renoir)
    }
}

/// Measures all queries, and prints each result at once.
pub async fn measure(folder: &Path) -> Result<Vec<Measured>> {
    let binaries = build_rust_peers()?;
    let hazelcast = Hazelcast::build(folder)?;
    let flinks_jar = flink::session::program("Nexmark", folder, "")?;
    let cluster = Standalone::start(&folder.join("beside-peers"))?;
    let bundle = cluster.client.upload(&repository::bundle("nexmark")?).await?;
    println!("\n{HEADER}");
    let mut all = Vec::new();
    for (name, records) in &QUERIES {
        for parallelism in [1, 2] {
            let millrace = async |options: &[(&str, &str)]| -> Result<f64> {
                let before = cluster.cpu_seconds()?;
                let mut arguments = aligned_arguments(name, *records, parallelism);
                // The programs of the other engines have this plan.
                arguments.extend((*name == "q5").then(|| "--send-each-bid".to_owned()));
                let job = cluster.run_with(&bundle, arguments, parallelism, options).await?;
                cluster.wait_finished(&job).await?;
                Ok(*records as f64 / (cluster.cpu_seconds()? - before) / 1e6)
            };
            let [hazelcast, hazelcast_with_snapshots] = hazelcast.rates(name, parallelism)?;
            let peer = |program: &str| run_rust_peer(&binaries.join(program), name, *records, parallelism);
            let renoir = peer("renoir-nexmark")?;
            let mut rounds = Vec::new();
            for _ in 0..ROUNDS {
                let timely = peer("timely-nexmark")?;
                ensure!(
                    renoir.rows == timely.rows,
                    "{name} at parallelism {parallelism} gives {} rows on Renoir, but {} on timely",
                    renoir.rows,
                    timely.rows
                );
                rounds.push((timely.rate, millrace(&CHECKPOINTS).await?));
            }
            let (timely, millrace_with_checkpoints) = median_by_ratio(rounds)?;
            let measured = Measured {
                query: name,
                parallelism,
                timely,
                millrace: millrace(&[]).await?,
                millrace_with_checkpoints,
                hazelcast,
                hazelcast_with_snapshots,
                flink_with_checkpoints: flink::rate(folder, &flinks_jar, name, parallelism).await?,
                renoir: renoir.rate,
            };
            println!("{measured}");
            all.push(measured);
        }
    }
    Ok(all)
}

/// Runs a program to its end and returns its output.
pub fn output_of(command: &mut Command) -> Result<String> {
    let output = command.stdin(Stdio::null()).stderr(Stdio::inherit()).output();
    let output = output.with_context(|| format!("{} cannot be started", command.get_program().display()))?;
    ensure!(output.status.success(), "{} failed: {}", command.get_program().display(), output.status);
    Ok(String::from_utf8(output.stdout)?)
}

fn programs() -> PathBuf {
    repository::root().join("tests/bench/peers")
}

/// Builds the programs of timely and Renoir, and returns the folder of their binaries.
fn build_rust_peers() -> Result<PathBuf> {
    let target = repository::root().join("target/peers");
    let mut build = Command::new("cargo");
    build.args(["build", "--release", "--quiet", "--manifest-path"]).arg(programs().join("rust/Cargo.toml"));
    output_of(build.arg("--target-dir").arg(&target))?;
    Ok(target.join("release"))
}

/// The result of one run of timely or Renoir.
struct Outcome {
    /// Million records per second of processor time.
    rate: f64,
    rows: u64,
}

fn run_rust_peer(program: &Path, query: &str, records: u64, parallelism: u32) -> Result<Outcome> {
    let mut run = Command::new(program);
    let printed = output_of(run.args([query, &records.to_string(), &parallelism.to_string()]))?;
    let stats = printed.trim().split_once(' ');
    let (cpu_s, rows) = stats.with_context(|| format!("{} printed {printed:?}", program.display()))?;
    Ok(Outcome { rate: records as f64 / cpu_s.parse::<f64>()? / 1e6, rows: rows.parse()? })
}

/// Fetches the dependencies of a folder's `pom.xml` into a folder of `target`, and returns their class path.
pub fn maven_libraries(source: &Path, name: &str) -> Result<String> {
    let libraries = repository::root().join("target").join(name);
    if !libraries.is_dir() {
        let mut fetch = Command::new("mvn");
        fetch.args(["--batch-mode", "--quiet", "--strict-checksums", "dependency:copy-dependencies", "--file"]);
        fetch.arg(source.join("pom.xml")).arg(format!("-DoutputDirectory={}", libraries.display()));
        output_of(&mut fetch)?;
    }
    Ok(format!("{}/*", libraries.display()))
}

/// The class path of Hazelcast's program.
struct Hazelcast(String);

impl Hazelcast {
    fn build(folder: &Path) -> Result<Self> {
        let source = programs().join("hazelcast");
        let (libraries, classes) = (maven_libraries(&source, "hazelcast")?, folder.join("hazelcast-classes"));
        let sources = [source.join("Peer.java"), programs().join("Input.java")];
        output_of(Command::new("javac").args(["-cp", &libraries, "-d"]).arg(&classes).args(sources))?;
        Ok(Self(format!("{libraries}:{}", classes.display())))
    }

    /// Returns the throughput without and with snapshots.
    fn rates(&self, query: &str, parallelism: u32) -> Result<[f64; 2]> {
        let mut run = Command::new("java");
        run.args(JAVA).args([&self.0, "Peer", query, &parallelism.to_string(), WARM_UP_S, MEASURED_S]);
        let printed = output_of(&mut run)?;
        let rates = printed.lines().map(|line| Ok(line.trim().parse::<f64>()? / 1e6)).collect::<Result<Vec<_>>>()?;
        <[f64; 2]>::try_from(rates)
            .map_err(|rates| anyhow::anyhow!("Hazelcast's program printed {} figures", rates.len()))
    }
}

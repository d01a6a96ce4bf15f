//! `just chaos --rounds N --seed S` runs rounds of chaos with the seeds S, S + 1 and so on; `--stories N` runs N
//! stories instead, with `--kafka` on topics. The first failure ends the program: it prints the seed and what happened, and keeps the files of
//! the processes. `--plan` only prints the plans. `--all` continues after a failure.
#![allow(clippy::print_stdout, reason = "what happens is what this program is for")]

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use millrace_tests::chaos::{self, Plan, Size};
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::stories::{self, Story};

const USAGE: &str =
    "usage: millrace-chaos [--rounds N | --stories N [--kafka]] [--seed S] [--jobmanagers N] [--plan] [--all]";

struct Asked {
    /// Number of rounds or stories.
    count: u64,
    seed: u64,
    job_managers: usize,
    are_stories: bool,
    has_kafka: bool,
    only_plan: bool,
    all: bool,
}

impl Asked {
    fn parse(mut arguments: impl Iterator<Item = String>) -> Result<Self> {
        let seed = rand::random_range(0..1_000_000);
        let mut asked = Self {
            count: 10,
            seed,
            job_managers: 1,
            are_stories: false,
            has_kafka: false,
            only_plan: false,
            all: false,
        };
        while let Some(name) = arguments.next() {
            let mut value = || arguments.next().context(USAGE)?.parse::<u64>().context(USAGE);
            match name.as_str() {
                "--plan" => asked.only_plan = true,
                "--kafka" => asked.has_kafka = true,
                "--all" => asked.all = true,
                "--rounds" => asked.count = value()?,
                "--stories" => (asked.are_stories, asked.count) = (true, value()?),
                "--seed" => asked.seed = value()?,
                "--jobmanagers" => {
                    let count = usize::try_from(value()?).ok();
                    asked.job_managers = count.filter(|count| (1..=9).contains(count)).context(USAGE)?;
                }
                _ => bail!(USAGE),
            }
        }
        ensure!(asked.are_stories || !asked.has_kafka, USAGE);
        Ok(asked)
    }

    fn plan(&self, seed: u64) -> String {
        if self.are_stories { self.story(seed).to_string() } else { self.round(seed).to_string() }
    }

    fn story(&self, seed: u64) -> Story {
        if self.has_kafka { Story::with_kafka(seed) } else { Story::new(seed) }
    }

    fn round(&self, seed: u64) -> Plan {
        Plan::new(seed, Size::Full, self.job_managers)
    }

    /// Runs the round or story of a seed, with all files below a folder.
    async fn run(&self, seed: u64, folder: &Path, broker: Option<&KafkaBroker>) -> Result<()> {
        let began = Instant::now();
        if self.are_stories {
            let failure = stories::run(&self.story(seed), folder, broker).await?;
            let outcome = failure.map_or_else(
                || "no row is there twice, or missing without a report".to_owned(),
                |text| format!("a job reports truly: {text}"),
            );
            println!("  after {:.1} s, {outcome}\n", began.elapsed().as_secs_f64());
            return Ok(());
        }
        let outcome = chaos::run(&self.round(seed), folder, &mut |line| println!("{line}")).await?;
        println!("  {outcome}\n");
        Ok(())
    }

    /// Returns the command that repeats a seed.
    fn again(&self, seed: u64) -> String {
        match self.are_stories {
            true if self.has_kafka => format!("just chaos --stories 1 --kafka --seed {seed}"),
            true => format!("just chaos --stories 1 --seed {seed}"),
            false => format!("just chaos --rounds 1 --seed {seed} --jobmanagers {}", self.job_managers),
        }
    }
}

fn main() -> Result<()> {
    let asked = Asked::parse(std::env::args().skip(1))?;
    // One thread: processes die with the thread that started them.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let broker_folder = tempfile::tempdir()?;
    let broker = (asked.has_kafka && !asked.only_plan)
        .then(|| runtime.block_on(KafkaBroker::start(broker_folder.path())))
        .transpose()?;
    let began = Instant::now();
    let mut failed = Vec::new();
    for seed in asked.seed..asked.seed.saturating_add(asked.count) {
        println!("{}", asked.plan(seed));
        if asked.only_plan {
            continue;
        }
        let folder = tempfile::tempdir()?;
        if let Err(error) = runtime.block_on(asked.run(seed, folder.path(), broker.as_ref())) {
            let again = asked.again(seed);
            let kept = folder.keep();
            let error = error.context(format!("`{again}` failed; logs and files are in {}", kept.display()));
            if !asked.all {
                return Err(error);
            }
            println!("{error:#}\n");
            failed.push(seed);
        }
    }
    ensure!(failed.is_empty(), "{} of {} failed, with the seeds {failed:?}", failed.len(), asked.count);
    if !asked.only_plan {
        println!("{} in {:.0} s: all rows exact", asked.count, began.elapsed().as_secs_f64());
    }
    Ok(())
}

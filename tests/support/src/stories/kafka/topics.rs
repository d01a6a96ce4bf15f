//! The topics of a story, as another client sees them, and what the jobs have reported about them.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::audit::{self, Branch, DROPPED, Input, Row};
use super::plan::KafkaPlan;
use crate::kafka_broker::KafkaBroker;
use crate::kafka_client::OtherClient;

/// Numbers written before each step: some of every class, and for every partition.
const FEED: u64 = 40;

/// The timeout of transactions in a story that waits for it, in milliseconds.
const SHORT_TIMEOUT_MS: u64 = 4_000;

/// A job has failed or was refused because records are missing, as the story's options ask for. The story ends here.
#[derive(Debug)]
pub struct Reported(pub String);

impl fmt::Display for Reported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Reported {}

struct Output {
    topic: String,
    parent: Option<usize>,
    /// The first number that the input had when the branch's oldest ancestor began.
    first: u64,
}

pub struct Topics<'a> {
    pub broker: &'a KafkaBroker,
    client: OtherClient,
    plan: KafkaPlan,
    /// The name of the input; also the beginning of the outputs' names and of the transactional ids.
    name: String,
    /// The numbers in the input. Lower ones were in a topic of the same name that was deleted.
    numbers: Range<u64>,
    outputs: Vec<Output>,
    /// The lines in which jobs have reported missing records.
    reports: BTreeSet<String>,
    /// Whether something has happened that lets Kafka abort the transactions of a snapshot.
    pub may_lose: bool,
}

impl<'a> Topics<'a> {
    pub fn new(broker: &'a KafkaBroker, plan: KafkaPlan) -> Result<Self> {
        let name = broker.topic("story");
        let mut client = OtherClient::start(&broker.address())?;
        client.run(&format!("import story\nnumbers = story.Input({name:?}, {})", plan.partitions))?;
        let reports = BTreeSet::new();
        Ok(Self {
            broker,
            client,
            plan,
            name,
            numbers: 0..0,
            outputs: Vec::new(),
            reports,
            may_lose: plan.has_short_timeout,
        })
    }

    pub fn current(&self) -> usize {
        self.outputs.len().saturating_sub(1)
    }

    fn topic(&self) -> Result<String> {
        Ok(self.outputs.last().context("an output")?.topic.clone())
    }

    /// Begins a branch that continues `parent` from some earlier position.
    pub fn branch_off(&mut self, parent: Option<usize>) -> Result<()> {
        // Check now, because another job may commit or rewrite rows that were prepared in this topic.
        self.check_current()?;
        let topic = format!("{}-rows{}", self.name, self.outputs.len() + 1);
        self.client.run(&format!("create({topic:?}, 2)"))?;
        let first = parent.map_or(self.numbers.start, |parent| self.outputs[parent].first);
        self.outputs.push(Output { topic, parent, first });
        Ok(())
    }

    /// Returns the arguments of `tally`.
    pub fn arguments(&self, is_bounded: bool) -> Result<Vec<(&'static str, String)>> {
        let mut arguments = vec![
            ("input", self.broker.url(&self.name)),
            ("output", self.broker.url(&self.topic()?)),
            ("discovery-interval", "100ms".to_owned()),
            ("missing", self.plan.missing.to_owned()),
            ("lost", self.plan.lost.to_owned()),
            ("transactional-id-prefix", self.name.clone()),
        ];
        arguments.extend(is_bounded.then(|| ("stop", "latest".to_owned())));
        arguments.extend(self.plan.has_short_timeout.then(|| ("transaction-timeout-ms", SHORT_TIMEOUT_MS.to_string())));
        Ok(arguments)
    }

    /// Returns the timeout of transactions, if the story can outlast it.
    pub fn short_timeout(&self) -> Option<Duration> {
        self.plan.has_short_timeout.then_some(Duration::from_millis(SHORT_TIMEOUT_MS))
    }

    /// Calls a method of `Input` in `tests/oracles/kafka/story.py`.
    pub fn owner(&mut self, method: &str) -> Result<()> {
        self.client.run(&format!("numbers.{method}"))?;
        Ok(())
    }

    /// Writes more numbers.
    pub fn feed(&mut self) -> Result<()> {
        let first = self.numbers.end;
        self.numbers.end += FEED;
        self.owner(&format!("feed({first}, {})", self.numbers.end))
    }

    /// Waits until readers of committed records can see all numbers.
    pub fn settle_input(&mut self) -> Result<()> {
        self.client.run(&format!("assert settle({:?})", self.name))?;
        Ok(())
    }

    pub fn delete_input(&mut self) -> Result<()> {
        self.numbers.start = self.numbers.end;
        self.owner("delete()")
    }

    /// Returns whether the rows of the last numbers are in the current branch.
    pub fn has_last_rows(&mut self, isolation: &str) -> Result<bool> {
        let found: BTreeSet<u64> = self.rows(&self.topic()?, isolation)?.iter().map(|row| row.number).collect();
        Ok((self.numbers.end - FEED..self.numbers.end).all(|number| found.contains(&number)))
    }

    /// Returns the ids of the jobs' open transactions.
    pub async fn open_transactions(&self) -> Result<Vec<String>> {
        Ok(self.broker.open_transactions().await?.into_iter().filter(|id| id.starts_with(&self.name)).collect())
    }

    /// Keeps the reports in a log or failure.
    pub fn note(&mut self, text: &str) {
        let reports: Vec<&str> =
            text.lines().filter(|line| line.contains(DROPPED) || self.is_about_deletion(line)).collect();
        self.reports.extend(reports.into_iter().map(str::to_owned));
    }

    /// Returns the number of reports about a deleted input.
    pub fn deletions_reported(&self) -> usize {
        self.reports.iter().filter(|line| self.is_about_deletion(line)).count()
    }

    fn is_about_deletion(&self, text: &str) -> bool {
        let words = ["deleted", "created again", "no topic"];
        text.contains(&format!("\"{}\"", self.name)) && words.iter().any(|word| text.contains(word))
    }

    /// Fails with [`Reported`] if a failure or refusal is one that the options ask for.
    pub fn judge(&mut self, failure: &str) -> Result<()> {
        let is_loss = self.plan.lost == "fail" && failure.contains(DROPPED);
        let is_deletion = self.plan.missing == "fail" && self.is_about_deletion(failure);
        if is_loss || is_deletion {
            self.note(failure);
            return Err(Reported(failure.to_owned()).into());
        }
        Ok(())
    }

    /// Checks the output after the last job has finished.
    pub async fn check_whole(&mut self) -> Result<()> {
        let topic = self.topic()?;
        let is_settled = self.client.run(&format!("answer(settle({topic:?}))"))? == true;
        ensure!(is_settled, "an open transaction holds back the readers of {topic}");
        let (branches, mut lost) = self.check_reports().await?;
        if self.plan.lost != "log" {
            lost.clear();
        }
        let ancestry = std::iter::successors(Some(self.current()), |branch| self.outputs[*branch].parent);
        let lineage: Vec<&Branch> = ancestry.map(|branch| &branches[branch]).collect();
        let excused_below = if self.deletions_reported() > 0 { self.numbers.start } else { 0 };
        let input = Input { numbers: self.outputs[self.current()].first..self.numbers.end, excused_below };
        audit::check_whole(&lineage, &input, &lost)
    }

    /// Checks that all reports are true, and that no row is there twice. No job may run any more. Returns all branches,
    /// and the numbers that are reported as lost.
    pub async fn check_reports(&mut self) -> Result<(Vec<Branch>, BTreeSet<u64>)> {
        // Transactions that no snapshot of the lineage names would hide committed rows until their timeout.
        for id in self.open_transactions().await? {
            self.client.run(&format!("story.take_over({id:?})"))?;
        }
        let mut branches = Vec::new();
        for topic in self.outputs.iter().map(|output| output.topic.clone()).collect::<Vec<_>>() {
            self.client.run(&format!("assert settle({topic:?})"))?;
            let committed = self.rows(&topic, "read_committed")?;
            let mut aborted = self.rows(&topic, "read_uncommitted")?;
            aborted.retain(|row| !committed.contains(row));
            branches.push(Branch { topic, committed, aborted });
        }
        self.check_current()?;
        let losses = self.reports.iter().map(|line| audit::losses(line)).collect::<Result<Vec<_>>>()?.concat();
        ensure!(losses.is_empty() || self.may_lose, "nothing in the story explains {losses:?}");
        ensure!(self.deletions_reported() == 0 || self.numbers.start > 0, "no topic was deleted: {:?}", self.reports);
        let lost = audit::reported(&losses, &branches)?;
        Ok((branches, lost))
    }

    fn check_current(&mut self) -> Result<()> {
        let Ok(topic) = self.topic() else { return Ok(()) };
        audit::check_unique(&topic, &self.rows(&topic, "read_committed")?)
    }

    fn rows(&mut self, topic: &str, isolation: &str) -> Result<Vec<Row>> {
        let found = self.client.run(&format!("answer(story.rows({topic:?}, {isolation:?}))"))?;
        let row = |(partition, offset, text): (u32, u64, String)| {
            let fields: Vec<u64> = text.split(',').map(str::parse).collect::<Result<_, _>>()?;
            let [number, count, _, _] = fields[..] else { anyhow::bail!("{topic}: \"{text}\" is no row of tally") };
            Ok(Row { partition, offset, number, count })
        };
        serde_json::from_value::<Vec<_>>(found)?.into_iter().map(row).collect()
    }
}

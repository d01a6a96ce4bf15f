//! Reports the failed records of a guest segment, or of a task's connectors, to the leader, and limits their share.
//!
//! Invariant: the leader has stored a record before the task goes on without it, and so before a checkpoint covers it.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use millrace_connector_api::{ConnectorError, LeaderLink};
use millrace_protocol::{
    DataCounter, FAILED_PERCENT_OPTION, FailedRecordReport, FailedRecordSettings, LeaderCall, OperatorCounter,
    TaskDeployment, too_many_failed,
};
use millrace_rest_api::{FailedRecord, RecordContent};
use millrace_types::{AttemptId, CheckpointId, Failure, FailureKind, NodeId, RemedyCode, Timestamp};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};

use crate::log::Level;
use crate::run::shared::{TaskShared, wall_clock};

/// The number of consecutive records whose share of failed ones is limited.
const WINDOW_RECORDS: u64 = 1_000;

/// Maximum length of a record's JSON, in bytes: less than Kafka accepts by default.
const JSON_BYTES_MAX: usize = 900_000;

/// Maximum length of a record in an error, in characters.
pub(crate) const SHOWN_CHARS_MAX: usize = 1_000;

/// How long a task that fails waits for the leader to store the record.
const FAILING_TIMEOUT: Duration = Duration::from_secs(5);

/// A record that has failed.
pub(crate) struct Culprit {
    pub content: RecordContent,
    /// As JSON.
    pub key: Option<String>,
    pub timestamp: Option<i64>,
    pub input: Option<RecordContent>,
    pub origin: Option<String>,
}

/// Such a record, and where and how it has failed.
pub(crate) struct Skipped<'a> {
    pub node: NodeId,
    pub uid: &'a str,
    pub name: &'a str,
    pub culprit: Culprit,
    pub failure: Failure,
    pub capture: Option<Bytes>,
    pub verdict: Verdict,
}

/// Whether a failed record may be skipped. If not, it is shown, and the task fails.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Skippable,
    /// The state may be at fault instead.
    DependsOnState,
    /// It retracts earlier rows.
    Required,
}

#[derive(Clone)]
pub(crate) struct Reporter {
    pub settings: FailedRecordSettings,
    pub last_barrier: CheckpointId,
    /// Number of records that careful calls have processed or skipped.
    pub seen: u64,
    /// That number at each skipped record within the window.
    skipped_at: VecDeque<u64>,
    leader: LeaderLink,
    attempt: AttemptId,
}

impl Reporter {
    /// Makes the leader forget the records that this attempt will meet again.
    pub async fn open(task: &TaskDeployment, leader: LeaderLink) -> Result<Self, Failure> {
        let settings = task.settings.failed_records;
        let attempt = task.attempt;
        let restored = task.restore.as_ref().map_or(CheckpointId(0), |restore| restore.checkpoint);
        if settings.skips && attempt.attempt > 0 {
            leader.call(LeaderCall::RewindFailedRecords { attempt, restored }).await?;
        }
        Ok(Self { settings, last_barrier: restored, seen: 0, skipped_at: VecDeque::new(), leader, attempt })
    }

    /// Reports a record. Returns the row for the job's sink of failed records if the task may go on without it, and
    /// otherwise the task's failure.
    pub async fn set_aside(&mut self, skipped: Skipped<'_>, shared: &TaskShared) -> Result<BatchView, Failure> {
        let Skipped { node, uid, name, culprit, failure, capture, verdict } = skipped;
        let failure = shared.secrets.hide_in(failure);
        let mut record = FailedRecord {
            id: String::new(),
            job: self.attempt.job.to_string(),
            failed_at: wall_clock().0,
            skipped: false,
            operator: name.to_owned(),
            uid: uid.to_owned(),
            subtask: self.attempt.subtask,
            content: culprit.content,
            key: culprit.key,
            timestamp: culprit.timestamp,
            input: culprit.input,
            origin: culprit.origin,
            code: failure.kind.code().to_owned(),
            error: failure.message.clone(),
            stack: failure.backtrace.clone(),
            read_again: false,
            truncated: false,
        };
        // A server may have answered with a secret, and its answer may be the record.
        let mut has_secret = false;
        let contents = [&mut record.content].into_iter().chain(&mut record.input);
        let texts = contents.flat_map(|content| [&mut content.record].into_iter().chain(&mut content.printable));
        for text in texts.chain(&mut record.key).chain(&mut record.origin) {
            if let Cow::Owned(hidden) = shared.secrets.hide(text) {
                (*text, has_secret) = (hidden, true);
            }
        }
        // Such a record must not be fed in again, and its bytes in hexadecimal would still show the secret.
        record.truncated = has_secret;
        for content in [&mut record.content].into_iter().chain(&mut record.input).filter(|_| has_secret) {
            if content.printable.is_some() {
                content.record.clear();
            }
        }
        let capture = capture.filter(|_| !has_secret);
        let json = self.report(record, &failure, capture, verdict).await?;
        let code = failure.kind.code();
        shared.line(Level::Warn, name, &format!("a record was skipped after {code}: `millrace failed` shows it"));
        if let Some(metrics) = shared.metrics.operator(node) {
            metrics.add(OperatorCounter::RecordsFailed, 1);
        }
        shared.metrics.add_count(node, DataCounter::FailedRecords.name(), 1);
        let mut letter = BatchBuilder::new(BatchFlags::default());
        letter.push(None, None, &json);
        Ok(letter.finish_view())
    }

    async fn report(
        &mut self,
        mut record: FailedRecord,
        failure: &Failure,
        capture: Option<Bytes>,
        verdict: Verdict,
    ) -> Result<Bytes, Failure> {
        let failure = showing(failure, &record, verdict);
        let refusal = match if verdict == Verdict::Skippable { self.admit() } else { Err(None) } {
            Ok(()) => match self.send(&mut record, true, capture.clone()).await {
                Err(ConnectorError::Refused(limit)) if limit.kind == FailureKind::FailedRecords => Some(*limit),
                sent => return Ok(sent?),
            },
            Err(refusal) => refusal,
        };
        // The failure shows the record even if the leader cannot store it.
        let _ = tokio::time::timeout(FAILING_TIMEOUT, self.send(&mut record, false, capture)).await;
        Err(match refusal {
            Some(limit) => {
                let message = format!("{}\nThe last error: {}", limit.message, failure.message);
                Failure { kind: limit.kind, remedy: limit.remedy, remedy_codes: limit.remedy_codes, message, ..failure }
            }
            None => failure,
        })
    }

    /// Counts a record as skipped. The error has the limit that forbids this, if the job skips records at all.
    fn admit(&mut self) -> Result<(), Option<Failure>> {
        let FailedRecordSettings { skips, percent_max, .. } = self.settings;
        if !skips {
            return Err(None);
        }
        self.seen += 1;
        self.skipped_at.retain(|at| at + WINDOW_RECORDS > self.seen);
        self.skipped_at.push_back(self.seen);
        let failed = self.skipped_at.len() as u64;
        if failed * 100 <= u64::from(percent_max) * WINDOW_RECORDS {
            return Ok(());
        }
        let of = self.seen.min(WINDOW_RECORDS);
        let reason = format!(
            "{failed} of the task's last {of} records have failed, and {FAILED_PERCENT_OPTION} is {percent_max}"
        );
        Err(Some(too_many_failed(&reason)))
    }

    async fn send(
        &self,
        record: &mut FailedRecord,
        is_skipped: bool,
        capture: Option<Bytes>,
    ) -> Result<Bytes, ConnectorError> {
        let id = rand::random();
        record.id = format!("{id:016x}");
        record.skipped = is_skipped;
        let json = Bytes::from(encoded(record));
        let report = FailedRecordReport {
            id,
            at: Timestamp(record.failed_at),
            attempt: self.attempt,
            after: self.last_barrier,
            is_skipped,
            count_max: self.settings.count_max,
            json: json.clone(),
            capture,
        };
        self.leader.call(LeaderCall::AddFailedRecord(Box::new(report))).await.map(|_| json)
    }
}

/// Returns a record's JSON. Cuts its longest texts until that fits.
fn encoded(record: &mut FailedRecord) -> Vec<u8> {
    let mut bytes_max = JSON_BYTES_MAX;
    loop {
        let json = serde_json::to_vec(record).unwrap_or_default();
        if json.len() <= JSON_BYTES_MAX || bytes_max == 0 {
            return json;
        }
        bytes_max /= 2;
        record.truncated = true;
        let contents = [&mut record.content].into_iter().chain(&mut record.input);
        let texts = contents.flat_map(|content| [&mut content.record].into_iter().chain(&mut content.printable));
        for text in texts.chain(&mut record.key).chain(&mut record.stack) {
            text.truncate(text.floor_char_boundary(bytes_max));
        }
    }
}

/// Adds a record to its failure. The text is the same in every attempt, so that the job's history has it once.
fn showing(failure: &Failure, record: &FailedRecord, verdict: Verdict) -> Failure {
    let mut failure = failure.clone();
    let parts = [
        ("The record", Some(record.content.readable())),
        ("Key", record.key.clone()),
        ("Derived from", record.input.as_ref().map(|input| input.readable())),
        ("Read from", record.origin.clone()),
    ];
    for (label, text) in parts.iter().filter_map(|(label, text)| Some((label, text.as_ref()?))) {
        let cut = if text.chars().nth(SHOWN_CHARS_MAX).is_some() { "…" } else { "" };
        let line = format!("{label}: {text:.SHOWN_CHARS_MAX$}{cut}");
        // An SDK may have shown the record itself.
        if failure.message.lines().all(|shown| shown != line) {
            failure.message = format!("{}\n{line}", failure.message.trim_end());
        }
    }
    let own = failure.remedy.take().map(|remedy| remedy + ". ").unwrap_or_default();
    let skipping = match verdict {
        Verdict::Skippable => "To skip such records, run the job with -D execution.failed-records=skip",
        Verdict::DependsOnState => {
            "This record is never skipped, because it fails only with the state that earlier records left. Inspect \
             that state with `millrace state`"
        }
        Verdict::Required => {
            "This record is never skipped, because the rows that it changes or deletes would stay. Remove the cause, and \
             restart from a new snapshot (for a materialized table, run ALTER MATERIALIZED TABLE … REFRESH)"
        }
    };
    let job = &record.job;
    let remedy = format!("{own}{skipping}. To save the record for a test, run `millrace capture {job}`");
    let failure = failure.with_remedy(remedy).recommending(RemedyCode::InspectRecord);
    match verdict {
        Verdict::Skippable => failure.recommending(RemedyCode::SkipFailedRecords),
        Verdict::DependsOnState => failure.recommending(RemedyCode::InspectState),
        Verdict::Required => failure,
    }
}

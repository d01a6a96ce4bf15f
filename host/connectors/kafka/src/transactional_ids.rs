//! The transactional ids of a sink, and which open transactions a subtask has to abort.
//!
//! An id is `PREFIX-LINEAGE-JOB-SUBMITTED-SUBTASK-ATTEMPT-NUMBER`. A sink gets its lineage when it starts without
//! state, and hands it on through its snapshots. The time of submission tells jobs with the same id apart. Tenants other than
//! the default one have `tenant.NAME-` after the prefix. Invariants:
//! - No two attempts share an id, so an abandoned attempt cannot disturb its successor.
//! - A subtask aborts no transaction of another tenant or lineage, of a job that runs on this cluster, or of a later attempt.
//! - The transactions of subtask n are left to subtask n modulo the parallelism, which also gets their committables. So
//!   nobody aborts a transaction that another subtask is about to commit.

use millrace_connector_api::SinkContext;
use millrace_types::{JobId, TenantId};
use xxhash_rust::xxh3::xxh3_64;

/// Number of characters of the job's id in the earlier form of ids, `PREFIX-NODE-JOB-SUBTASK-ATTEMPT-NUMBER`.
const SHORT_JOB_CHARS: usize = 8;

/// Precedes the name of the tenant in an id. A name has no dot, so no prefix can pass for another tenant.
const TENANT_MARK: &str = "-tenant.";

/// Who has left a transaction open.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leftover {
    /// An earlier attempt of this job.
    Own,
    /// A job that this one descends from, or another descendant. It may still run on another cluster.
    Relative,
}

pub struct TransactionalIds {
    prefix: String,
    /// `-tenant.NAME`; empty for the default tenant.
    mark: String,
    lineage: String,
    job: JobId,
    /// `JOB-SUBMITTED`.
    submission: String,
    subtask: u32,
    parallelism: u32,
    attempt: u32,
    /// Whether the restored snapshot is another job's. Later restarts leave other jobs alone: two living relatives
    /// would otherwise restart each other for ever.
    succeeds_another_job: bool,
    other_jobs: Vec<JobId>,
    /// `PREFIX-NODE` of this sink's ids in the earlier form. Empty once a snapshot has a lineage.
    earlier_sinks: Vec<String>,
    used: u32,
}

/// The parts of an id in either form.
struct Parts<'a> {
    writer: &'a str,
    subtask: u32,
    attempt: u32,
}

impl<'a> Parts<'a> {
    fn of(id: &'a str) -> Option<Self> {
        let mut parts = id.rsplitn(4, '-');
        let mut number = || parts.next()?.parse::<u32>().ok();
        let (_, attempt, subtask) = (number()?, number()?, number()?);
        Some(Self { writer: parts.next()?, subtask, attempt })
    }

    /// Returns `PREFIX-NODE` and the beginning of the job's id, if the id has the earlier form.
    fn earlier_form(&self) -> Option<(&'a str, &'a str)> {
        self.writer.rsplit_once('-').filter(|(_, job)| job.len() == SHORT_JOB_CHARS)
    }
}

impl TransactionalIds {
    /// `restored` are the ids of the subtask's restored transactions.
    pub fn new<'a>(prefix: Option<&str>, context: &SinkContext, restored: impl Iterator<Item = &'a str>) -> Self {
        let prefix = prefix.map_or_else(|| format!("millrace-{}", context.job), str::to_owned);
        let submission = format!("{}-{}", context.job, context.submitted_at.0);
        let inherited = context.lineage.as_deref().and_then(|lineage| lineage.split_once('-'));
        let new_lineage = || format!("{:016x}", xxh3_64(format!("{submission}-{}", context.node).as_bytes()));
        let mut earlier_sinks = Vec::new();
        if inherited.is_none() {
            earlier_sinks.push(format!("{prefix}-{}", context.node));
            earlier_sinks.extend(restored.filter_map(|id| Some(Parts::of(id)?.earlier_form()?.0.to_owned())));
        }
        let tenant = context.policy.leader.tenant();
        Self {
            prefix,
            mark: if *tenant == TenantId::default_tenant() { String::new() } else { format!("{TENANT_MARK}{tenant}") },
            lineage: inherited.map_or_else(new_lineage, |(lineage, _)| lineage.to_owned()),
            job: context.job,
            subtask: context.subtask,
            parallelism: context.parallelism.max(1),
            attempt: context.attempt,
            succeeds_another_job: context.restored.is_some() && inherited.is_none_or(|(_, by)| by != submission),
            submission,
            other_jobs: context.other_jobs.clone(),
            earlier_sinks,
            used: 0,
        }
    }

    /// Returns what snapshots keep for [`SinkContext::lineage`]: `LINEAGE-JOB-SUBMITTED`.
    pub fn lineage(&self) -> String {
        format!("{}-{}", self.lineage, self.submission)
    }

    /// Returns an id that nobody has used.
    pub fn unused(&mut self) -> String {
        self.used += 1;
        format!("{}{}-{}-{}-{}-{}", self.prefix, self.mark, self.lineage(), self.subtask, self.attempt, self.used)
    }

    /// Returns whether the transaction with this id belongs to another job that runs on this cluster.
    pub fn is_of_running_job(&self, id: &str) -> bool {
        let job = Parts::of(id).and_then(|parts| parts.writer.rsplit('-').nth(1)?.parse::<JobId>().ok());
        job.is_some_and(|job| self.other_jobs.contains(&job))
    }

    /// Returns who has left the transaction with this id open, if this subtask is the one to abort it.
    pub fn leftover(&self, id: &str) -> Option<Leftover> {
        let parts = Parts::of(id).filter(|parts| parts.subtask % self.parallelism == self.subtask)?;
        // A savepoint hands its lineage to whoever has a copy, so that alone proves nothing.
        let mut is_of_tenant = self.mark.is_empty();
        let (job, is_own) = match parts.earlier_form() {
            Some((sink, _)) if !self.earlier_sinks.iter().any(|known| known == sink) => return None,
            Some((_, job)) => (job, self.job.to_string().starts_with(job)),
            None => {
                let mut fields = parts.writer.rsplitn(4, '-');
                let (submitted, job, lineage) = (fields.next()?, fields.next()?, fields.next()?);
                if lineage != self.lineage {
                    return None;
                }
                let prefix = fields.next()?;
                is_of_tenant = if is_of_tenant {
                    !prefix.contains(TENANT_MARK) || prefix == self.prefix
                } else {
                    prefix.ends_with(&self.mark)
                };
                (job, self.submission.split_once('-') == Some((job, submitted)))
            }
        };
        if is_own {
            return (parts.attempt < self.attempt).then_some(Leftover::Own);
        }
        let is_running = self.other_jobs.iter().any(|other| other.to_string().starts_with(job));
        (self.succeeds_another_job && is_of_tenant && !is_running).then_some(Leftover::Relative)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use millrace_connector_api::{AccessPolicy, CollectSender, ConnectorError, RestoredSink, TaskLog};
    use millrace_types::{CheckpointId, CrashPoints, NodeId, Timestamp};

    use super::*;

    struct Nobody;

    impl TaskLog for Nobody {
        fn line(&self, _text: &str) {}
    }

    #[async_trait::async_trait]
    impl CollectSender for Nobody {
        async fn send(&self, _rows: Vec<Vec<u8>>) -> Result<(), ConnectorError> {
            Ok(())
        }
    }

    fn job(number: u8) -> SinkContext {
        SinkContext {
            job: JobId::from_bytes([number; 16]),
            submitted_at: Timestamp(1_800_000_000_000),
            other_jobs: Vec::new(),
            node: NodeId(1),
            takes_json: false,
            subtask: 0,
            parallelism: 1,
            attempt: 0,
            checkpointed: true,
            restored: None,
            lineage: None,
            policy: AccessPolicy::none(),
            crash_points: CrashPoints::default(),
            log: Arc::new(Nobody),
            collect: Arc::new(Nobody),
        }
    }

    fn ids(context: &SinkContext) -> TransactionalIds {
        TransactionalIds::new(Some("billing-1"), context, std::iter::empty())
    }

    /// Returns the context after a restore from a snapshot of `from`.
    fn restored(context: SinkContext, from: &SinkContext) -> SinkContext {
        let restored = Some(RestoredSink { is_fallback: false, checkpoint: CheckpointId(1), committables: Vec::new() });
        SinkContext { restored, lineage: Some(ids(from).lineage()), ..context }
    }

    fn leftover(of: &SinkContext, seen_by: &SinkContext) -> Option<Leftover> {
        ids(seen_by).leftover(&ids(of).unused())
    }

    #[test]
    fn an_attempt_aborts_what_earlier_attempts_left_and_nothing_of_later_ones() {
        let second = SinkContext { attempt: 1, ..job(1) };
        assert_eq!(leftover(&job(1), &second), Some(Leftover::Own));
        assert_eq!(leftover(&job(1), &restored(second.clone(), &job(1))), Some(Leftover::Own));
        assert_eq!(leftover(&second, &job(1)), None);
    }

    #[test]
    fn the_same_prefix_makes_no_relatives() {
        let again = SinkContext { attempt: 1, ..job(1) };
        let other_sink = SinkContext { node: NodeId(2), ..job(1) };
        let same_id = SinkContext { submitted_at: Timestamp(1_800_000_000_001), ..job(1) };
        for stranger in [job(2), other_sink, same_id] {
            assert_eq!(leftover(&stranger, &again), None);
            assert_eq!(leftover(&stranger, &restored(job(3), &job(1))), None);
        }
        for id in ["billing-1", "billing-1-0-0-1", "billing-1-1-2-01010101-0-0-1", "-0-0-1", ""] {
            assert_eq!(ids(&again).leftover(id), None, "{id}");
        }
    }

    #[test]
    fn a_restored_job_aborts_what_its_relatives_left_unless_they_run() {
        let (first, sibling) = (job(1), restored(job(2), &job(1)));
        // The graph and the prefix may have changed.
        let successor = restored(SinkContext { node: NodeId(5), ..job(3) }, &first);
        let renamed = TransactionalIds::new(None, &successor, std::iter::empty());
        assert_eq!(renamed.leftover(&ids(&first).unused()), Some(Leftover::Relative));
        assert_eq!(leftover(&sibling, &successor), Some(Leftover::Relative));
        assert_eq!(leftover(&first, &SinkContext { other_jobs: vec![first.job], ..successor.clone() }), None);
        assert_eq!(leftover(&first, &restored(successor.clone(), &successor)), None, "after its own checkpoint");

        let crashed = SinkContext { attempt: 7, ..job(1) };
        let same_id = restored(SinkContext { submitted_at: Timestamp(1_900_000_000_000), ..job(1) }, &first);
        assert_eq!(leftover(&crashed, &same_id), Some(Leftover::Relative));
    }

    #[test]
    fn after_a_rescale_the_subtask_with_the_committables_aborts() {
        for old in 0..5 {
            let before = SinkContext { subtask: old, parallelism: 5, ..job(1) };
            let after = |subtask| restored(SinkContext { subtask, parallelism: 3, ..job(2) }, &before);
            let aborting: Vec<u32> = (0..3).filter(|subtask| leftover(&before, &after(*subtask)).is_some()).collect();
            assert_eq!(aborting, [old % 3]);
        }
    }

    #[test]
    fn ids_of_the_earlier_form_are_aborted_after_an_upgrade() {
        let resumed = SinkContext { attempt: 1, ..job(1) };
        assert_eq!(ids(&resumed).leftover("billing-1-1-01010101-0-0-2"), Some(Leftover::Own));
        assert_eq!(ids(&resumed).leftover("billing-1-1-02020202-0-0-2"), None);
        let successor = SinkContext { lineage: None, ..restored(job(2), &job(1)) };
        let ids = TransactionalIds::new(None, &successor, ["millrace-0101-4-01010101-0-0-1"].into_iter());
        assert_eq!(ids.leftover("millrace-0101-4-01010101-0-3-2"), Some(Leftover::Relative));
        assert_eq!(ids.leftover("millrace-0101-5-01010101-0-3-2"), None);
    }

    #[test]
    fn a_copy_of_a_savepoint_gives_no_power_over_the_transactions_of_another_tenant() {
        let of = |tenant: &str, number| {
            let settings = millrace_protocol::TenantSettings::default();
            let policy = AccessPolicy::none().of_tenant(&TenantId::new(tenant).unwrap(), &settings, None);
            SinkContext { policy, ..job(number) }
        };
        for (owner, other) in [("acme", "rival"), ("acme", "default"), ("default", "acme"), ("x-acme", "acme")] {
            let first = of(owner, 1);
            assert_eq!(leftover(&first, &restored(of(owner, 2), &first)), Some(Leftover::Relative));
            assert_eq!(leftover(&first, &restored(of(other, 2), &first)), None);
            assert_ne!(ids(&first).unused(), ids(&of(other, 1)).unused());
        }
    }
}

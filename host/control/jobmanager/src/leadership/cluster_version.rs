//! Raises the cluster's protocol version once every process can speak a higher one.
//!
//! From then on, processes of the previous release are refused. So the leader waits until all of them have been gone
//! for a while: a TaskManager may only be about to register, and the operator may still want to go back.
//!
//! A new cluster has no release to go back to. Its first leader raises the version as soon as all members have said what
//! they can speak.

use std::sync::Arc;
use std::time::Duration;

use millrace_metadata_core::{Command, MetadataState};
use millrace_types::{ProtocolVersion, VersionRange};
use tokio::time::{Instant, sleep};

use crate::dispatcher::services::JobServices;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The interval while the first clients of a new cluster wait.
const FIRST_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// How long the leader of a new cluster waits for the newest version before it serves clients with an older one.
const FIRST_RAISE_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns whether no leader has served the cluster yet. Data of a release without versions does not count as new.
pub(super) fn is_new_cluster(state: &MetadataState) -> bool {
    state.version() == ProtocolVersion::default() && state.is_unused()
}

/// Starts to raise the version. In a new cluster it waits for the newest one, so that the first request finds it.
pub(super) async fn start(services: &Arc<JobServices>, is_new_cluster: bool) {
    let deadline = Instant::now() + if is_new_cluster { FIRST_RAISE_TIMEOUT } else { Duration::ZERO };
    tokio::spawn(raise(services.clone(), is_new_cluster, deadline));

    let metadata = services.records.metadata();
    while metadata.version() < metadata.versions().max && Instant::now() < deadline {
        sleep(FIRST_CHECK_INTERVAL).await;
    }
}

/// Runs until the cluster speaks the newest version of this release, or the tenure ends.
async fn raise(services: Arc<JobServices>, is_new_cluster: bool, hurry_until: Instant) {
    let metadata = services.records.metadata();
    let own = metadata.versions();
    let delay = Duration::from_millis(services.options.version_delay_ms);
    let mut rule = Rule { own, delay, skips_delay: is_new_cluster, possible_since: None };
    let mut reported = Vec::new();

    while metadata.version() < own.max {
        let behind = processes_behind(&services).await;
        if !behind.is_empty() && behind != reported {
            let processes = behind.iter().map(Process::describe).collect::<Vec<_>>().join(", ");
            let version = metadata.version();
            tracing::info!(%version, processes, "the cluster keeps its protocol version because older processes may still be present");
        }

        let recorded = metadata.version();
        let version = rule.version_to_record(Instant::now(), recorded, &behind);
        if version > recorded {
            match metadata.propose(Command::RaiseVersion { version }).await {
                Ok(_) => tracing::info!(%version, "the cluster speaks this protocol version from now on"),
                Err(error) => tracing::debug!(%error, "the cluster's version could not be recorded"),
            }
        }

        reported = behind;
        sleep(if Instant::now() < hurry_until { FIRST_CHECK_INTERVAL } else { CHECK_INTERVAL }).await;
    }
}

/// Another process of the cluster.
#[derive(Debug, PartialEq, Eq)]
struct Process {
    name: String,
    /// `None` for a member that does not answer.
    versions: Option<VersionRange>,
}

impl Process {
    fn describe(&self) -> String {
        if self.versions.is_some() { self.name.clone() } else { format!("{} (no answer)", self.name) }
    }
}

/// Returns the processes that are not known to speak the leader's newest version.
async fn processes_behind(services: &JobServices) -> Vec<Process> {
    let metadata = services.records.metadata();
    let mut processes = Vec::new();
    for (id, versions) in metadata.versions_of_members().await {
        processes.push(Process { name: format!("member {id}"), versions });
    }
    for (id, gateway) in services.gateways.by_id() {
        // A TaskManager without versions is part of this process.
        if let Some(versions) = gateway.versions() {
            processes.push(Process { name: format!("TaskManager {id}"), versions: Some(versions) });
        }
    }

    let newest = metadata.versions().max;
    processes.retain(|process| process.versions.is_none_or(|versions| versions.max < newest));
    processes
}

/// Decides when a version is recorded.
struct Rule {
    /// The leader's versions.
    own: VersionRange,
    delay: Duration,
    /// Set in a new cluster, until a process of the previous release has answered.
    skips_delay: bool,
    /// The highest version that all processes can speak, and since when they can.
    possible_since: Option<(ProtocolVersion, Instant)>,
}

impl Rule {
    /// Returns the version that the metadata should have now.
    fn version_to_record(&mut self, now: Instant, recorded: ProtocolVersion, behind: &[Process]) -> ProtocolVersion {
        // A member that does not answer may return with any release.
        let oldest = VersionRange { max: self.own.min, ..self.own };
        let possible = self.own.highest_common(behind.iter().map(|process| process.versions.unwrap_or(oldest)));

        // A majority elects a leader before the last member has started.
        if self.skips_delay && behind.iter().all(|process| process.versions.is_some()) {
            // Only the presence of an older process ends the exception, so that a failed write is repeated at once.
            self.skips_delay = possible == self.own.max;
            return recorded.max(possible);
        }

        self.possible_since.take_if(|(known, _)| *known != possible);
        let (_, since) = *self.possible_since.get_or_insert((possible, now));
        if now.duration_since(since) >= self.delay { recorded.max(possible) } else { recorded }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLDER: VersionRange = VersionRange::THIS_RELEASE;
    const OWN: VersionRange = OLDER.of_next_release();
    const DELAY: Duration = Duration::from_secs(10);

    fn rule(is_new_cluster: bool) -> Rule {
        Rule { own: OWN, delay: DELAY, skips_delay: is_new_cluster, possible_since: None }
    }

    fn member(versions: Option<VersionRange>) -> [Process; 1] {
        [Process { name: "member 3".to_owned(), versions }]
    }

    #[test]
    fn a_new_cluster_takes_the_newest_version_as_soon_as_its_last_member_answers() {
        let (mut rule, now) = (rule(true), Instant::now());

        assert_eq!(rule.version_to_record(now, OWN.min, &member(None)), OWN.min);
        assert_eq!(rule.version_to_record(now, OWN.min, &[]), OWN.max);
    }

    #[test]
    fn a_new_cluster_with_an_older_member_is_upgraded_like_any_other() {
        let (mut rule, now) = (rule(true), Instant::now());

        assert_eq!(rule.version_to_record(now, OWN.min, &member(Some(OLDER))), OLDER.max);
        assert_eq!(rule.version_to_record(now, OLDER.max, &[]), OLDER.max);
        assert_eq!(rule.version_to_record(now + DELAY, OLDER.max, &[]), OWN.max);
    }

    #[test]
    fn a_silent_member_holds_the_version_and_restarts_the_delay() {
        let (mut rule, now) = (rule(false), Instant::now());

        assert_eq!(rule.version_to_record(now, OLDER.max, &[]), OLDER.max);
        assert_eq!(rule.version_to_record(now + DELAY, OLDER.max, &member(None)), OLDER.max);
        assert_eq!(rule.version_to_record(now + 3 * DELAY, OLDER.max, &member(None)), OLDER.max);
        assert_eq!(rule.version_to_record(now + 3 * DELAY, OLDER.max, &[]), OLDER.max);
        assert_eq!(rule.version_to_record(now + 4 * DELAY, OLDER.max, &[]), OWN.max);
    }
}

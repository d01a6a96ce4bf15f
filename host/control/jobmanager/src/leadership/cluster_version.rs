//! Raises the cluster's protocol version once every process can speak a higher one.
//!
//! From then on, processes of the previous release are refused. So the leader waits until all of them have been gone
//! for a while: a TaskManager may only be about to register, and the operator may still want to go back.
//!
//! A new cluster has no release to go back to. It records its first version as soon as all members have said what they
//! can speak, and is not ready before that, because it would refuse deployments.

use std::sync::Arc;
use std::time::Duration;

use millrace_metadata_core::{Command, MetadataState};
use millrace_types::{ProtocolVersion, VersionRange};
use tokio::time::{Instant, sleep};

use crate::dispatcher::services::JobServices;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The interval while clients wait for the first version.
const FIRST_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// How long the leader of a new cluster waits for the first version before it serves clients anyway.
const FIRST_VERSION_TIMEOUT: Duration = Duration::from_secs(3);

/// Starts to raise the version. In a new cluster it waits for the first one, so that the first request finds it.
pub(crate) async fn start(services: &Arc<JobServices>) {
    let deadline = Instant::now() + FIRST_VERSION_TIMEOUT;
    tokio::spawn(raise(services.clone(), deadline));

    while awaits_first_version(&services.records.metadata().state()) && Instant::now() < deadline {
        sleep(FIRST_CHECK_INTERVAL).await;
    }
}

/// Returns why a new cluster is not ready yet.
pub(crate) fn unreadiness(state: &MetadataState) -> Option<&'static str> {
    awaits_first_version(state).then_some("this new cluster waits until each of its members has started once")
}

/// A cluster that is in use never waits: it may be from a release without versions, and have lost a member.
fn awaits_first_version(state: &MetadataState) -> bool {
    state.version() == ProtocolVersion::default() && state.is_unused()
}

/// Runs until the cluster speaks the newest version of this release, or the tenure ends.
async fn raise(services: Arc<JobServices>, hurry_until: Instant) {
    let metadata = services.records.metadata();
    let own = metadata.versions();
    let mut rule = Rule { own, delay: Duration::from_millis(services.options.version_delay_ms), possible_since: None };
    let mut reported = Vec::new();

    while metadata.state().version() < own.max {
        let behind = processes_behind(&services).await;
        if !behind.is_empty() && behind != reported {
            let processes = behind.iter().map(Process::describe).collect::<Vec<_>>().join(", ");
            let version = metadata.version();
            tracing::info!(%version, processes, "the cluster keeps its protocol version because older processes may still be present");
        }

        let state = metadata.state();
        let version = rule.version_to_record(Instant::now(), state.version(), state.is_unused(), &behind);
        if version > state.version() {
            match metadata.propose(Command::RaiseVersion { version }).await {
                Ok(_) => tracing::info!(%version, "the cluster speaks this protocol version from now on"),
                Err(error) => tracing::debug!(%error, "the cluster's version could not be recorded"),
            }
        }

        reported = behind;
        let is_urgent = awaits_first_version(&state) && Instant::now() < hurry_until;
        drop(state);
        sleep(if is_urgent { FIRST_CHECK_INTERVAL } else { CHECK_INTERVAL }).await;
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
    /// The highest version that all processes can speak, and since when they can.
    possible_since: Option<(ProtocolVersion, Instant)>,
}

impl Rule {
    /// Returns the version that the metadata should have now.
    fn version_to_record(
        &mut self,
        now: Instant,
        recorded: ProtocolVersion,
        is_unused: bool,
        behind: &[Process],
    ) -> ProtocolVersion {
        // A member that does not answer may return with any release.
        let oldest = VersionRange { max: self.own.min, ..self.own };
        let possible = self.own.highest_common(behind.iter().map(|process| process.versions.unwrap_or(oldest)));

        if recorded == ProtocolVersion::default() {
            // A majority elects a leader before the last member has started. If the oldest version were recorded for
            // that member, the next step would count as an upgrade and wait for the delay.
            let awaits_member = behind.iter().any(|process| process.versions.is_none());
            return if is_unused && awaits_member { recorded } else { possible };
        }

        self.possible_since.take_if(|(known, _)| *known != possible);
        let (_, since) = *self.possible_since.get_or_insert((possible, now));
        if now.duration_since(since) >= self.delay { recorded.max(possible) } else { self.own.spoken(recorded) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONE: ProtocolVersion = ProtocolVersion(0);
    const OWN: VersionRange = VersionRange { min: ProtocolVersion(14), max: ProtocolVersion(18) };
    const OLDER: VersionRange = VersionRange { min: ProtocolVersion(14), max: ProtocolVersion(17) };
    const DELAY: Duration = Duration::from_secs(10);

    fn rule() -> Rule {
        Rule { own: OWN, delay: DELAY, possible_since: None }
    }

    fn member(versions: Option<VersionRange>) -> [Process; 1] {
        [Process { name: "member 3".to_owned(), versions }]
    }

    #[test]
    fn a_new_cluster_takes_the_newest_version_as_soon_as_its_last_member_answers() {
        let (mut rule, now) = (rule(), Instant::now());

        assert_eq!(rule.version_to_record(now, NONE, true, &member(None)), NONE);
        assert_eq!(rule.version_to_record(now + 2 * DELAY, NONE, true, &member(None)), NONE);
        assert_eq!(rule.version_to_record(now + 2 * DELAY, NONE, true, &[]), OWN.max);
    }

    #[test]
    fn a_new_cluster_with_an_older_member_is_upgraded_like_any_other() {
        let (mut rule, now) = (rule(), Instant::now());

        assert_eq!(rule.version_to_record(now, NONE, true, &member(Some(OLDER))), OLDER.max);
        assert_eq!(rule.version_to_record(now, OLDER.max, true, &[]), OLDER.max);
        assert_eq!(rule.version_to_record(now + DELAY, OLDER.max, true, &[]), OWN.max);
    }

    #[test]
    fn a_silent_member_holds_the_version_and_restarts_the_delay() {
        let (mut rule, now) = (rule(), Instant::now());

        assert_eq!(rule.version_to_record(now, OLDER.max, false, &[]), OLDER.max);
        assert_eq!(rule.version_to_record(now + DELAY, OLDER.max, false, &member(None)), OLDER.max);
        assert_eq!(rule.version_to_record(now + 3 * DELAY, OLDER.max, false, &member(None)), OLDER.max);
        assert_eq!(rule.version_to_record(now + 3 * DELAY, OLDER.max, false, &[]), OLDER.max);
        assert_eq!(rule.version_to_record(now + 4 * DELAY, OLDER.max, false, &[]), OWN.max);
    }

    #[test]
    fn a_cluster_in_use_records_the_oldest_version_for_a_silent_member() {
        assert_eq!(rule().version_to_record(Instant::now(), NONE, false, &member(None)), OWN.min);
    }
}

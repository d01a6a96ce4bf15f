//! Describes the health of JobManagers and TaskManagers to clients.

use millrace_jobmanager::{MemberId, MemberStatus};
use millrace_resource_core::Health;
use millrace_rest_api::ProcessHealth;

/// A clock that is further off counts as a problem, in milliseconds. Timers in processing time fire by that clock.
const CLOCK_SKEW_MS_MAX: u64 = 2_000;

/// Maximum number of broken links of one process that get a sentence.
const LINKS_DESCRIBED_MAX: usize = 3;

pub(crate) fn of_member(member: &MemberStatus, group: &[MemberStatus]) -> ProcessHealth {
    // A member that is down has the problem, and not the others that miss it.
    let is_up = |id: &&MemberId| group.iter().any(|other| other.id == **id && other.reachable != Some(false));
    let unreachable: Vec<_> = member.unreachable_members.iter().filter(is_up).map(ToString::to_string).collect();

    let storage = member.storage_problem.iter().map(|problem| format!("It cannot use the storage: {problem}"));
    let links = unreachable.iter().map(|other| format!("It gets no answer from member {other}"));
    let silence = (member.reachable == Some(false)).then(|| "It does not answer the leader".to_owned());

    ProcessHealth {
        reaches_storage: member.storage_problem.is_none(),
        clock_skew_ms: member.clock_skew_ms,
        problems: silence.into_iter().chain(storage).chain(links).chain(of_clock(member.clock_skew_ms)).collect(),
        unreachable,
    }
}

pub(crate) fn of_task_manager(health: &Health, cluster_storage: &str) -> ProcessHealth {
    let mut problems = Vec::new();
    if let Some(problem) = health.storage_problem(cluster_storage) {
        problems.push(format!("It gets no jobs with checkpoints, because it cannot use the storage: {problem}"));
    } else if health.storage_problems().next().is_some() {
        // Every tenant may read this, and the directory belongs to one of them.
        problems.push("It cannot use a job's own checkpoint directory, which the leader's log names".to_owned());
    }

    let links = health.broken_links().take(LINKS_DESCRIBED_MAX);
    problems.extend(links.map(|(peer, problem)| format!("It cannot send records to {peer}: {problem}")));
    problems.extend(of_clock(health.clock_skew_ms));

    ProcessHealth {
        reaches_storage: health.storage_problems().next().is_none(),
        unreachable: health.broken_links().map(|(peer, _)| peer.to_string()).collect(),
        clock_skew_ms: health.clock_skew_ms,
        problems,
    }
}

fn of_clock(skew_ms: Option<i64>) -> Option<String> {
    let skew_ms = skew_ms.filter(|skew_ms| skew_ms.unsigned_abs() > CLOCK_SKEW_MS_MAX)?;
    let direction = if skew_ms > 0 { "ahead of" } else { "behind" };
    let seconds = skew_ms.unsigned_abs() / 1_000;
    Some(format!("Its clock is {seconds} s {direction} the leader's: synchronise both with NTP"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_clock_that_is_seconds_off_is_a_problem() {
        assert_eq!([None, Some(-1_500), Some(2_000)].map(of_clock), [None, None, None]);
        assert!(of_clock(Some(-90_000)).is_some_and(|problem| problem.contains("90 s behind")));
        assert!(of_clock(Some(3_100)).is_some_and(|problem| problem.contains("3 s ahead")));
    }
}

//! Asks the TaskManagers whether they reach each other, and what time they have.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use millrace_protocol::{Answer, Question};
use millrace_resource_core::{Input, TaskManagerView};
use millrace_types::TaskManagerId;
use tokio::time::Instant;

use crate::clock;
use crate::resources::gateway::{Gateways, PROBE_ANSWER_TIMEOUT, TaskManagerGateway, answers_probes};

/// How many peers a TaskManager probes in a round, besides those that it has not reached. In a large cluster they take
/// turns, so that the cost grows only with the number of TaskManagers.
const PEERS_PER_ROUND: usize = 8;

/// A slower answer says too little about a clock.
const CLOCK_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) async fn round(gateways: &Gateways, all: &[TaskManagerView], round: usize) -> Vec<Input> {
    let gateways = gateways.by_id();
    let asked = all.iter().enumerate().map(async |(position, view)| {
        let id = &view.registration.id;
        let gateway = gateways.get(id).filter(|gateway| answers_probes(&***gateway))?;
        let clock_skew_ms = clock_skew_ms(&**gateway).await;

        let question = Question::ProbeLinks(peers_of(all, position, round));
        let Ok(Answer::Links(outcomes)) = gateway.ask(&question, PROBE_ANSWER_TIMEOUT).await else { return None };
        for (peer, outcome) in &outcomes {
            let is_news = !view.health.doubtful_peers().any(|doubtful| doubtful == peer);
            if let Err(problem) = outcome
                && is_news
            {
                tracing::info!(task_manager = %id, %peer, problem, "a TaskManager has not reached another one");
            }
        }
        Some(Input::LinksProbed { task_manager: id.clone(), outcomes: BTreeMap::from_iter(outcomes), clock_skew_ms })
    });
    join_all(asked).await.into_iter().flatten().collect()
}

/// Returns the peers that the TaskManager at a position probes in a round, with their addresses.
fn peers_of(all: &[TaskManagerView], position: usize, round: usize) -> Vec<(TaskManagerId, String)> {
    let doubtful: Vec<_> = all[position].health.doubtful_peers().collect();
    let has_turn = turns(all.len(), position, round);

    let peers =
        all.iter().enumerate().filter(|(at, peer)| has_turn.contains(at) || doubtful.contains(&&peer.registration.id));
    peers
        .filter_map(|(_, peer)| Some((peer.registration.id.clone(), peer.registration.data_address.clone()?)))
        .collect()
}

/// Returns the positions of the peers whose turn it is.
fn turns(count: usize, position: usize, round: usize) -> Vec<usize> {
    let others = count - 1;
    let distances = (0..others.min(PEERS_PER_ROUND)).map(|step| 1 + (round * PEERS_PER_ROUND + step) % others);
    distances.map(|distance| (position + distance) % count).collect()
}

/// Returns the TaskManager's clock minus the leader's. It is taken to have read its clock halfway through the round trip.
async fn clock_skew_ms(gateway: &dyn TaskManagerGateway) -> Option<i64> {
    let (own_time, asked_at) = (clock::wall(), Instant::now());
    let Ok(Answer::Clock(time_ms)) = gateway.ask(&Question::Clock, CLOCK_TIMEOUT).await else { return None };

    let halfway_ms = (own_time + asked_at.elapsed() / 2).as_millis();
    Some(i64::try_from(time_ms).ok()? - i64::try_from(halfway_ms).ok()?)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_peer_gets_its_turn_and_no_round_has_too_many() {
        for count in [1, 2, 9, 10, 100] {
            let rounds = 0..usize::div_ceil(count, PEERS_PER_ROUND);
            assert!(rounds.clone().all(|round| turns(count, 0, round).len() <= PEERS_PER_ROUND));

            let probed: BTreeSet<_> = rounds.flat_map(|round| turns(count, count - 1, round)).collect();
            assert_eq!(probed, (0..count - 1).collect());
        }
    }
}

//! Founds a new group: a blank member asks the other initial members whether the group exists already.
//!
//! Invariant: a member founds the group only if no member that answers has known a leader, and either all initial
//! members answer, or a majority does and this member has never run before. Whatever a group has confirmed is on a
//! majority of disks, so it is lost only if all of these are.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use openraft::raft::VoteRequest;

use crate::admission::{Admission, Standing};
use crate::peers::Peers;
use crate::types::{LogId, MemberId, Members, Raft};

/// Pause between two rounds of questions.
const ASK_INTERVAL: Duration = Duration::from_millis(100);

/// Time limit for an answer.
const ASK_TIMEOUT: Duration = Duration::from_secs(1);

/// The answers of the other initial members; `None` for a member that gave none.
type Answers = BTreeMap<MemberId, Option<Standing>>;

#[derive(Debug, Clone, PartialEq, Eq)]
enum Verdict {
    Found,
    /// This member belongs to a group that exists.
    Exists(MemberId),
    /// These members may hold the group's data.
    WaitFor(Vec<MemberId>),
}

fn verdict(answers: &Answers, is_first_run: bool) -> Verdict {
    if let Some((member, _)) = answers.iter().find(|(_, answer)| **answer == Some(Standing::Established)) {
        return Verdict::Exists(*member);
    }
    let silent: Vec<MemberId> = answers.iter().filter(|(_, answer)| answer.is_none()).map(|(id, _)| *id).collect();
    let is_majority = 2 * silent.len() < answers.len() + 1;
    if silent.is_empty() || (is_first_run && is_majority) { Verdict::Found } else { Verdict::WaitFor(silent) }
}

/// A blank member that may become a founder of its group.
pub(crate) struct Founder {
    pub(crate) member: MemberId,
    /// [`crate::MetadataOptions::is_first_run`].
    pub(crate) is_first_run: bool,
    pub(crate) raft: Raft,
    pub(crate) peers: Peers,
    pub(crate) admission: Arc<Admission>,
}

impl Founder {
    /// Runs until the member is no longer blank.
    pub(crate) async fn run(self) {
        let members = self.admission.initial().await;
        let mut told = None;
        while self.admission.blank().is_some() {
            let answers = self.ask(&members).await;
            let verdict = verdict(&answers, self.is_first_run);
            if told.as_ref() != Some(&verdict) {
                tell(&verdict);
            }
            if verdict == Verdict::Found
                && let Err(error) = self.found(&members, &answers).await
            {
                tracing::debug!(error, "this member could not bootstrap the group");
            }
            told = Some(verdict);
            tokio::time::sleep(ASK_INTERVAL).await;
        }
    }

    async fn ask(&self, members: &Members) -> Answers {
        let others = members.iter().filter(|(id, _)| **id != self.member);
        let asked = others.map(|(id, addresses)| async move {
            let answer = tokio::time::timeout(ASK_TIMEOUT, self.peers.standing(*id, addresses, members)).await;
            (*id, answer.ok().and_then(Result::ok))
        });
        join_all(asked).await.into_iter().collect()
    }

    /// Writes the group's first entry, and lets the member take part.
    pub(crate) async fn found(&self, members: &Members, answers: &Answers) -> Result<(), String> {
        self.raft.initialize(members.clone()).await.map_err(|error| error.to_string())?;
        // On a disk that is lost, this member may have voted for a candidate that still waits for its election. It must
        // not help an earlier candidate now.
        let votes = answers.values().filter_map(|answer| match answer {
            Some(Standing::Founding(vote)) if vote.leader_id.node_id != self.member => Some(*vote),
            _ => None,
        });
        if let Some(newest) = votes.max_by_key(|vote| vote.leader_id) {
            let request = VoteRequest::new(newest, Some(LogId::default()));
            self.raft.vote(request).await.map_err(|error| error.to_string())?;
        }
        self.admission.admit_as_founder();
        Ok(())
    }
}

fn tell(verdict: &Verdict) {
    match verdict {
        Verdict::Found => tracing::info!("no member has metadata: bootstrapping a new group"),
        Verdict::Exists(member) => tracing::warn!(
            "this member has no data, but member {member} does: this member cannot vote until a majority elects a \
             leader without it and that leader sends it the metadata"
        ),
        Verdict::WaitFor(members) => {
            tracing::info!(
                "this member has no data and is waiting for the members {members:?}, which are unreachable or were \
                 started with different --peers"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Vote;

    #[test]
    fn a_group_is_founded_only_where_no_data_can_be_lost() {
        let new = Some(Standing::Founding(Vote::new(1, 2)));
        let old = Some(Standing::Established);
        let of = |answers: &[Option<Standing>], is_first_run| {
            verdict(&(2..).zip(answers.iter().copied()).collect(), is_first_run)
        };
        for is_first_run in [false, true] {
            assert_eq!(of(&[new, new], is_first_run), Verdict::Found);
            assert_eq!(of(&[new, old], is_first_run), Verdict::Exists(3));
            assert_eq!(of(&[None, None], is_first_run), Verdict::WaitFor(vec![2, 3]));
            assert_eq!(of(&[new, None, None], is_first_run), Verdict::WaitFor(vec![3, 4]), "half is no majority");
        }
        assert_eq!(of(&[new, None], true), Verdict::Found);
        assert_eq!(of(&[new, None], false), Verdict::WaitFor(vec![3]));
    }
}

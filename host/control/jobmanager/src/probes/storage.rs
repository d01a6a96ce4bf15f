//! Asks the TaskManagers whether they can use one storage.
//!
//! A local path may mean another folder on another machine, for example if a mount is missing. So a TaskManager has to
//! find a file that the leader has just written there. After that, it is enough that its folder stays the same one.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use millrace_protocol::{Answer, FolderIdentity, Question};
use millrace_resource_core::ProbeOutcome;
use millrace_storage::{PROBE_TIMEOUT, StorageAccess, StorageLocation, StorageProbe};
use millrace_types::TaskManagerId;

use crate::checkpoints::shared_folder::ProbeFile;
use crate::resources::gateway::{Gateways, PROBE_ANSWER_TIMEOUT, TaskManagerGateway, answers_probes};

/// The folder in which a TaskManager has found the leader's file, or what has failed. S3 has no such folder.
type Finding = Result<Option<FolderIdentity>, String>;

pub(super) struct StorageProbes {
    access: StorageAccess,
    own_probe: StorageProbe,
    location: StorageLocation,
    last: BTreeMap<TaskManagerId, Finding>,
}

impl StorageProbes {
    pub(super) fn new(access: StorageAccess, location: StorageLocation) -> Self {
        Self { own_probe: StorageProbe::new(&access), access, location, last: BTreeMap::new() }
    }

    /// Asks these TaskManagers at once. Those that do not answer are left out: their heartbeats decide about them. So are
    /// those that cannot probe.
    pub(super) async fn round(
        &mut self,
        gateways: &Gateways,
        registered: &BTreeSet<TaskManagerId>,
    ) -> BTreeMap<TaskManagerId, ProbeOutcome> {
        self.last.retain(|id, _| registered.contains(id));
        let asked =
            gateways.by_id().into_iter().filter(|(id, gateway)| registered.contains(id) && answers_probes(&**gateway));
        let findings = join_all(asked.map(async |(id, gateway)| Some((self.ask(&id, &*gateway).await?, id)))).await;

        let mut outcomes = BTreeMap::new();
        for (finding, id) in findings.into_iter().flatten() {
            self.log_change(&id, &finding);
            outcomes.insert(id.clone(), finding.clone().map(drop));
            self.last.insert(id, finding);
        }
        outcomes
    }

    fn log_change(&self, id: &TaskManagerId, finding: &Finding) {
        match (self.last.get(id), finding) {
            (None | Some(Ok(_)), Err(problem)) => {
                tracing::warn!(task_manager = %id, problem, "a TaskManager cannot use a storage, and gets no tasks that need it");
            }
            (Some(Err(_)), Ok(_)) => {
                tracing::info!(task_manager = %id, storage = %self.location, "a TaskManager can use a storage again");
            }
            _ => {}
        }
    }

    async fn ask(&self, id: &TaskManagerId, gateway: &dyn TaskManagerGateway) -> Option<Finding> {
        let finding = self.probe(gateway).await?;
        let StorageLocation::Local(folder) = &self.location else { return Some(finding) };
        if finding.is_ok() && self.last.get(id) == Some(&finding) {
            return Some(finding);
        }

        match self.own_probe.exists(&self.location).await {
            Some(true) if finding.is_err() => return Some(finding),
            // The leader's own file system hangs, and writing to it would block another thread in each round.
            None => return self.without_proof(id, finding),
            // Nobody may have created the folder yet.
            Some(_) => {}
        }

        let creating = tokio::time::timeout(PROBE_TIMEOUT, ProbeFile::create(&self.access, folder)).await;
        let Ok(Ok(file)) = creating else { return self.without_proof(id, finding) };
        let finding = self.probe(gateway).await?;
        match gateway.ask(&file.question(), PROBE_ANSWER_TIMEOUT).await.ok()? {
            Answer::Sees(false) if finding.is_ok() => Some(Err(format!(
                "{} is not the directory that the leader has at this path: mount the shared directory there",
                self.location
            ))),
            _ => Some(finding),
        }
    }

    /// Decides about a TaskManager while the leader cannot write its file. That says nothing about the TaskManager, so an
    /// earlier verdict stands. A new one is judged by its own probe, since it would get no tasks without a verdict.
    fn without_proof(&self, id: &TaskManagerId, own_finding: Finding) -> Option<Finding> {
        if self.last.contains_key(id) {
            return None;
        }
        // Without the folder's identity, the proof is tried again in the next round.
        Some(own_finding.map(|_| None))
    }

    async fn probe(&self, gateway: &dyn TaskManagerGateway) -> Option<Finding> {
        match gateway.ask(&Question::ProbeStorage(self.location.to_string()), PROBE_ANSWER_TIMEOUT).await {
            Ok(Answer::Storage(finding)) => Some(finding),
            _ => None,
        }
    }
}

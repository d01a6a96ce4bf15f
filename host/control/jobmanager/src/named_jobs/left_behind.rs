//! Finds what a removed or replaced version of a deployment leaves on its sources' servers, such as a replication slot.
//!
//! Invariant: this only causes warnings. The objects stay, because the job's last savepoint is useless without them.

use millrace_connector_api::{Saved, ServerObject};
use millrace_graph::JobGraph;
use millrace_job_core::declared::Run;
use millrace_types::{Warning, WarningCode};

use crate::checkpoints::description::saved_source;
use crate::job::declared_name::DeclaredName;
use crate::job::views::last_state;
use crate::named_jobs::service::TenantNamedJobs;

/// The version that replaces a run.
pub(super) struct Successor<'a> {
    pub graph: &'a JobGraph,
    pub keeps_state: bool,
}

impl Successor<'_> {
    /// Returns whether the new version still uses a source's object, by restoring its state or naming the object.
    fn takes_over(&self, uid: &str, object: &ServerObject) -> bool {
        self.graph.sources().any(|(.., node)| {
            let Some(Ok(source)) = node.kind.native_connector().map(millrace_connector_registry::source) else {
                return false;
            };
            let Some(own) = source.server_objects().kept(&Saved::default()) else { return false };
            (self.keeps_state && node.uid == uid) || own == *object
        })
    }
}

impl TenantNamedJobs {
    /// Returns a warning for each object that outlasts a run, and that no successor uses.
    pub(super) async fn left_behind(
        &self,
        name: &DeclaredName,
        run: &Run,
        successor: Option<Successor<'_>>,
    ) -> Vec<Warning> {
        let Ok(Some(graph)) = self.graph_of(name, run).await else { return Vec::new() };
        let mut sources = Vec::new();
        for (.., node) in graph.sources() {
            if let Some(Ok(source)) = node.kind.native_connector().map(millrace_connector_registry::source)
                && source.server_objects().kept(&Saved::default()).is_some()
            {
                sources.push((&node.uid, source));
            }
        }
        if sources.is_empty() {
            return Vec::new();
        }

        // Only the state has a name that a source has made up.
        let of_job = self.dispatcher().job(run.job).ok().and_then(|job| last_state(&job.record));
        let state = match run.saved_state().or(of_job.as_ref()) {
            Some(path) => self.dispatcher().read_state(path).await.ok().map(|(_, state)| state),
            None => None,
        };

        let mut warnings = Vec::new();
        for (uid, source) in sources {
            let saved = state.as_ref().and_then(|state| saved_source(state.operators.get(uid)?)).unwrap_or_default();
            let Some(object) = source.server_objects().kept(&saved) else { continue };
            let further_use = match &successor {
                Some(successor) if successor.takes_over(uid, &object) => continue,
                Some(_) => "you will roll back to the previous version",
                None => "a job will resume from the state",
            };
            warnings.push(WarningCode::SlotNotDropped.warning(format!(
                "{} stays on its server, which retains data for it and may run out of space. Remove it there, \
                 unless {further_use} of {}",
                object.description, name.name
            )));
        }
        warnings
    }
}

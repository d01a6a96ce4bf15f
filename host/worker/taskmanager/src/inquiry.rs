//! Questions to a TaskManager about its tasks, answered from shared metrics without sending the tasks anything.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

use millrace_network::DataPlane;
use millrace_protocol::{Answer, Question};
use millrace_storage::StorageProbe;
use millrace_types::AttemptId;

use crate::flame;
use crate::metrics::TaskMetrics;
use crate::{peek, probes};

/// The metrics of the running tasks. Cheap to clone; all clones share one map.
#[derive(Debug, Clone, Default)]
pub(crate) struct LiveTasks(Arc<RwLock<BTreeMap<AttemptId, Arc<TaskMetrics>>>>);

impl LiveTasks {
    pub(crate) fn insert(&self, attempt: AttemptId, metrics: Arc<TaskMetrics>) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).insert(attempt, metrics);
    }

    pub(crate) fn remove(&self, attempt: AttemptId) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).remove(&attempt);
    }

    pub(crate) fn count(&self) -> usize {
        self.0.read().unwrap_or_else(PoisonError::into_inner).len()
    }

    /// Returns the tasks whose attempt satisfies the predicate.
    pub(crate) fn which(&self, of: impl Fn(&AttemptId) -> bool) -> Vec<(AttemptId, Arc<TaskMetrics>)> {
        let tasks = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let found = tasks.iter().filter(|(attempt, _)| of(attempt));
        found.map(|(attempt, metrics)| (*attempt, Arc::clone(metrics))).collect()
    }

    /// Records a reading of each task for its rates.
    pub(crate) fn note_rates(&self) {
        self.0.read().unwrap_or_else(PoisonError::into_inner).values().for_each(|metrics| metrics.note_rates());
    }

    /// Answers a question. Sampling stacks or records takes as long as the request says.
    pub(crate) async fn answer(&self, question: Question, storage: &StorageProbe, data: Option<&DataPlane>) -> Answer {
        match question {
            Question::Stats => {
                let tasks = self.which(|_| true);
                Answer::Stats(tasks.into_iter().map(|(attempt, metrics)| metrics.detail(attempt)).collect())
            }
            Question::Flame(request) => {
                let of = |attempt: &AttemptId| attempt.job == request.job && attempt.vertex == request.vertex;
                Answer::Flame(flame::sample(self.which(of), &request).await)
            }
            Question::Peek(request) => {
                let of = |attempt: &AttemptId| attempt.job == request.job && attempt.vertex == request.vertex;
                let tasks = self.which(of).into_iter().map(|(attempt, metrics)| (attempt, Arc::clone(&metrics.peeks)));
                Answer::Records(peek::peek(tasks.collect(), &request).await)
            }
            Question::RecentInput { attempts, bytes_max } => {
                let mut inputs = Vec::new();
                for (_, metrics) in self.which(|attempt| attempts.contains(attempt)) {
                    let mut room_bytes = bytes_max as usize;
                    inputs.extend(metrics.recent_input.samples(&mut room_bytes, &metrics.secrets));
                }
                Answer::RecentInput(inputs)
            }
            Question::Sees(path) => Answer::Sees(tokio::fs::try_exists(path).await.unwrap_or_default()),
            Question::ProbeStorage(location) => probes::storage(storage, &location).await,
            Question::ProbeLinks(peers) => probes::links(data, peers).await,
            Question::Clock => probes::clock(),
        }
    }
}

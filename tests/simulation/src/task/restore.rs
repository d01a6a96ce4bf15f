//! Reads a task's part of the checkpoint that it starts from.

use std::sync::Arc;

use millrace_protocol::{OperatorRestore, Rerouting, StateBlob, TaskDeployment, TaskRestore};
use millrace_task_core::{ChainSegment, Chains, SegmentChain, SegmentHandle};
use millrace_types::{Failure, FailureKind};

use super::Env;
use super::chain::{Chain, Work};
use super::counter::Counter;
use super::writer::key_groups;
use crate::rows::{Entries, Row, within};
use crate::store::Content;

pub(crate) struct Restorer<'a> {
    pub(crate) task: &'a TaskDeployment,
    pub(crate) restore: &'a TaskRestore,
}

impl Restorer<'_> {
    fn read(&self, blob: &StateBlob, env: &Env<'_>) -> Result<Arc<Content>, Failure> {
        let folder = self.restore.folder.as_ref().unwrap_or(&self.task.settings.checkpoints.folder);
        env.store.read(folder, blob).map_err(|why| Failure::new(FailureKind::StateUnreadable, why))
    }

    /// Restores the state of the operators. Returns the segments that it came from.
    pub(crate) fn state(&self, chain: &mut Chain, env: &Env<'_>) -> Result<Chains, Failure> {
        let mut chains = Chains::new();
        for operator in &mut chain.operators {
            if let (Work::Count(counter), Some(found)) = (&mut operator.work, self.restore.operators.get(&operator.uid))
            {
                chains.insert(operator.uid.clone(), self.keyed(counter, found, env)?);
                self.check_operator_state(found, env)?;
            }
        }
        Ok(chains)
    }

    fn keyed(
        &self,
        counter: &mut Counter,
        found: &OperatorRestore,
        env: &Env<'_>,
    ) -> Result<SegmentChain<SegmentHandle>, Failure> {
        let mut earlier = Vec::new();
        for subtask in &found.keyed {
            let mut entries = Entries::new();
            let mut segments = Vec::new();
            for segment in subtask {
                entries.extend(within(
                    self.read(&segment.blob, env)?.state(),
                    segment.key_groups,
                    self.task.vertex.max_parallelism,
                ));
                let folder = self.restore.folder.as_deref().map(Arc::from);
                let handle = SegmentHandle { blob: segment.blob.clone(), folder };
                segments.push(ChainSegment { handle, key_groups: segment.key_groups, bytes: segment.blob.byte_len() });
            }
            counter.restore(&entries);
            earlier.push(segments);
        }
        Ok(SegmentChain::restored(key_groups(self.task), earlier))
    }

    /// The counter's operator state is the id of the checkpoint that it belongs to.
    fn check_operator_state(&self, found: &OperatorRestore, env: &Env<'_>) -> Result<(), Failure> {
        let expected = Content::Bytes(Counter::operator_state(self.restore.checkpoint));
        for blob in found.operator_state.values() {
            assert_eq!(*self.read(blob, env)?, expected, "operator state of another checkpoint");
        }
        Ok(())
    }

    /// Returns the overtaken rows that belong to this subtask, with the uids of their operators.
    pub(crate) fn overtaken(&self, chain: &Chain, env: &Env<'_>) -> Result<Vec<(String, Row)>, Failure> {
        let mut overtaken = Vec::new();
        for records in &self.restore.in_flight {
            let content = self.read(&records.batches, env)?;
            let Content::Rows(rows) = &*content else { panic!("{records:?} holds no rows") };
            let counts = |row: &Row| {
                chain.operators.iter().all(|operator| match &operator.work {
                    Work::Count(counter) => counter.owns(row.key(env.scenario.keys)),
                    _ => true,
                })
            };
            let own = rows.iter().filter(|row| records.rerouting != Rerouting::ByKey || counts(row));
            overtaken.extend(own.map(|row| (records.target_uid.clone(), *row)));
        }
        Ok(overtaken)
    }
}

//! Cleans up orphaned files, which no acknowledgement mentions any more. An earlier leader did not get to delete them,
//! or their task ended before it reported them.
//!
//! After a takeover or a restart, the first completed checkpoint triggers one listing of the folder. The files of ended
//! attempts then become candidates in [`super::garbage`], unless a task refers to them. This is safe because no other
//! attempt writes under their names, and a current attempt refers to them only if it was restored from them. Such a
//! file is either part of a complete checkpoint already, or is never referenced again.
//!
//! A task that has lost contact with its JobManager may still write a file after the listing. That file stays until the
//! next listing.

use millrace_protocol::writer_of;
use millrace_types::CheckpointId;

use super::coordinator::Coordinator;
use crate::event::Command;
use crate::job::Job;

impl Coordinator {
    /// Lists the job's files if a listing is due. A checkpoint has just completed, so all tasks of the job run.
    pub(crate) fn list_files(&mut self, out: &mut Vec<Command>) {
        if std::mem::take(&mut self.unlisted) {
            out.push(Command::ListFiles);
        }
    }

    pub(crate) fn files_listed(&mut self, job: &Job, files: &[Box<str>]) {
        let left: Vec<&str> = files.iter().map(|file| &**file).filter(|file| has_writer_ended(job, file)).collect();
        // If a task uses one of these files for a later checkpoint, it reports the file again.
        self.garbage.note(left, CheckpointId(0));
    }
}

/// Returns whether the attempt that wrote a file is older than the current attempts of its vertex.
pub(super) fn has_writer_ended(job: &Job, file: &str) -> bool {
    let Some(writer) = writer_of(job.spec.job, file) else { return false };
    let vertex = job.spec.graph.vertex_index(writer.vertex);
    let present = vertex.and_then(|at| job.view.vertices[at].subtasks.iter().map(|task| task.attempt).min());
    present.is_some_and(|present| writer.attempt < present)
}

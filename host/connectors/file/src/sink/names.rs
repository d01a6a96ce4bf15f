//! The names of a subtask's files.
//!
//! Invariant: a name has the run of the job, the sink, the subtask and the attempt. So no file is ever overwritten, and
//! a new attempt knows what earlier ones have left.

use millrace_connector_api::SinkContext;

use super::layout::Layout;

/// The folder of journals and staged files. Readers skip names that begin with `_`.
const WORK_FOLDER: &str = "_millrace";

/// The endings of the files in that folder.
pub const STAGED: &str = ".staged";
pub const JOURNAL: &str = ".journal";
/// Marks an attempt whose staged files a savepoint refers to.
pub const SAVEPOINT: &str = ".savepoint";

/// Returns what tells a sink in one run of a job from all others. Users may give several runs the same id.
pub fn run_of(context: &SinkContext) -> String {
    format!("{}-{:x}-{}", context.job, context.submitted_at.0, context.node)
}

#[derive(Clone)]
pub struct Names {
    /// With a slash at its end.
    pub work_folder: String,
    run: String,
    subtask: u32,
    parallelism: u32,
    attempt: u32,
}

impl Names {
    pub fn new(layout: &Layout, context: &SinkContext) -> Self {
        let SinkContext { subtask, parallelism, attempt, .. } = *context;
        Self {
            work_folder: format!("{}/{WORK_FOLDER}/", layout.base),
            run: run_of(context),
            subtask,
            parallelism,
            attempt,
        }
    }

    /// Returns the path of a part. `after` is the newest checkpoint that cannot cover it.
    pub fn part(&self, layout: &Layout, partition: &[u8], after: u64, number: u64) -> String {
        let (Self { run, subtask, attempt, .. }, Layout { folder, prefix, suffix, .. }) = (self, layout);
        let partition = layout.partitioner.folder(partition);
        format!("{folder}/{partition}{prefix}-{run}-{subtask}-{attempt}-{after}-{number}{suffix}")
    }

    /// Returns the path of a file in the work folder.
    pub fn work(&self, number: u64, ending: &str) -> String {
        let Self { work_folder, run, subtask, attempt, .. } = self;
        format!("{work_folder}{run}-{subtask}-{attempt}-{number}{ending}")
    }

    /// Parses the path of a file that an earlier attempt has written, if this subtask has to clean up after that. As
    /// with committables, subtask n is left to subtask n modulo the parallelism. Returns the subtask, the attempt and the
    /// next number in the name.
    pub fn of_earlier_attempt(&self, path: &str) -> Option<[u64; 3]> {
        let name = path.rsplit('/').next()?;
        let mut numbers = name.split_once(&format!("{}-", self.run))?.1.split(['-', '.']).map(|text| text.parse().ok());
        let found @ [subtask, attempt, _]: [u64; 3] = [numbers.next()??, numbers.next()??, numbers.next()??];
        let is_own = subtask % u64::from(self.parallelism.max(1)) == u64::from(self.subtask);
        (is_own && attempt < self.attempt.into()).then_some(found)
    }
}

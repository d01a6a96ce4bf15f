//! What a sink says about its files.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use millrace_formats::typed::{Row, RowType};

use crate::file_system::Staged;
use crate::format::{ColumnStatistics, OutputFormat};

pub struct Layout {
    /// The canonical folder of the part files.
    pub folder: String,
    /// The canonical folder that gets a hidden one for journals and staged files.
    pub base: String,
    pub prefix: String,
    pub suffix: String,
    pub schema: Option<Arc<RowType>>,
    pub format: Box<dyn OutputFormat>,
    pub partitioner: Box<dyn Partitioner>,
    pub roll_bytes: u64,
    /// `None` to roll at every barrier.
    pub roll_interval: Option<Duration>,
    pub publication: Publication,
}

/// Decides which rows may share a file.
pub trait Partitioner: Send + Sync {
    /// Appends the key of a record's partition.
    fn put_key(&self, row: &Row, timestamp_ms: Option<i64>, key: &mut Vec<u8>) -> Result<(), String>;

    /// Returns the folder of a partition below the sink's: empty, or with a slash at its end.
    fn folder(&self, key: &[u8]) -> String;
}

/// A complete file.
pub struct Closed {
    pub staged: Staged,
    /// The key of its partition.
    pub partition: Vec<u8>,
    pub rows: u64,
    pub columns: Vec<ColumnStatistics>,
}

/// How readers come to see a file.
pub enum Publication {
    /// It appears in its folder when its checkpoint is complete, and after it an empty file with this name.
    InFolder { success_file: Option<String> },
    /// It appears in its folder at once, but counts only when the sink's committer has got this record and committed it.
    ByCommitter(Box<dyn Fn(Closed) -> Bytes + Send + Sync>),
}

//! The files of runs, and how they are written.

use std::io::Write;
use std::sync::{Arc, Mutex, PoisonError};

use millrace_types::{KeyGroupRange, STATE_DISK_OPTION};
use xxhash_rust::xxh3::Xxh3Default;

use super::host::{DiskHost, DiskOptions, Producer};
use crate::merge::{MergeOptions, merge_open};
use crate::segment::{
    FileSource, Segment, SegmentError, SegmentInput, SegmentSink, SegmentSource, SegmentState, SegmentSummary,
};

/// Where a file is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Home {
    /// Only on this machine.
    Scratch { checksum: u64 },
    /// In the job's checkpoint folder.
    Job,
    /// In a savepoint, or in a checkpoint of another job.
    Foreign,
}

/// A segment that moves to the job's folder with the first checkpoint that names it. Clones share the move.
#[derive(Clone)]
pub(super) struct RunFile(Arc<Mutex<(Segment, Home)>>);

impl RunFile {
    pub fn new(segment: Segment, home: Home) -> Self {
        Self(Arc::new(Mutex::new((segment, home))))
    }

    pub fn segment(&self) -> Segment {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).0.clone()
    }

    pub fn home(&self) -> Home {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).1
    }

    /// Moves the file to the job's folder, unless it is there. Returns how many bytes it has written.
    pub fn store(&self, writer: &FileWriter) -> Result<u64, SegmentError> {
        let old = self.segment();
        let new = match self.home() {
            Home::Job => return Ok(0),
            Home::Scratch { checksum } => {
                Segment { source: writer.host.store(&mut |sink| old.copy(checksum, sink))?, ..old }
            }
            Home::Foreign => writer.rewrite(old, true)?.segment(),
        };
        let bytes = new.source.len();
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = (new, Home::Job);
        Ok(bytes)
    }
}

/// Returns about how many bytes the segments have of their key groups.
pub(super) fn bytes_of(segments: &[Segment]) -> u64 {
    segments.iter().map(|segment| segment.share_of(segment.source.len())).sum()
}

/// Segments that become one run.
#[derive(Clone, Copy)]
pub(super) struct MergeJob<'a> {
    pub segments: &'a [Segment],
    pub base: bool,
    /// A state that gains or loses its time to live.
    pub changed: Option<&'a SegmentState>,
}

/// Writes the files of one subtask.
#[derive(Debug)]
pub(super) struct FileWriter {
    pub host: Arc<dyn DiskHost>,
    pub options: DiskOptions,
    pub key_groups: KeyGroupRange,
    pub max_parallelism: u32,
    /// Whether the job takes periodic checkpoints.
    pub is_checkpointed: bool,
}

impl FileWriter {
    /// Writes a file to the job's folder, or else to the scratch folder.
    pub fn write(
        &self,
        key_groups: KeyGroupRange,
        to_job: bool,
        produce: &mut Producer<'_>,
    ) -> Result<RunFile, SegmentError> {
        let (source, home) = if to_job { (self.host.store(produce)?, Home::Job) } else { self.scratch(produce)? };
        Ok(RunFile::new(Segment::open(SegmentInput { source, key_groups }, self.max_parallelism)?, home))
    }

    fn scratch(&self, produce: &mut Producer<'_>) -> Result<(Arc<dyn SegmentSource>, Home), SegmentError> {
        let name = format!("in {}", self.options.folder.display());
        let failed = |error| std::io::Error::other(format!("a scratch file {name} cannot be written: {error}"));
        let mut file = tempfile::tempfile_in(&self.options.folder).map_err(failed).map_err(SegmentError::unwritten)?;
        let mut hasher = Xxh3Default::new();
        produce(&mut |chunk| {
            hasher.update(&chunk);
            file.write_all(&chunk).map_err(failed)
        })?;
        let source = FileSource::new(file, name).map_err(SegmentError::unwritten)?;
        Ok((Arc::new(source), Home::Scratch { checksum: hasher.digest() }))
    }

    /// Writes a segment again, with trees, and without the entries of other key groups.
    pub fn rewrite(&self, segment: Segment, to_job: bool) -> Result<RunFile, SegmentError> {
        let key_groups = segment.key_groups;
        let job = MergeJob { segments: &[segment], base: false, changed: None };
        self.write(key_groups, to_job, &mut |sink| self.merge_part(job, key_groups, sink).map(drop))
    }

    /// Returns the key groups of each file that the segments are merged into.
    pub fn parts(&self, segments: &[Segment]) -> impl Iterator<Item = KeyGroupRange> + use<> {
        let (first, groups) = (self.key_groups.start, self.key_groups.count());
        let count = bytes_of(segments).div_ceil(self.options.file_bytes).clamp(1, groups.into()) as u32;
        let parts = (0..count).map(move |part| KeyGroupRange::of_subtask(part, count, groups));
        parts.map(move |part| KeyGroupRange { start: first + part.start, end: first + part.end })
    }

    pub fn merge_part(
        &self,
        job: MergeJob<'_>,
        key_groups: KeyGroupRange,
        sink: &mut SegmentSink<'_>,
    ) -> Result<SegmentSummary, SegmentError> {
        let (max_parallelism, expired_at) = (self.max_parallelism, Some(self.host.now_ms()));
        let options = MergeOptions { key_groups, max_parallelism, expired_at, base: job.base };
        let mut room = self.options.disk_bytes_max;
        merge_open(job.segments, &options, job.changed, &mut |chunk| {
            let too_long = || std::io::Error::other(format!("it exceeds {STATE_DISK_OPTION}"));
            room = room.checked_sub(chunk.len() as u64).ok_or_else(too_long)?;
            self.host.pace().and_then(|()| sink(chunk))
        })
    }

    /// Returns the files of the new run; none if nothing is left.
    pub fn merge(&self, job: MergeJob<'_>, to_job: bool) -> Result<Vec<RunFile>, SegmentError> {
        let write = |part| self.write(part, to_job, &mut |sink| self.merge_part(job, part, sink).map(drop));
        let mut files = self.parts(job.segments).map(write).collect::<Result<Vec<_>, _>>()?;
        files.retain(|file| !job.base || file.segment().footer.counts.entries > 0);
        Ok(files)
    }
}

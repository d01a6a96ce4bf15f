//! The output of sinks that waits for a checkpoint: files `staged/JOB-SINK-SUBTASK-ATTEMPT-NUMBER-COPY` with the lines
//! and their xxh3_64. A file of the same name in another folder marks a part:
//!
//! - `kept`: a savepoint refers to the writer's parts up to this one.
//! - `superseded`: the job has rolled back to before the part, and has committed since.
//! - `expired`: the part was deleted uncommitted, although a checkpoint or savepoint may refer to it.

use bytes::Bytes;
use millrace_protocol::{StagedPart, StreamWriter};
use millrace_storage::StoredObject;
use millrace_types::{JobId, STREAM_APPEND_BYTES_MAX, Timestamp, stored_bytes};
use xxhash_rust::xxh3::xxh3_64;

use super::stream::Stream;
use crate::error::StreamError;

const STAGED: &str = "staged";
const KEPT: &str = "kept";
const SUPERSEDED: &str = "superseded";
const EXPIRED: &str = "expired";

/// Maximum number of a stream's parts that expire, since their marks stay and count against no quota.
const EXPIRED_MAX: usize = 100_000;

/// Maximum length of a part's file, in bytes.
const FILE_BYTES_MAX: u64 = STREAM_APPEND_BYTES_MAX as u64 + 8;

fn path(folder: &str, part: &StagedPart) -> String {
    let StagedPart { writer: StreamWriter { job, sink, subtask, attempt }, number, copy } = part;
    format!("{folder}/{job}-{sink}-{subtask}-{attempt}-{number}-{copy}")
}

fn part_of(path: &str) -> Option<StagedPart> {
    let [job, sink, subtask, attempt, number, copy] = path.split_once('/')?.1.split('-').collect::<Vec<_>>()[..] else {
        return None;
    };
    let (subtask, attempt) = (subtask.parse().ok()?, attempt.parse().ok()?);
    let writer = StreamWriter { job: job.parse().ok()?, sink: sink.parse().ok()?, subtask, attempt };
    Some(StagedPart { writer, number: number.parse().ok()?, copy: copy.parse().ok()? })
}

fn is_earlier_attempt(other: StreamWriter, writer: StreamWriter) -> bool {
    (other.job, other.sink) == (writer.job, writer.sink) && other.attempt < writer.attempt
}

impl Stream {
    async fn list(&self, folder: &str) -> Result<Vec<(StagedPart, StoredObject)>, StreamError> {
        let objects = self.store.objects(Some(folder)).await?;
        Ok(objects.into_iter().filter_map(|object| Some((part_of(&object.path)?, object))).collect())
    }

    pub(crate) async fn list_staged(&self) -> Result<(), StreamError> {
        let listed = self.list(STAGED).await?;
        self.lock().staged = listed.into_iter().map(|(part, object)| (part, stored_bytes(object.bytes))).collect();
        let superseded = self.list(SUPERSEDED).await?;
        self.lock().superseded = superseded.into_iter().map(|(part, _)| part).collect();
        Ok(())
    }

    pub async fn stage(&self, writer: StreamWriter, number: u64, lines: Bytes) -> Result<StagedPart, StreamError> {
        if lines.len() > STREAM_APPEND_BYTES_MAX || lines.last() != Some(&b'\n') {
            return Err(StreamError::Invalid(
                "a part of a stream is too long, or does not end with a line feed".to_owned(),
            ));
        }
        let checksum = Bytes::copy_from_slice(&xxh3_64(&lines).to_le_bytes());
        let bytes = stored_bytes((lines.len() + checksum.len()) as u64);
        let _reserved = self.owner.reserve(bytes)?;
        let _turn = self.owner.writes.acquire().await;

        // A late write would bring a committed part back, so each attempt has its own copy. No checkpoint names an
        // abandoned one. It is deleted with the other leftovers of its job.
        let mut part = StagedPart { writer, number, copy: 0 };
        let next_copy = || {
            part.copy = rand::random();
            path(STAGED, &part)
        };
        self.store.write_under_new_name(next_copy, vec![lines.clone(), checksum]).await?;

        self.lock().staged_cache.offer(part, &lines);
        self.lock().staged.insert(part, bytes);
        self.recharge();
        Ok(part)
    }

    /// Returns the lines of a part; `None` if it was committed.
    pub(crate) async fn read_staged(&self, part: &StagedPart) -> Result<Option<Bytes>, StreamError> {
        if let Some(lines) = self.lock().staged_cache.take(part) {
            return Ok(Some(lines));
        }

        let path = path(STAGED, part);
        let Some(file) = self.store.read_start(&path, FILE_BYTES_MAX).await? else {
            self.check_not_expired(part).await?;
            return self.check_present().await.map(|()| None);
        };
        match file.split_last_chunk() {
            Some((lines, checksum)) if xxh3_64(lines) == u64::from_le_bytes(*checksum) => {
                Ok(Some(file.slice(..lines.len())))
            }
            _ => Err(self.damaged(&path, "its checksum does not match")),
        }
    }

    /// Returns whether a part that a checkpoint names has been appended.
    pub async fn is_committed(&self, part: &StagedPart) -> Result<bool, StreamError> {
        if self.lock().staged.contains_key(part) {
            return Ok(false);
        }
        Ok(self.read_staged(part).await?.is_none())
    }

    async fn check_not_expired(&self, part: &StagedPart) -> Result<(), StreamError> {
        if self.store.read_start(&path(EXPIRED, part), 1).await?.is_none() {
            return Ok(());
        }
        Err(StreamError::Gone(format!(
            "the uncommitted records of job {} for the stream \"{}\" have expired: restore an earlier savepoint to \
             write them again. To continue without them, delete the stream, or give the sink a new uid and run the \
             job with --allow-non-restored-state",
            part.writer.job, self.id.name
        )))
    }

    pub async fn delete_staged(&self, parts: &[StagedPart]) -> Result<(), StreamError> {
        if parts.is_empty() {
            return Ok(());
        }
        for part in parts {
            self.lock().staged_cache.take(part);
        }

        let paths: Vec<String> = parts.iter().map(|part| path(STAGED, part)).collect();
        self.store.delete(paths).await?;
        self.store.sync_deletions(STAGED).await?;
        parts.iter().for_each(|part| _ = self.lock().staged.remove(part));
        self.recharge();
        Ok(())
    }

    pub async fn keep(&self, upto: StagedPart) -> Result<(), StreamError> {
        self.mark(KEPT, &upto).await
    }

    async fn mark(&self, folder: &str, part: &StagedPart) -> Result<(), StreamError> {
        Ok(self.store.write_once(&path(folder, part), vec![Bytes::from_static(b"\n")]).await?)
    }

    fn staged_where(&self, condition: impl Fn(&StagedPart) -> bool) -> Vec<StagedPart> {
        self.lock().staged.keys().copied().filter(condition).collect()
    }

    /// Marks the remaining parts of earlier attempts before a writer commits. All subtasks of its attempt have committed
    /// what they restored by then, so the job writes the records of these parts again.
    pub(crate) async fn supersede_earlier(&self, writer: StreamWriter) -> Result<(), StreamError> {
        for part in self.staged_where(|part| is_earlier_attempt(part.writer, writer)) {
            if !self.is_superseded(&part) {
                self.mark(SUPERSEDED, &part).await?;
                self.lock().superseded.insert(part);
            }
        }
        Ok(())
    }

    /// Returns whether committing a part would repeat records that its job has written again.
    pub fn is_superseded(&self, part: &StagedPart) -> bool {
        self.lock().superseded.contains(part)
    }

    /// Deletes what earlier attempts have staged after the checkpoint that `writer` is restored from. It has committed
    /// the rest. The parts of subtask n are left to subtask n modulo the parallelism, which also gets their committables.
    pub async fn drop_earlier(&self, writer: StreamWriter, parallelism: u32) -> Result<(), StreamError> {
        let is_succeeded = |part: &StagedPart| {
            is_earlier_attempt(part.writer, writer) && part.writer.subtask % parallelism.max(1) == writer.subtask
        };
        self.drop_unless_kept(is_succeeded).await
    }

    /// Deletes the parts that no checkpoint needs, unless a savepoint refers to them.
    pub async fn drop_unless_kept(&self, is_unused: impl Fn(&StagedPart) -> bool) -> Result<(), StreamError> {
        let mut parts = self.staged_where(is_unused);
        if !parts.is_empty() {
            let kept = self.list(KEPT).await?;
            parts.retain(|part| !kept.iter().any(|(upto, _)| upto.writer == part.writer && part.number <= upto.number));
        }
        self.delete_staged(&parts).await
    }

    /// Deletes the parts that ended jobs have staged before a time, and the marks that protect nothing any more.
    pub async fn drop_abandoned(
        &self,
        before: Timestamp,
        has_ended: impl Fn(JobId) -> bool,
    ) -> Result<(), StreamError> {
        let kept = self.list(KEPT).await?;
        let superseded = self.lock().superseded.clone();
        let mut expired = self.list(EXPIRED).await?.len();

        let (mut abandoned, mut others) = (Vec::new(), Vec::new());
        for (part, object) in self.list(STAGED).await? {
            if object.modified_at >= before || !has_ended(part.writer.job) || expired >= EXPIRED_MAX {
                others.push(part);
                continue;
            }
            // Without the mark, a restored job would take the missing part for a committed one.
            if !superseded.contains(&part) {
                self.mark(EXPIRED, &part).await?;
                expired += 1;
            }
            abandoned.push(part);
        }
        self.delete_staged(&abandoned).await?;

        let protects =
            |upto: &StagedPart| others.iter().any(|part| part.writer == upto.writer && part.number <= upto.number);
        let mut useless: Vec<String> =
            kept.into_iter().filter(|(upto, _)| !protects(upto)).map(|(_, object)| object.path).collect();
        for part in superseded.iter().filter(|part| !others.contains(part)) {
            self.lock().superseded.remove(part);
            useless.push(path(SUPERSEDED, part));
        }
        Ok(self.store.delete(useless).await?)
    }
}

//! The output of sinks that waits for a checkpoint: files `staged/JOB-SINK-SUBTASK-ATTEMPT-NUMBER-COPY` with the lines
//! and their xxh3_64. A file of that name in `kept` says that a savepoint refers to the writer's parts up to it.

use bytes::Bytes;
use millrace_protocol::{StagedPart, StreamWriter};
use millrace_storage::StoredObject;
use millrace_types::{JobId, STREAM_APPEND_BYTES_MAX, Timestamp, stored_bytes};
use xxhash_rust::xxh3::xxh3_64;

use super::stream::Stream;
use crate::error::StreamError;

const STAGED: &str = "staged";
const KEPT: &str = "kept";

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

impl Stream {
    async fn list(&self, folder: &str) -> Result<Vec<(StagedPart, StoredObject)>, StreamError> {
        let objects = self.store.objects(Some(folder)).await?;
        Ok(objects.into_iter().filter_map(|object| Some((part_of(&object.path)?, object))).collect())
    }

    pub(crate) async fn list_staged(&self) -> Result<(), StreamError> {
        let listed = self.list(STAGED).await?;
        self.lock().staged = listed.into_iter().map(|(part, object)| (part, stored_bytes(object.bytes))).collect();
        Ok(())
    }

    pub async fn stage(&self, writer: StreamWriter, number: u64, lines: Bytes) -> Result<StagedPart, StreamError> {
        if lines.len() > STREAM_APPEND_BYTES_MAX || lines.last() != Some(&b'\n') {
            return Err(StreamError::Invalid(
                "a part of a stream is too long, or does not end with a line feed".to_owned(),
            ));
        }
        let part = StagedPart { writer, number, copy: rand::random() };
        let checksum = Bytes::copy_from_slice(&xxh3_64(&lines).to_le_bytes());
        let bytes = stored_bytes((lines.len() + checksum.len()) as u64);
        let _reserved = self.owner.reserve(bytes)?;
        let _turn = self.owner.writes.acquire().await;
        self.store.write_once(&path(STAGED, &part), vec![lines, checksum]).await?;
        self.lock().staged.insert(part, bytes);
        self.recharge();
        Ok(part)
    }

    /// Returns the lines of a part; `None` if it was committed.
    pub(crate) async fn read_staged(&self, part: &StagedPart) -> Result<Option<Bytes>, StreamError> {
        let path = path(STAGED, part);
        let Some(file) = self.store.read_start(&path, FILE_BYTES_MAX).await? else {
            return self.check_present().await.map(|()| None);
        };
        match file.split_last_chunk() {
            Some((lines, checksum)) if xxh3_64(lines) == u64::from_le_bytes(*checksum) => {
                Ok(Some(file.slice(..lines.len())))
            }
            _ => Err(self.damaged(&path, "its checksum does not match")),
        }
    }

    pub async fn delete_staged(&self, parts: &[StagedPart]) -> Result<(), StreamError> {
        if parts.is_empty() {
            return Ok(());
        }
        let paths: Vec<String> = parts.iter().map(|part| path(STAGED, part)).collect();
        self.store.delete(paths).await?;
        self.store.sync_deletions(STAGED).await?;
        parts.iter().for_each(|part| _ = self.lock().staged.remove(part));
        self.recharge();
        Ok(())
    }

    pub async fn keep(&self, upto: StagedPart) -> Result<(), StreamError> {
        Ok(self.store.write_once(&path(KEPT, &upto), vec![Bytes::from_static(b"\n")]).await?)
    }

    /// Deletes what earlier attempts have staged after the checkpoint that `writer` is restored from. It has committed
    /// the rest. The parts of subtask n are left to subtask n modulo the parallelism, which also gets their committables.
    pub async fn drop_earlier(&self, writer: StreamWriter, parallelism: u32) -> Result<(), StreamError> {
        let is_succeeded = |other: &StreamWriter| {
            (other.job, other.sink) == (writer.job, writer.sink)
                && other.attempt < writer.attempt
                && other.subtask % parallelism.max(1) == writer.subtask
        };
        let mut parts: Vec<_> = self.lock().staged.keys().copied().filter(|part| is_succeeded(&part.writer)).collect();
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
        let (abandoned, others): (Vec<_>, Vec<_>) = self
            .list(STAGED)
            .await?
            .into_iter()
            .partition(|(part, object)| object.modified_at < before && has_ended(part.writer.job));
        self.delete_staged(&abandoned.into_iter().map(|(part, _)| part).collect::<Vec<_>>()).await?;
        let protects =
            |upto: &StagedPart| others.iter().any(|(part, _)| part.writer == upto.writer && part.number <= upto.number);
        let useless: Vec<String> =
            kept.into_iter().filter(|(upto, _)| !protects(upto)).map(|(_, object)| object.path).collect();
        Ok(self.store.delete(useless).await?)
    }
}

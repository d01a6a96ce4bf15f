//! The source `file`: checks its paths, and lists its splits.

mod appended;
pub mod counts;
mod once;
pub mod options;
mod reader;
#[cfg(test)]
mod reader_tests;
pub mod reading;
mod replay;
mod sample;
pub mod split;
mod typed;
mod unread;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{
    AccessPolicy, ConnectorError, InputSchema, Listing, Replay, Revision, Saved, SourceConnector, SourceContext,
    SourceHistory, SourceReader, SplitOrder, blocking, now_ms,
};
use millrace_formats::sample::SampledFile;
use millrace_graph::Format;

use crate::file_system::FileSystems;
use crate::file_system::listing::Need;
use crate::follow::revision::revise;
use crate::follow::scan::enumerate;
use crate::format::Wanted;
use crate::stored;
use crate::text::content::CHUNK_BYTES;
use once::Lister;
use options::{FileFormat, FileSourceOptions};
use reader::{FileReader, wanted};
use reading::Reading;
use typed::TypedReader;

/// How long a user who submits a job waits for a look at its files.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub struct FileSource {
    options: Arc<FileSourceOptions>,
}

impl FileSource {
    pub fn parse(options: &str) -> Result<Self, ConnectorError> {
        Ok(Self { options: Arc::new(FileSourceOptions::parse(options)?) })
    }

    fn reading(&self, policy: &AccessPolicy) -> Reading {
        let (options, systems) = (Arc::clone(&self.options), FileSystems::new(policy, self.options.s3.as_ref()));
        Reading { options, roots: policy.files.clone(), systems, chunk_bytes: CHUNK_BYTES }
    }

    fn lister(&self, policy: &AccessPolicy) -> Lister {
        let Reading { options, systems, .. } = self.reading(policy);
        Lister { options, systems, own_folder: policy.files.own_folder().map(|folder| folder.display().to_string()) }
    }
}

#[async_trait]
impl SourceConnector for FileSource {
    fn format(&self) -> Format {
        self.options.emitted()
    }

    fn is_endless(&self) -> bool {
        self.options.monitor_interval.is_some()
    }

    /// Switching splits is expensive. A reader keeps only one file open, and must reread a compressed file from the
    /// beginning after reopening it.
    fn order(&self) -> SplitOrder {
        SplitOrder::Whole
    }

    async fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        let Reading { options, systems, .. } = self.reading(policy);
        blocking(move || options.paths.iter().try_for_each(|path| systems.of(path).check(path))).await
    }

    /// Compares the declared types with those of the first and the last file. Any other fault is left to the job.
    async fn probe(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        if self.options.format.is_text() || self.options.schema.is_none() {
            return Ok(());
        }
        let (lister, reading) = (self.lister(policy), self.reading(policy));
        let probed = blocking(move || {
            let files = lister.find(Need::Nothing).unwrap_or_default();
            let mut read = files.iter().filter_map(|file| Some((file, wanted(&reading.options, &file.path).ok()??)));
            for (file, wanted) in [read.next(), read.next_back()].into_iter().flatten() {
                if let Err(error @ ConnectorError::Types { .. }) =
                    TypedReader::open(&reading, (file, 0..0), wanted, None)
                {
                    return Err(error);
                }
            }
            Ok(())
        });
        tokio::time::timeout(PROBE_TIMEOUT, probed).await.unwrap_or(Ok(()))
    }

    /// Asks the last file. Names often sort by time, and later files have more columns.
    async fn schema(&self, policy: &AccessPolicy) -> Result<InputSchema, ConnectorError> {
        if self.options.format.is_text() {
            return Err(ConnectorError::no_schema("they can be inferred only from CSV, JSON, Parquet and Avro files"));
        }
        let lister = self.lister(policy);
        let reading = self.reading(policy);
        blocking(move || {
            let files = lister.find(Need::Paths)?;
            let last =
                files.last().ok_or_else(|| ConnectorError::no_schema("its path has no file to infer them from"))?;
            let row_type = TypedReader::open(&reading, (last, 0..0), Wanted::default(), None)?.rows.stored_type();
            let unusable = |why| {
                ConnectorError::no_schema(format!(
                    "they cannot be inferred from the schema of \"{}\": {why}",
                    last.path
                ))
            };
            Ok(InputSchema { row_type: row_type.map_err(unusable)?, key: Vec::new(), text_numbers: Vec::new() })
        })
        .await
    }

    async fn sample(&self, policy: &AccessPolicy) -> Result<Option<Vec<SampledFile>>, ConnectorError> {
        if !matches!(self.options.format, FileFormat::Csv | FileFormat::Json) || self.options.change_events {
            return Ok(None);
        }
        let lister = self.lister(policy);
        let reading = self.reading(policy);
        blocking(move || sample::read(&reading, lister.find(Need::Paths)?).map(Some)).await
    }

    fn discovery_interval(&self) -> Option<Duration> {
        self.options.monitor_interval.map(|interval| interval.0)
    }

    async fn revise(&self, saved: &Saved, policy: &AccessPolicy) -> Result<Option<Revision>, ConnectorError> {
        let (lister, saved, roots) = (self.lister(policy), saved.clone(), policy.files.clone());
        let options = &self.options;
        // Saved splits are read as they were planned. Only a monitor has to continue the listing.
        let was_followed = !saved.seen.as_deref().is_some_and(stored::is_encoded);
        let can_follow = options.follows() || options.is_local_text() && options.monitor_interval.is_none();

        blocking(move || {
            if was_followed && can_follow { revise(&saved, &lister.options, &roots) } else { lister.revise(saved) }
        })
        .await
    }

    async fn splits(
        &self,
        seen: Option<&[u8]>,
        readers: u32,
        policy: &AccessPolicy,
    ) -> Result<Listing, ConnectorError> {
        self.splits_after_restore(seen, Vec::new(), readers, policy).await
    }

    async fn splits_after_restore(
        &self,
        seen: Option<&[u8]>,
        unfinished: Vec<(Bytes, Bytes)>,
        readers: u32,
        policy: &AccessPolicy,
    ) -> Result<Listing, ConnectorError> {
        let (lister, seen, roots) = (self.lister(policy), seen.map(<[u8]>::to_vec), policy.files.clone());
        blocking(move || {
            if !lister.options.follows() {
                return lister.list(seen.as_deref(), readers);
            }
            let seen = match seen {
                Some(seen) if stored::is_encoded(&seen) => Some(lister.as_followed(&seen, &roots)?),
                seen => seen,
            };
            enumerate(&lister.options, seen.as_deref(), &unfinished, readers, &roots, now_ms())
        })
        .await
    }

    fn history(&self) -> &dyn SourceHistory {
        self
    }

    fn reader(self: Box<Self>, context: SourceContext) -> Result<Box<dyn SourceReader>, ConnectorError> {
        Ok(Box::new(FileReader::new(self.reading(&context.policy), context.log)))
    }
}

#[async_trait]
impl SourceHistory for FileSource {
    async fn replay(&self, policy: &AccessPolicy) -> Result<Replay, ConnectorError> {
        let lister = self.lister(policy);
        let files = blocking(move || lister.find(Need::Nothing)).await?;
        Ok(Replay::Files { fingerprint: replay::fingerprint(&files), is_watched: self.is_endless() })
    }

    async fn current_end(&self, policy: &AccessPolicy) -> Result<Vec<u8>, ConnectorError> {
        let lister = self.lister(policy);
        replay::end_of(&blocking(move || lister.find(Need::Nothing)).await?)
    }

    async fn has_reached(&self, saved: &Saved, end: &[u8], policy: &AccessPolicy) -> Result<bool, ConnectorError> {
        let unfinished = saved.splits.iter().map(|(split, _)| split);
        if saved.seen.is_none() || replay::any_before(unfinished, end)? {
            return Ok(false);
        }
        let unplanned = self.splits(saved.seen.as_deref(), 1, policy).await?.splits;
        Ok(!replay::any_before(unplanned.iter(), end)?)
    }
}

//! Checks the paths of the `file` source, and lists its splits.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{
    ConnectorError, FileRoots, Listing, Reach, Revision, Saved, SourceConnector, SourceContext, SourceReader,
    SplitOrder, blocking, now_ms,
};
use millrace_graph::Format;

use super::CHUNK_BYTES;
use super::corrected::{by_file, plan_corrected};
use super::known::Seen;
use super::listing::{Need, check_paths, list_files};
use super::monitor::scan;
use super::options::FileSourceOptions;
use super::planning::{Piece, cut};
use super::reader::FileReader;
use super::reading::Reading;
use super::revision::revise;
use super::s3_options::needs_lake;
use super::split::{FileSplit, unreadable};

/// A `file` source with parsed options.
#[derive(Clone)]
pub struct FileSourcePlan {
    options: Arc<FileSourceOptions>,
}

impl FileSourcePlan {
    pub fn parse(options: &str) -> Result<Self, ConnectorError> {
        Self::new(FileSourceOptions::parse(options)?)
    }

    pub fn new(options: FileSourceOptions) -> Result<Self, ConnectorError> {
        if options.is_local_text() { Ok(Self { options: Arc::new(options) }) } else { Err(needs_lake("source")) }
    }

    /// Returns the splits. A monitoring source returns only the splits added since the scan that produced `seen`.
    /// `unfinished` has the splits and offsets of a checkpoint that was just restored.
    pub fn enumerate(
        &self,
        seen: Option<&[u8]>,
        unfinished: &[(Bytes, Bytes)],
        parallelism: u32,
        roots: &FileRoots,
        now_ms: i64,
    ) -> Result<Listing, ConnectorError> {
        let options = &self.options;
        let (pieces, seen) = match (options.monitor_interval, seen) {
            (None, _) => {
                let files = list_files(&options.paths, roots, options.need())?;
                (files.iter().map(|file| Piece::of_file(file, options)).collect(), Seen::Paths(options.paths.clone()))
            }
            (Some(_), seen) => {
                let need = if seen.is_some() { Need::Nothing } else { Need::Paths };
                let files = list_files(&options.paths, roots, need)?;
                let mut before = match seen.map(Seen::decode).transpose()? {
                    None => Vec::new(),
                    Some(Seen::Files(known)) => known,
                    Some(other) => return Err(unreadable(other)),
                };
                let mut pieces = plan_corrected(&by_file(unfinished)?, &mut before, options, roots, now_ms);
                let (new, after) = scan(files, before, options, roots, now_ms)?;
                pieces.extend(new);
                (pieces, Seen::Files(after))
            }
        };
        let splits = cut(pieces, options, parallelism, roots)?;
        Ok(Listing {
            splits: splits.iter().map(FileSplit::encode).collect::<Result<_, _>>()?,
            seen: Some(seen.encode(options, roots)?),
        })
    }
}

#[async_trait]
impl SourceConnector for FileSourcePlan {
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

    async fn check(&self, reach: &Reach) -> Result<(), ConnectorError> {
        let options = Arc::clone(&self.options);
        let roots = reach.files.clone();
        blocking(move || check_paths(&options.paths, &roots)).await
    }

    fn discovery_interval(&self) -> Option<Duration> {
        self.options.monitor_interval.map(|interval| interval.0)
    }

    async fn revise(&self, saved: &Saved, reach: &Reach) -> Result<Option<Revision>, ConnectorError> {
        let (saved, options, roots) = (saved.clone(), Arc::clone(&self.options), reach.files.clone());
        blocking(move || revise(&saved, &options, &roots)).await
    }

    async fn splits(&self, seen: Option<&[u8]>, readers: u32, reach: &Reach) -> Result<Listing, ConnectorError> {
        self.splits_after_restore(seen, Vec::new(), readers, reach).await
    }

    async fn splits_after_restore(
        &self,
        seen: Option<&[u8]>,
        unfinished: Vec<(Bytes, Bytes)>,
        readers: u32,
        reach: &Reach,
    ) -> Result<Listing, ConnectorError> {
        let plan = self.clone();
        let roots = reach.files.clone();
        let seen = seen.map(<[u8]>::to_vec);
        blocking(move || plan.enumerate(seen.as_deref(), &unfinished, readers, &roots, now_ms())).await
    }

    fn reader(self: Box<Self>, context: SourceContext) -> Result<Box<dyn SourceReader>, ConnectorError> {
        let reading = Reading { options: self.options, roots: context.reach.files, chunk_bytes: CHUNK_BYTES };
        Ok(Box::new(FileReader::new(reading, context.log)))
    }
}

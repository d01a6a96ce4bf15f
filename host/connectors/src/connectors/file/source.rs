//! Checks the paths of the `file` source, and lists its splits.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use millrace_graph::Format;

use super::CHUNK_BYTES;
use super::listing::{Need, check_paths, list_files};
use super::monitor::look;
use super::options::{FileFormat, FileSourceOptions};
use super::reader::{FileReader, Reading};
use super::revision::revise;
use super::split::{FileSplit, plan_splits};
use crate::blocking::blocking;
use crate::connector::{Listing, Revision, Saved, SourceConnector, SplitOrder};
use crate::{ConnectorError, FileRoots, Reach, SourceContext, SourceReader};

/// A `file` source with parsed options.
#[derive(Clone)]
pub struct FileSourcePlan {
    options: Arc<FileSourceOptions>,
}

impl FileSourcePlan {
    pub fn parse(options: &str) -> Result<Self, ConnectorError> {
        Ok(Self { options: Arc::new(FileSourceOptions::parse(options)?) })
    }

    /// Returns the splits. A monitoring source returns only the splits added since the scan that produced `seen`.
    pub fn enumerate(
        &self,
        seen: Option<&[u8]>,
        parallelism: u32,
        roots: &FileRoots,
    ) -> Result<Listing, ConnectorError> {
        let options = &self.options;
        let (splits, seen) = match (options.monitor_interval, seen) {
            (None, _) => {
                let files = list_files(&options.paths, roots, Need::Files)?;
                (plan_splits(files, options, parallelism)?, None)
            }
            (Some(_), seen) => {
                let need = if seen.is_some() { Need::Nothing } else { Need::Paths };
                let files = list_files(&options.paths, roots, need)?;
                let (splits, seen) = look(files, seen, options, parallelism, roots)?;
                (splits, Some(seen))
            }
        };
        Ok(Listing { splits: splits.iter().map(FileSplit::encode).collect::<Result<_, _>>()?, seen })
    }

    pub fn files(self, roots: FileRoots) -> FileReader {
        FileReader::new(Reading { options: self.options, roots, chunk_bytes: CHUNK_BYTES })
    }
}

#[async_trait]
impl SourceConnector for FileSourcePlan {
    fn format(&self) -> Format {
        match self.options.format {
            FileFormat::Lines => Format::Raw,
            FileFormat::Csv => Format::Fields,
            FileFormat::JsonLines => Format::Json,
        }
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
        let plan = self.clone();
        let roots = reach.files.clone();
        let seen = seen.map(<[u8]>::to_vec);
        blocking(move || plan.enumerate(seen.as_deref(), readers, &roots)).await
    }

    fn reader(self: Box<Self>, context: SourceContext) -> Result<Box<dyn SourceReader>, ConnectorError> {
        Ok(Box::new((*self).files(context.reach.files)))
    }
}

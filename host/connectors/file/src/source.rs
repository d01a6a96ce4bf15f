//! The source `file`, for files that are written once: objects in S3, and local Parquet and Avro.

mod listing;
mod reader;
mod split;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use listing::Lister;
use millrace_connector_api::{
    ConnectorError, Listing, Reach, Revision, Saved, SourceConnector, SourceContext, SourceReader, SplitOrder, blocking,
};
use millrace_graph::Format;
use reader::Reader;

use crate::file_system::{FileSystems, check_options};
use crate::format::avro::AvroInput;
use crate::format::parquet::ParquetInput;
use crate::format::{InputFormat, TextInput};
use crate::local::{FileFormat, FileSourceOptions, FileSourcePlan};

pub fn parse(options: &str) -> Result<Box<dyn SourceConnector>, ConnectorError> {
    let options = FileSourceOptions::parse(options)?;
    if options.is_local_text() {
        return Ok(Box::new(FileSourcePlan::new(options)?));
    }
    let wrong = |reason| ConnectorError::Options { kind: "source", connector: "file", reason };
    check_options(options.s3.as_ref()).map_err(wrong)?;
    let options = Arc::new(options);
    let format: Arc<dyn InputFormat> = match options.format {
        FileFormat::Parquet => Arc::new(ParquetInput { columns: options.columns.clone() }),
        FileFormat::Avro => Arc::new(AvroInput),
        FileFormat::Lines | FileFormat::Csv | FileFormat::JsonLines => Arc::new(TextInput(Arc::clone(&options))),
    };
    Ok(Box::new(Source { options, format }))
}

struct Source {
    options: Arc<FileSourceOptions>,
    format: Arc<dyn InputFormat>,
}

impl Source {
    fn lister(&self, reach: &Reach) -> Lister {
        Lister {
            options: Arc::clone(&self.options),
            format: Arc::clone(&self.format),
            systems: FileSystems::new(reach, self.options.s3.as_ref()),
            own_folder: reach.files.own_folder().map(|folder| folder.display().to_string()),
        }
    }
}

#[async_trait]
impl SourceConnector for Source {
    fn format(&self) -> Format {
        self.options.emitted()
    }

    fn is_endless(&self) -> bool {
        self.options.monitor_interval.is_some()
    }

    fn order(&self) -> SplitOrder {
        SplitOrder::Whole
    }

    async fn check(&self, reach: &Reach) -> Result<(), ConnectorError> {
        let Lister { options, systems, .. } = self.lister(reach);
        blocking(move || options.paths.iter().try_for_each(|path| systems.of(path).check(path))).await
    }

    fn discovery_interval(&self) -> Option<Duration> {
        self.options.monitor_interval.map(|interval| interval.0)
    }

    async fn revise(&self, saved: &Saved, reach: &Reach) -> Result<Option<Revision>, ConnectorError> {
        let (lister, saved) = (self.lister(reach), saved.clone());
        blocking(move || lister.revise(saved)).await
    }

    async fn splits(&self, seen: Option<&[u8]>, readers: u32, reach: &Reach) -> Result<Listing, ConnectorError> {
        let (lister, seen) = (self.lister(reach), seen.map(<[u8]>::to_vec));
        blocking(move || lister.list(seen.as_deref(), readers)).await
    }

    fn reader(self: Box<Self>, context: SourceContext) -> Result<Box<dyn SourceReader>, ConnectorError> {
        Ok(Box::new(Reader::new(self.options, self.format, context)))
    }
}

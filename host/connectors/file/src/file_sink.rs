//! The sink `file`: turns its options into a layout of files.

use std::sync::Arc;

use async_trait::async_trait;
use millrace_connector_api::{
    AccessPolicy, ConnectorError, Delivery, OWN_FOLDER_SCHEME, Sink, SinkConnector, SinkContext, SinkProperties,
    blocking,
};
use millrace_formats::typed::{Kind, RowType};
use millrace_graph::Format;

use crate::file_system::{FileSystems, check_options};
use crate::format::avro::AvroOutput;
use crate::format::parquet::ParquetOutput;
use crate::format::{Columns, OutputFormat, TextOutput, TextRows};
use crate::partition::{Folders, LINE_FIELD};
use crate::sink::options::{FileSinkOptions, SinkCompression, SinkFormat};
use crate::sink::{self, Layout, Publication};

pub fn parse(options: &str) -> Result<Box<dyn SinkConnector>, ConnectorError> {
    let sink = FileSink(FileSinkOptions::parse(options)?);
    check_options(sink.0.s3.as_ref()).map_err(wrong)?;
    sink.layout(String::new(), false)?;
    Ok(Box::new(sink))
}

fn wrong(reason: String) -> ConnectorError {
    ConnectorError::Options { kind: "sink", connector: "file", reason }
}

struct FileSink(FileSinkOptions);

impl FileSink {
    fn layout(&self, folder: String, takes_json: bool) -> Result<Layout, ConnectorError> {
        let options = &self.0;
        let schema = options.schema.clone().map(Arc::new);
        let folders = Folders::parse(&options.partition_by, schema.as_deref(), &options.partition_null);
        let folders = folders.map_err(|reason| wrong(format!("option \"partition-by\": {reason}")))?;
        let format = self.format(schema.as_ref(), &folders.fields(), takes_json);
        Ok(Layout {
            base: folder.clone(),
            folder,
            is_plain: options.is_plain(),
            is_own_folder: options.path.starts_with(OWN_FOLDER_SCHEME),
            prefix: options.prefix.clone(),
            suffix: self.suffix(),
            format: format.map_err(|reason| wrong(format!("option \"schema\": {reason}")))?,
            schema,
            partitioner: Box::new(folders),
            roll_bytes: options.roll_size.0,
            roll_interval: options.roll_interval.map(|interval| interval.0),
            lineage: None,
            publication: Publication::InFolder { success_file: options.success_file.clone() },
        })
    }

    fn format(
        &self,
        schema: Option<&Arc<RowType>>,
        in_path: &[usize],
        takes_json: bool,
    ) -> Result<Box<dyn OutputFormat>, String> {
        let FileSinkOptions { format, compression, header, .. } = &self.0;
        let rows = match (format, schema) {
            (SinkFormat::Parquet | SinkFormat::Avro, Some(schema)) => {
                // Readers take these fields from the path, and some refuse a file that has them, too.
                let columns = Columns::without(schema, in_path);
                let compression = compression.unwrap_or(SinkCompression::Snappy);
                return match format {
                    _ if columns.positions.is_empty() => {
                        Err("the schema needs at least one field that is not a partition field".to_owned())
                    }
                    SinkFormat::Avro => Ok(Box::new(AvroOutput::new(columns, compression)?)),
                    _ => Ok(Box::new(ParquetOutput::new(columns, compression)?)),
                };
            }
            (SinkFormat::Csv, Some(schema)) if schema.fields().iter().all(|field| field.of.kind.is_scalar()) => {
                TextRows::Csv(Columns::without(schema, &[]))
            }
            (SinkFormat::Csv, _) => return Err("CSV cannot have arrays, maps or rows".to_owned()),
            (SinkFormat::Lines, Some(schema)) => match schema.fields().first() {
                Some(first) if first.name == LINE_FIELD && first.of.kind == Kind::String => TextRows::FirstField,
                _ => {
                    return Err(format!(
                        "the format \"lines\" requires `{LINE_FIELD}` STRING as the first field; add that field or \
                         choose another \"format\""
                    ));
                }
            },
            _ if takes_json || self.0.chunks => TextRows::Json,
            _ => TextRows::Lines,
        };
        Ok(Box::new(TextOutput::new(rows, header.as_deref(), compression.unwrap_or(SinkCompression::None))))
    }

    fn suffix(&self) -> String {
        let FileSinkOptions { format, suffix, compression, .. } = &self.0;
        let (usual, compressed) = match (format, compression) {
            (SinkFormat::Parquet, _) => (".parquet", None),
            (SinkFormat::Avro, _) => (".avro", None),
            (SinkFormat::Csv, _) => (".csv", *compression),
            (SinkFormat::JsonLines, _) => (".jsonl", *compression),
            (SinkFormat::Lines, _) => ("", *compression),
        };
        let ending = match compressed {
            Some(SinkCompression::Gzip) => ".gz",
            Some(SinkCompression::Zstd) => ".zst",
            _ => "",
        };
        let suffix = if suffix.is_empty() { usual } else { suffix };
        format!("{}{ending}", suffix.strip_suffix(ending).unwrap_or(suffix))
    }
}

#[async_trait]
impl SinkConnector for FileSink {
    fn accepts(&self, format: Format) -> bool {
        format == Format::Json
            || (format == Format::Raw
                && (self.0.chunks || self.0.format == SinkFormat::Lines && self.0.schema.is_none()))
    }

    fn properties(&self) -> SinkProperties {
        let journals_rows = self.0.roll_interval.is_some_and(|interval| !interval.0.is_zero());
        SinkProperties { delivery: Delivery::ExactlyOnce, journals_rows, ..SinkProperties::default() }
    }

    async fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        let (systems, path) = (FileSystems::new(policy, self.0.s3.as_ref()), self.0.path.clone());
        blocking(move || systems.of(&path).folder(&path).map(drop)).await
    }

    async fn open(self: Box<Self>, context: SinkContext) -> Result<Box<dyn Sink>, ConnectorError> {
        let (systems, takes_json) = (FileSystems::new(&context.policy, self.0.s3.as_ref()), context.takes_json);
        let layout =
            move |systems: &FileSystems| self.layout(systems.of(&self.0.path).folder(&self.0.path)?, takes_json);
        sink::open(systems, context, layout).await
    }
}

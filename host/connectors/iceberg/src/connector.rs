//! Checks the options of the sink `iceberg`, and opens its writers for the table as it is then.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use millrace_connector_api::{ConnectorError, Reach, Sink, SinkConnector, SinkContext, blocking};
use millrace_connector_file::file_system::FileSystems;
use millrace_connector_file::file_system::s3_options::S3_SCHEME;
use millrace_connector_file::format::Columns;
use millrace_connector_file::format::parquet::ParquetOutput;
use millrace_connector_file::sink::{self, Closed, Layout, Publication};
use millrace_connector_file::stored;
use millrace_graph::Format;

use super::catalog::{Catalog, Setback, unusable};
use super::committer::CommitterPlan;
use super::data_file::{DataFile, Target};
use super::options::Options;
use super::table::Table;
use super::types::new_table;

/// How long a user who submits a job waits for the catalog.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

const MISSING: &str = "the table does not exist";

pub fn parse(options: &str) -> Result<Box<dyn SinkConnector>, ConnectorError> {
    Ok(Box::new(Iceberg(Arc::new(Options::parse(options)?))))
}

struct Iceberg(Arc<Options>);

#[async_trait]
impl SinkConnector for Iceberg {
    fn accepts(&self, format: Format) -> bool {
        format == Format::Json || format == Format::Raw && self.0.chunks
    }

    fn journals_rows(&self) -> bool {
        !self.0.commit_interval.0.is_zero()
    }

    fn publishes_with_checkpoints(&self) -> bool {
        true
    }

    fn committer(&self) -> Option<Box<dyn SinkConnector>> {
        Some(Box::new(CommitterPlan(Arc::clone(&self.0))))
    }

    async fn check(&self, reach: &Reach) -> Result<(), ConnectorError> {
        let catalog = &self.0.catalog;
        catalog.token_url.iter().chain([&catalog.url]).try_for_each(|url| reach.endpoints.check_url(url))
    }

    async fn probe(&self, reach: &Reach) -> Result<(), ConnectorError> {
        let (options, mut catalog) = (Arc::clone(&self.0), Catalog::new(&self.0.catalog, reach));
        let systems = FileSystems::new(reach, options.s3.as_ref());
        let probed = blocking(move || match catalog.load(&options.table) {
            Ok(Some(table)) => layout(&options, &table, &systems).map(drop),
            Ok(None) if options.schema.is_some() => Ok(()),
            Ok(None) => Err(catalog.failed(&options.table, MISSING)),
            Err(Setback::Passing(reason)) => Err(catalog.failed(&options.table, &reason)),
            Err(Setback::Final(error)) => Err(error),
        });
        let late = ConnectorError::Timeout { service: self.0.catalog.url.clone(), after: PROBE_TIMEOUT };
        tokio::time::timeout(PROBE_TIMEOUT, probed).await.unwrap_or(Err(late))
    }

    async fn open(self: Box<Self>, context: SinkContext) -> Result<Box<dyn Sink>, ConnectorError> {
        let (options, is_first) = (self.0, context.subtask == 0);
        let mut catalog = Catalog::new(&options.catalog, &context.reach);
        let systems = FileSystems::new(&context.reach, options.s3.as_ref());
        sink::open(systems, context, move |systems| {
            let table = catalog.persist(&options.table, |catalog| find_table(catalog, &options, is_first))?;
            layout(&options, &table, systems)
        })
        .await
    }
}

/// The first subtask creates a table that is missing, and the others wait for it.
fn find_table(catalog: &mut Catalog, options: &Options, is_first: bool) -> Result<Table, Setback> {
    let name = &options.table;
    if let Some(table) = catalog.load(name)? {
        return Ok(table);
    }
    let schema = options.schema.as_ref().ok_or_else(|| catalog.failed(name, MISSING))?;
    if is_first {
        let (schema, spec) = new_table(schema, &options.partition_by).map_err(|reason| unusable(name, reason))?;
        catalog.create(name, &schema, &spec)?;
    }
    catalog.load(name)?.ok_or_else(|| Setback::Passing(MISSING.to_owned()))
}

fn layout(options: &Options, table: &Table, systems: &FileSystems) -> Result<Layout, ConnectorError> {
    let wrong = |reason| unusable(&options.table, reason);
    let (schema, partitions) = table.rows().map_err(wrong)?;
    let schema = Arc::new(schema);
    let canonical = |folder: &str| {
        if !folder.starts_with(S3_SCHEME) && !folder.starts_with("file:/") && !folder.starts_with('/') {
            return Err(wrong(format!(
                "its files are in \"{folder}\", and only s3:// and local folders are supported"
            )));
        }
        systems.of(folder).folder(folder)
    };
    canonical(&table.folder("metadata"))?;
    let (stated, folder) = (table.folder("data"), canonical(&table.folder("data"))?);
    let target = Target {
        name: options.table.clone(),
        uuid: table.table_uuid.clone(),
        schema_id: table.current_schema_id,
        spec_id: table.default_spec_id,
        partition_schema: partitions.avro_schema.clone(),
    };
    let describe = move |Closed { staged, partition, rows, columns }| {
        // Iceberg's maintenance compares paths as text, so they must be spelled as the table's location is.
        let path = format!("{stated}/{}", staged.path.rsplit('/').next().unwrap_or_default());
        stored::encode(&(&target, DataFile { path, bytes: staged.bytes, rows, partition, columns }))
    };
    Ok(Layout {
        folder,
        base: canonical(&table.location)?,
        is_plain: false,
        is_own_folder: false,
        prefix: "part".to_owned(),
        suffix: ".parquet".to_owned(),
        format: Box::new(ParquetOutput::new(Columns::without(&schema, &[]), options.compression).map_err(wrong)?),
        schema: Some(schema),
        partitioner: Box::new(partitions),
        roll_bytes: options.roll_size.0,
        roll_interval: Some(options.commit_interval.0),
        publication: Publication::ByCommitter(Box::new(describe)),
    })
}

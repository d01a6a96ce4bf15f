//! Checks the options of the sink `iceberg`, and opens its writers for the table as it is then.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use millrace_connector_api::change_events::{Description, Source};
use millrace_connector_api::{
    AccessPolicy, ConnectorError, Delivery, EachRow, MirrorTarget, Sink, SinkConnector, SinkContext, SinkProperties,
    blocking,
};
use millrace_connector_file::sink;
use millrace_graph::Format;

use super::catalog::Catalog;
use super::committer::CommitterPlan;
use super::error::{TryError, unusable};
use super::evolution::Wanted;
use super::layout::{layout, restored_uuid};
use super::opening::{MISSING, Opening};
use super::options::{Options, RecordFormat};
use super::{changes, keys, reading};

/// How long a user who submits a job waits for the catalog.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

pub fn parse(options: &str) -> Result<Box<dyn SinkConnector>, ConnectorError> {
    Ok(Box::new(Iceberg(Arc::new(Options::parse(options)?))))
}

struct Iceberg(Arc<Options>);

#[async_trait]
impl SinkConnector for Iceberg {
    fn accepts(&self, format: Format) -> bool {
        format == Format::Json || format == Format::Raw && self.0.chunks
    }

    fn properties(&self) -> SinkProperties {
        SinkProperties {
            delivery: Delivery::ExactlyOnce,
            journals_rows: !self.0.commit_interval.0.is_zero(),
            depends_on_order: self.0.takes_changes(),
            needs_aligned_barriers: self.0.takes_changes(),
            transactions_expire: false,
            commits_cheaply: false,
        }
    }

    fn committer(&self) -> Option<Box<dyn SinkConnector>> {
        Some(Box::new(CommitterPlan(Arc::clone(&self.0))))
    }

    async fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        let catalog = &self.0.catalog;
        catalog.token_url.iter().chain([&catalog.url]).try_for_each(|url| policy.endpoints.check_url(url))?;
        Catalog::new(&self.0, policy).map(drop)
    }

    async fn probe(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        let options = Arc::clone(&self.0);
        let mut catalog = Catalog::new(&self.0, policy)?;
        let probed = blocking(move || {
            // Without a table of its own, the sink asks for any one, which tries the address and the login.
            let name = &options.any_table();
            match catalog.load(name) {
                Ok(_) if options.table.is_none() => Ok(()),
                Ok(Some(table)) => {
                    let schema = layout(&options, name, &table, &catalog.systems)?.0.schema;
                    if options.evolve {
                        return Ok(());
                    }

                    let key = schema.map(|schema| keys::positions(&schema, &options.key)).transpose();
                    key.map(drop).map_err(|reason| unusable(name, reason).into())
                }
                Ok(None) if options.schema.is_some() || options.format == RecordFormat::DebeziumJson => Ok(()),
                Ok(None) => Err(catalog.failed(name, MISSING)),
                Err(TryError::Retryable(reason)) => Err(catalog.failed(name, &reason)),
                Err(error) => Err(error.into()),
            }
        });
        let late = ConnectorError::Timeout { service: self.0.catalog.url.clone(), after: PROBE_TIMEOUT };
        tokio::time::timeout(PROBE_TIMEOUT, probed).await.unwrap_or(Err(late))
    }

    fn mirror_target(&self) -> Option<&dyn MirrorTarget> {
        Some(self)
    }

    async fn open(self: Box<Self>, context: SinkContext) -> Result<Box<dyn Sink>, ConnectorError> {
        let options = self.0;
        let creates = context.subtask == 0;
        let mut catalog = Catalog::new(&options, &context.policy)?;
        let name = match &options.table {
            Some(name) if !options.takes_changes() => name.clone(),
            _ => return changes::open(options, catalog, context).await,
        };

        let lineage = context.lineage.clone();
        sink::open(catalog.systems.clone(), context, move |systems| {
            let wanted = Wanted { schema: options.schema.as_ref(), ..Wanted::default() };
            let known_uuid = restored_uuid(lineage.as_deref(), &name);
            let (table, _) =
                Opening { options: &options, name: &name, wanted, creates, known_uuid }.open(&mut catalog)?;
            Ok(layout(&options, &name, &table, systems)?.0)
        })
        .await
    }
}

#[async_trait]
impl MirrorTarget for Iceberg {
    async fn read_back(
        &self,
        source: &Source<'_>,
        description: &Description,
        policy: &AccessPolicy,
        each: EachRow,
    ) -> Result<(), ConnectorError> {
        let name = self.0.table_of(source).map_err(|reason| unusable(&source.table, reason))?;
        let mut catalog = Catalog::new(&self.0, policy)?;
        let names: Vec<String> = description.columns.iter().map(|column| column.name.clone()).collect();
        blocking(move || Ok(reading::read(&mut catalog, &name, &names, each)?)).await
    }

    async fn compare_columns(
        &self,
        source: &Source<'_>,
        description: &Description,
        policy: &AccessPolicy,
    ) -> Result<Vec<String>, ConnectorError> {
        let name = self.0.table_of(source).map_err(|reason| unusable(&source.table, reason))?;
        let mut catalog = Catalog::new(&self.0, policy)?;
        let description = description.clone();
        blocking(move || Ok(reading::compare_columns(&mut catalog, &name, &description)?)).await
    }

    async fn release(&self, policy: &AccessPolicy) -> Result<bool, ConnectorError> {
        let options = Arc::clone(&self.0);
        let mut catalog = Catalog::new(&options, policy)?;
        blocking(move || Ok(catalog.release(&options)?)).await
    }
}

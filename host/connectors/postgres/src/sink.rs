//! The sink `postgres`: appends, upserts and deletes rows.
//!
//! The sink cuts its input into *parts*. With checkpoints it stores each part in a table of its own, and applies the
//! parts of a completed checkpoint in one transaction. Prepared transactions would not do: they keep their locks, so the
//! next change of a row would wait for the commit, and hold up the barrier that leads to it.
//!
//! With `pause-tables`, each table also has a state: `tables.rs` follows it in the input, and `routing.rs` in commits.
//!
//! Invariants:
//! - The tables end up as if a subtask's changes had been applied one by one, in their order.
//! - The transaction that applies parts also counts them as committed (`staging.rs`).

mod applying;
mod background;
mod cascades;
mod committable;
mod direction;
mod foreign_keys;
mod in_place;
mod mirroring;
mod old_readers;
mod options;
mod part;
mod records;
mod registry;
mod repairs;
mod replacing;
mod restoring;
mod routing;
mod staging;
mod statement;
mod table_errors;
mod tables;
mod target;
mod template;
mod transaction;
mod triggers;
mod validity;
mod writer;

use async_trait::async_trait;
use millrace_connector_api::change_events::{Description, Source};
use millrace_connector_api::{
    AccessPolicy, ConnectorError, Delivery, EachRow, MirrorTarget, Sink, SinkConnector, SinkContext, SinkProperties,
};
use millrace_graph::Format;

use self::options::{Guarantee, RecordFormat};
use self::registry::Registry;
use self::target::Target;
use self::writer::Writer;
use crate::catalog::TableName;
use crate::client::Mode;
use crate::types::Kinds;

pub use self::options::Options;

/// The sink `postgres`.
pub struct PostgresSink(Options);

impl PostgresSink {
    /// Parses and checks the options, which are JSON.
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        Options::parse(text).map(Self)
    }

    /// Returns a warning if the user lacks the privileges for `pause-tables`.
    pub async fn privilege_warning(&self, policy: &AccessPolicy) -> Result<Option<String>, ConnectorError> {
        let database = self.0.database();
        let ask = async {
            let mut connection = database.connect(policy, Mode::Sql).await?;
            let Some(registry) = Registry::of(&mut connection, &self.0).await? else { return Ok(None) };
            let is_denied = registry.access(&mut connection).await? == registry::Access::Denied;
            Ok(is_denied.then(|| in_place::warning(&registry.schema)))
        };
        database.probe(ask).await
    }

    /// Returns the tables that have an identity column or a default from a sequence, as `SCHEMA.TABLE`.
    pub async fn tables_with_sequences(&self, policy: &AccessPolicy) -> Result<Vec<String>, ConnectorError> {
        const TABLES: &str = "\
            SELECT nspname || '.' || relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace \
            WHERE NOT relispartition AND NOT starts_with(relname, 'millrace_sink_') AND c.oid IN ( \
                SELECT attrelid FROM pg_attribute WHERE attidentity <> '' AND NOT attisdropped UNION \
                SELECT adrelid FROM pg_attrdef d JOIN pg_depend ON (classid, objid) = (d.tableoid, d.oid) \
                    JOIN pg_sequence ON (refclassid, refobjid) = ('pg_class'::regclass, seqrelid)) ORDER BY 1";

        let database = self.0.database();
        let ask = async {
            let rows = database.connect(policy, Mode::Sql).await?.query(TABLES, &[]).await?;
            rows.iter().map(|row| row.get(0)).collect()
        };
        database.probe(ask).await
    }

    /// Returns the tables with ordinary enabled triggers as `SCHEMA.TABLE`, and whether the triggers are those of foreign keys.
    pub async fn tables_with_triggers(&self, policy: &AccessPolicy) -> Result<Vec<(String, bool)>, ConnectorError> {
        const TABLES: &str = "\
            SELECT DISTINCT nspname || '.' || relname, tgisinternal FROM pg_trigger \
                JOIN pg_class c ON c.oid = coalesce(pg_partition_root(tgrelid), tgrelid) \
                JOIN pg_namespace n ON n.oid = relnamespace \
            WHERE tgenabled = 'O' AND (NOT tgisinternal OR tgconstrrelid <> 0) \
                AND NOT starts_with(relname, 'millrace_sink_') \
                AND current_setting('session_replication_role') <> 'replica' ORDER BY 1";

        let database = self.0.database();
        let ask = async {
            let rows = database.connect(policy, Mode::Sql).await?.query(TABLES, &[]).await?;
            rows.iter().map(|row| Ok((row.get(0)?, row.is(1)))).collect()
        };
        database.probe(ask).await
    }
}

#[async_trait]
impl SinkConnector for PostgresSink {
    fn accepts(&self, format: Format) -> bool {
        matches!(format, Format::Json | Format::Raw)
    }

    fn properties(&self) -> SinkProperties {
        let is_exact = self.0.guarantee == Guarantee::ExactlyOnce;
        SinkProperties {
            delivery: if is_exact { Delivery::ExactlyOnceWithCheckpoints } else { Delivery::AtLeastOnce },
            depends_on_order: self.0.format == RecordFormat::DebeziumJson || !self.0.key.0.is_empty(),
            ..SinkProperties::default()
        }
    }

    async fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        self.0.database().check(policy)
    }

    async fn probe(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        if let Some(source) = &self.0.source {
            direction::check(&self.0, source, policy).await?;
        }

        let database = self.0.database();
        let checks = async {
            let mut connection = database.connect(policy, Mode::Sql).await?;
            if self.0.table.is_some() {
                Target::find(&mut connection, &mut Kinds::default(), &TableName::default(), &self.0).await?;
            }
            if self.0.evolve {
                mirroring::check_rights(&mut connection, &self.0).await?;
            }
            Ok(())
        };
        database.probe(checks).await
    }

    fn mirror_target(&self) -> Option<&dyn MirrorTarget> {
        Some(self)
    }

    async fn open(self: Box<Self>, context: SinkContext) -> Result<Box<dyn Sink>, ConnectorError> {
        let url = self.0.url.clone();
        Ok(Box::new(Writer::open(self.0, context).await.map_err(|error| error.at(&url))?))
    }
}

#[async_trait]
impl MirrorTarget for PostgresSink {
    async fn read_back(
        &self,
        source: &Source<'_>,
        description: &Description,
        policy: &AccessPolicy,
        each: EachRow,
    ) -> Result<(), ConnectorError> {
        let name = TableName { schema: source.schema.to_string(), table: source.table.to_string() };
        let read = async {
            let mut connection = self.0.database().connect(policy, Mode::Sql).await?;
            mirroring::read(&mut connection, &name, description, &self.0, each).await
        };
        read.await.map_err(|error| error.at(&self.0.url))
    }

    async fn compare_columns(
        &self,
        source: &Source<'_>,
        description: &Description,
        policy: &AccessPolicy,
    ) -> Result<Vec<String>, ConnectorError> {
        let name = TableName { schema: source.schema.to_string(), table: source.table.to_string() };
        let find =
            async { mirroring::find(&mut self.0.database().connect(policy, Mode::Sql).await?, &name, &self.0).await };
        let table = find.await.map_err(|error| error.at(&self.0.url))?;
        Ok(mirroring::compare_columns(table.as_ref(), description))
    }

    async fn release(&self, policy: &AccessPolicy) -> Result<bool, ConnectorError> {
        let release = async {
            let mut connection = self.0.database().connect(policy, Mode::Sql).await?;
            match Registry::of(&mut connection, &self.0).await? {
                Some(registry) => registry.release(&mut connection).await,
                None => Ok(false),
            }
        };
        release.await.map_err(|error| error.at(&self.0.url))
    }
}

//! The source `postgres`: a snapshot of tables, then their changes from logical replication.
//!
//! The source has one split, since the server sends all changes through one slot.
//!
//! Invariants:
//! - Each change is either part of the snapshot or an event of its own, never both (`overlap.rs`).
//! - The source confirms only positions that a completed checkpoint has.
//! - Where the server would skip changes, the source fails (`slot.rs`, `publication.rs`), or copies the table again (`gaps.rs`, `shapes.rs`).

mod changes;
mod chunks;
mod columns;
mod copying;
mod describing;
mod discovery;
mod events;
mod files;
mod gaps;
mod identity;
mod monitor;
mod offset;
mod options;
mod overlap;
mod pgoutput;
mod publication;
mod reader;
mod reading;
mod relations;
mod retracting;
mod shapes;
mod slot;
mod source_table;
mod status;

use async_trait::async_trait;
use millrace_connector_api::{
    AccessPolicy, ConnectorError, InputSchema, Listing, Revision, Saved, SourceConnector, SourceContext, SourceReader,
};
use millrace_graph::Format;

use self::offset::Offset;
use self::options::SnapshotMode;
use self::reader::{Reader, SPLIT, TRIMMED_SPLIT};
use crate::client::Mode;
use crate::error::Error;

pub use self::options::Options;

pub struct PostgresSource(Options);

impl PostgresSource {
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        Options::parse(text).map(Self)
    }
}

#[async_trait]
impl SourceConnector for PostgresSource {
    fn format(&self) -> Format {
        if self.0.chunks { Format::Raw } else { Format::Json }
    }

    fn is_endless(&self) -> bool {
        self.0.snapshot != SnapshotMode::InitialOnly
    }

    async fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        self.0.database().check(policy)
    }

    async fn probe(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        let (options, database) = (&self.0, self.0.database());
        let checks = async {
            let mut connection = database.connect(policy, Mode::Sql).await?;
            let names = if options.discovers() {
                discovery::check(&mut connection, options).await?
            } else {
                options.tables.clone()
            };
            let tables = source_table::find(&mut connection, &names, options).await?;
            if self.is_endless() {
                slot::check_server(&mut connection).await?;
                database.connect(policy, Mode::Replication).await?;
                publication::check(&mut connection, options, &tables).await?;
            }
            Ok(())
        };
        database.probe(checks).await
    }

    async fn schema(&self, policy: &AccessPolicy) -> Result<InputSchema, ConnectorError> {
        let [name] = self.0.tables.as_slice() else {
            return Err(ConnectorError::no_schema(
                "they can be inferred only if it reads exactly one PostgreSQL table",
            ));
        };
        let database = self.0.database();
        database.probe(async { describing::schema(&mut database.connect(policy, Mode::Sql).await?, name).await }).await
    }

    async fn revise(&self, saved: &Saved, policy: &AccessPolicy) -> Result<Option<Revision>, ConnectorError> {
        let Some((split, offset)) = saved.splits.first() else { return Ok(None) };
        if split != SPLIT && split != TRIMMED_SPLIT {
            return Err(ConnectorError::BadSplit { connector: "postgres" });
        }
        let (offset, database) = (Offset::decode(offset)?, self.0.database());
        let checks = async {
            offset.check_options(&self.0)?;
            if let Some(log) = &offset.log {
                let mut replication = database.connect(policy, Mode::Replication).await?;
                slot::check_history(&mut replication, log, &offset.snapshots).await?;
                slot::check(&mut database.connect(policy, Mode::Sql).await?, log).await?;
            }
            Ok::<_, Error>(())
        };
        database.probe(checks).await.map(|()| None)
    }

    async fn splits(&self, _: Option<&[u8]>, _: u32, _: &AccessPolicy) -> Result<Listing, ConnectorError> {
        let split = if self.0.trim_char { TRIMMED_SPLIT } else { SPLIT };
        Ok(vec![split.to_vec()].into())
    }

    async fn remove(&self, policy: &AccessPolicy) -> Result<Vec<String>, ConnectorError> {
        let Some(slot) = &self.0.slot else { return Ok(Vec::new()) };
        let has_publication = self.0.discovers() && self.0.publication.is_none();
        let removed = async {
            slot::remove(&mut self.0.database().connect(policy, Mode::Sql).await?, slot, has_publication).await
        };
        removed.await.map_err(|error| error.at(&self.0.url))
    }

    fn reader(self: Box<Self>, context: SourceContext) -> Result<Box<dyn SourceReader>, ConnectorError> {
        Ok(Box::new(Reader::new(self.0, context)))
    }
}

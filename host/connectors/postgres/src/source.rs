//! The source `postgres`: a snapshot of tables, then their changes from logical replication.
//!
//! The source has one split, since the server sends all changes through one slot. Snapshots and the stream take turns
//! (`reading.rs`), or with `table-states` run side by side (`independent.rs`).
//!
//! Invariants:
//! - Each change is either part of the snapshot or an event of its own, never both (`overlap.rs`). The exception is
//!   `keep-deletes` (`independent/deletes.rs`).
//! - The source confirms only positions that a completed checkpoint has.
//! - Where the server would skip changes, the source fails (`slot.rs`, `publication.rs`), or copies the table again (`gaps.rs`, `shapes.rs`).

mod changes;
mod chunks;
mod columns;
mod copying;
mod describing;
mod discovery;
mod events;
mod excluded_tables;
mod exclusions;
mod files;
mod gaps;
mod identity;
mod independent;
mod locks;
mod lsn;
mod monitor;
mod offset;
mod options;
mod overlap;
mod owned;
mod patterns;
mod pgoutput;
mod phase;
mod publication;
mod reader;
mod reading;
mod relations;
mod requirements;
mod retracting;
mod script;
mod shapes;
mod slot;
mod source_table;
mod split_transactions;
mod status;

use async_trait::async_trait;
use millrace_connector_api::change_events::MIRROR_SLOT_PREFIX;
use millrace_connector_api::{
    AccessPolicy, ConnectorError, InputSchema, Listing, Occupancy, Replay, Revision, Saved, ServerObject,
    ServerObjects, SourceConnector, SourceContext, SourceHistory, SourceReader,
};
use millrace_graph::Format;

use self::offset::Offset;
use self::options::SnapshotMode;
use self::reader::{Reader, SPLIT, TRIMMED_SPLIT};
use crate::client::Mode;
use crate::error::Error;
use crate::survey::Survey;

pub use self::options::Options;
pub use self::patterns::selects_table;

/// The source `postgres`.
pub struct PostgresSource(Options);

impl PostgresSource {
    /// Parses and checks the options, which are JSON.
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        Options::parse(text).map(Self)
    }

    /// Asks the database who it is, and which mirrors use it.
    pub async fn survey(&self, policy: &AccessPolicy) -> Result<Survey, ConnectorError> {
        Survey::of(&self.0.database(), policy).await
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
                requirements::check(&mut connection, options).await?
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

    async fn setup_script(&self, policy: &AccessPolicy) -> Result<String, ConnectorError> {
        let database = self.0.database();
        let ask = async { requirements::setup_script(&mut database.connect(policy, Mode::Sql).await?, &self.0).await };
        database.probe(ask).await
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
        let offset = match saved.splits.first() {
            Some((split, offset)) if split == SPLIT || split == TRIMMED_SPLIT => Offset::decode(offset)?,
            Some(_) => return Err(ConnectorError::BadSplit { connector: "postgres" }),
            // The source starts anew, although the probe may have taken its slot for a sign that it resumes.
            None if self.0.has_independent_tables() => Offset::default(),
            None => return Ok(None),
        };
        let database = self.0.database();
        let checks = async {
            offset.check_options(&self.0)?;
            if self.0.has_independent_tables() {
                let connection = &mut database.connect(policy, Mode::Sql).await?;
                requirements::check_restored_patterns(connection, &self.0, &offset).await?;
            }
            if offset.awaits_resync(&self.0) {
                // A resync also recovers from a lost slot.
                return discovery::check_patterns(&mut database.connect(policy, Mode::Sql).await?, &self.0.resync)
                    .await;
            }
            if let Some(log) = &offset.log {
                let mut replication = database.connect(policy, Mode::Replication).await?;
                slot::check_history(&mut replication, log, &offset.snapshots).await?;
                slot::check(&mut database.connect(policy, Mode::Sql).await?, &offset.retained(log)).await?;
            }
            Ok::<_, Error>(())
        };
        database.probe(checks).await.map(|()| None)
    }

    async fn splits(&self, _: Option<&[u8]>, _: u32, _: &AccessPolicy) -> Result<Listing, ConnectorError> {
        let split = if self.0.trim_char { TRIMMED_SPLIT } else { SPLIT };
        Ok(vec![split.to_vec()].into())
    }

    fn history(&self) -> &dyn SourceHistory {
        self
    }

    fn server_objects(&self) -> &dyn ServerObjects {
        self
    }

    fn reader(self: Box<Self>, context: SourceContext) -> Result<Box<dyn SourceReader>, ConnectorError> {
        Ok(Box::new(Reader::new(self.0, context)))
    }
}

#[async_trait]
impl ServerObjects for PostgresSource {
    fn kept(&self, saved: &Saved) -> Option<ServerObject> {
        self.is_endless().then(|| owned::slot_of(&self.0, saved))
    }

    async fn occupancy(&self, policy: &AccessPolicy) -> Result<Occupancy, ConnectorError> {
        let Some(name) = &self.0.slot else { return Ok(Occupancy::Free) };
        let survey = self.survey(policy).await?;

        if survey.other_slots.contains(name) {
            let message = format!("another database of this server has the replication slot \"{name}\"");
            return Err(Error::unusable(message, "choose another name or slot").at(&self.0.url));
        }

        // The source would change and finally drop this publication, and PostgreSQL cannot tell which slots read it.
        let is_custom = !name.starts_with(MIRROR_SLOT_PREFIX);
        let takes_publication = is_custom && self.0.owns_publication() && survey.publications.contains(name);
        if takes_publication && survey.slot(name).is_none() && !survey.slots.is_empty() {
            let message = format!("a publication has the slot's name \"{name}\", and another consumer may read it");
            let remedy =
                "choose another slot. To read the publication without changing it, add --source publication=NAME";
            return Err(Error::unusable(message, remedy).at(&self.0.url));
        }

        Ok(match survey.slot(name) {
            Some(slot) if slot.is_active => Occupancy::InUse,
            Some(slot) if slot.has_publication || !is_custom => Occupancy::OfStoppedJob,
            _ => Occupancy::Free,
        })
    }

    async fn is_taken_over(&self, saved: &Saved, policy: &AccessPolicy) -> Result<bool, ConnectorError> {
        let Some((_, offset)) = saved.splits.first() else { return Ok(false) };
        let offset = Offset::decode(offset)?;
        let Some(log) = &offset.log else { return Ok(false) };

        let database = self.0.database();
        let ask =
            async { slot::is_ahead(&mut database.connect(policy, Mode::Sql).await?, &offset.retained(log)).await };
        database.probe(ask).await
    }

    async fn unused(&self, policy: &AccessPolicy) -> Result<Option<String>, ConnectorError> {
        owned::unused_slot(&self.0, policy).await
    }

    async fn remove(&self, policy: &AccessPolicy) -> Result<bool, ConnectorError> {
        let Some(slot) = &self.0.slot else { return Ok(false) };
        let has_publication = self.0.owns_publication() || (self.0.owner.is_some() && self.0.publication.is_none());
        let removed = async {
            slot::remove(&mut self.0.database().connect(policy, Mode::Sql).await?, slot, has_publication).await
        };
        removed.await.map_err(|error| error.at(&self.0.url))
    }
}

#[async_trait]
impl SourceHistory for PostgresSource {
    async fn replay(&self, _: &AccessPolicy) -> Result<Replay, ConnectorError> {
        if self.0.snapshot == SnapshotMode::Never {
            return Ok(Replay::Unavailable { reason: "it reads changes without a snapshot".to_owned() });
        }
        Ok(Replay::Complete)
    }

    async fn input_ids(&self, policy: &AccessPolicy) -> Result<Vec<(String, String)>, ConnectorError> {
        let (system, _) = owned::identify(&self.0, policy).await?;
        Ok(vec![(format!("the PostgreSQL server {system}"), system.to_string())])
    }

    async fn current_end(&self, policy: &AccessPolicy) -> Result<Vec<u8>, ConnectorError> {
        let (_, end) = owned::identify(&self.0, policy).await?;
        Ok(end.0.to_le_bytes().into())
    }

    async fn has_reached(&self, saved: &Saved, end: &[u8], _: &AccessPolicy) -> Result<bool, ConnectorError> {
        owned::has_reached(saved, end)
    }
}

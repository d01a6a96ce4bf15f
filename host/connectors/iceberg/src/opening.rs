//! Finds or creates the table that a subtask writes to, checks that it may, and applies schema changes.

use std::collections::BTreeMap;

use millrace_connector_api::change_events::{COPY_AGAIN, SnapshotPhase};

use super::catalog::Catalog;
use super::data_file::StagedColumn;
use super::error::{TryError, unfit, unusable};
use super::evolution::{Plan, Wanted, check_names};
use super::live::has_rows;
use super::options::Options;
use super::table::{OWNER, Table};
use super::types::new_table;
use super::update::{Update, UpdateRequest};

pub const MISSING: &str = "the table does not exist";

pub struct Opening<'a> {
    pub options: &'a Options,
    pub name: &'a str,
    pub wanted: Wanted<'a>,
    /// Whether to create a table that is missing, instead of waiting for another subtask to do so.
    pub creates: bool,
    /// The UUID of the table that had the name when the sink last wrote to it.
    pub known_uuid: Option<&'a str>,
}

impl Opening<'_> {
    /// Returns the table with the schema in which to write files, and those of its columns that readers do not see yet.
    pub fn open(&self, catalog: &mut Catalog) -> Result<(Table, Vec<StagedColumn>), TryError> {
        catalog.retry(self.name, |catalog| {
            let table = match self.find(catalog)? {
                Some(table) => table,
                None => self.create(catalog)?,
            };
            self.claim(catalog, &table)?;
            self.evolve(catalog, table)
        })
    }

    fn find(&self, catalog: &mut Catalog) -> Result<Option<Table>, TryError> {
        let named = catalog.load(self.name)?;
        if named.is_none() && self.known_uuid.is_none() && self.wanted.needs_earlier_rows() {
            return catalog.load_expected(self.name);
        }

        let Some(uuid) = self.known_uuid else { return Ok(named) };
        match named {
            // A new snapshot goes to the table with the name, wherever the old rows are.
            _ if self.wanted.phase() == SnapshotPhase::Begins => Ok(named),
            Some(table) if table.table_uuid == uuid || !self.wanted.needs_earlier_rows() => Ok(Some(table)),
            _ => catalog.load_by_uuid(self.name, uuid),
        }
    }

    fn create(&self, catalog: &mut Catalog) -> Result<Table, TryError> {
        let Self { options, name, wanted, .. } = *self;
        if wanted.needs_earlier_rows() {
            let message = format!(
                "the Iceberg table \"{name}\" was dropped; a new one would miss the rows that the source has already sent"
            );
            return Err(unfit(message, COPY_AGAIN));
        }

        let wrong = |reason| unusable(name, reason);
        let schema = wanted.schema.ok_or_else(|| catalog.failed(name, MISSING))?;
        if options.schema.is_none() {
            check_names(schema).map_err(wrong)?;
        }
        if self.creates {
            let (schema, spec) = new_table(schema, &options.partition_by, wanted.key).map_err(wrong)?;
            catalog.create(name, &schema, &spec, self.owner_property())?;
        }
        catalog.load(name)?.ok_or_else(|| TryError::Retryable(MISSING.to_owned()))
    }

    fn owner_property(&self) -> BTreeMap<String, String> {
        self.options.owner.iter().map(|owner| (OWNER.to_owned(), owner.clone())).collect()
    }

    /// Refuses a table that has another owner or unexpected rows. Otherwise records the sink's owner in it.
    fn claim(&self, catalog: &mut Catalog, table: &Table) -> Result<(), TryError> {
        let Self { options, name, wanted, .. } = *self;

        // A new job probably has the wrong destination, so it fails instead of running with paused tables.
        let refuse = |error: TryError| if wanted.is_first_start { TryError::Final(error.into()) } else { error };

        // Taking a table back in mid-stream would mix the rows of two sources.
        if !options.take_over || wanted.needs_earlier_rows() {
            table.check_owner(options.owner.as_deref()).map_err(refuse)?;
        }

        if wanted.must_be_empty
            && has_rows(name, table, &catalog.systems)
                .map_err(|error| catalog.classify_file_error(options, table, error))?
        {
            return Err(refuse(unfit(
                format!("cannot write the initial snapshot: the Iceberg table \"{name}\" has rows already"),
                "drop or empty the target table, or replace its rows by setting truncate-first = true in the source \
                 (mirror: --overwrite)",
            )));
        }

        if options.owner.is_some() && table.properties.get(OWNER) != options.owner.as_ref() {
            let mut request = UpdateRequest::new(table);
            request.updates.push(Update::SetProperties { updates: self.owner_property() });
            catalog.update(table, &request)?;
        }
        Ok(())
    }

    fn evolve(&self, catalog: &mut Catalog, mut table: Table) -> Result<(Table, Vec<StagedColumn>), TryError> {
        let mut wanted = self.wanted;
        if self.known_uuid != Some(&table.table_uuid) {
            wanted.staged = &[];
        }
        let plan = Plan::new(&table, self.options, wanted)?;
        let mut request = UpdateRequest::new(&table);

        if table.current_schema() != Ok(&plan.visible) {
            // The next try loads the table with its new schema.
            request.set_schema(&table, plan.visible, plan.last_id);
            catalog.update(&table, &request)?;
            return Err(TryError::Retryable("its schema keeps changing".to_owned()));
        }

        // A schema that is not current keeps other writers from using the ids of the staged columns.
        if plan.last_id > table.last_column_id {
            request.add_schema(&table, plan.for_files.clone(), plan.last_id);
            catalog.update(&table, &request)?;
        }

        table.schemas = vec![plan.for_files];
        Ok((table, plan.staged))
    }
}

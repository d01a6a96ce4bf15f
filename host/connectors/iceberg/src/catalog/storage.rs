//! Tells a problem with one table's files from an outage or a missing permission of the whole bucket.
//!
//! A paused table needs a new snapshot, whereas a failed job loses nothing. So a mistake in a bucket's policy, expired
//! credentials or a gateway's error page must not pause tables.

use std::io::ErrorKind;

use bytes::Bytes;
use millrace_connector_api::ConnectorError;
use millrace_connector_file::file_system::FileSystems;
use millrace_connector_file::sink::Names;

use super::Catalog;
use super::search::Search;
use super::tries::REFUSALS_MAX;
use crate::error::{DROPPED, TryError, missing_file, unusable};
use crate::layout::layout;
use crate::options::Options;
use crate::output::random_name;
use crate::table::{OWNER, Table};

const PROBE: &[u8] = b"probe";

/// The tables to which a bucket denies access.
enum Extent {
    /// Another of the owner's tables is accessible.
    OneTable,
    /// No table is accessible, but none has a commit. Failing the job would keep it from ever reaching the next table.
    NewTables,
    Bucket,
}

impl Catalog {
    /// Classifies an error that occurred in [`Self::retry`] while a table's files were read or written.
    pub fn classify_file_error(&mut self, options: &Options, table: &Table, error: TryError) -> TryError {
        if !options.pause_tables {
            return error;
        }

        // During an outage, any file can appear to be missing or damaged.
        let refusal = match error {
            TryError::MissingFile(path) => {
                TryError::Refused { error: missing_file(&table.name, &path), is_credible: false }
            }
            TryError::Unfit(error) => TryError::Refused { error, is_credible: true },
            other => return self.classify_denial(options, table, other),
        };
        match probe(options, table, &self.systems) {
            Ok(()) => refusal,
            Err(error) => self.classify_denial(options, table, error),
        }
    }

    /// Returns an error as [`TryError::Unfit`] if it denies access to a table's files, and probes are denied too.
    /// This is for the writes of a subtask, which only a restart can repeat.
    pub fn confirm_denial(&mut self, options: &Options, name: &str, uuid: Option<&str>, error: TryError) -> TryError {
        if !options.pause_tables || !is_denial(&error) {
            return error;
        }

        let probed = self.retry(name, |catalog| {
            let table = match uuid {
                Some(uuid) => catalog.load_by_uuid(name, uuid)?,
                None => catalog.load_expected(name)?,
            };
            let table = table.ok_or_else(|| unusable(name, DROPPED))?;
            probe(options, &table, &catalog.systems).map_err(|error| catalog.classify_denial(options, &table, error))
        });
        match probed {
            Err(confirmed @ TryError::Unfit(_)) => confirmed,
            _ => error,
        }
    }

    fn classify_denial(&mut self, options: &Options, table: &Table, error: TryError) -> TryError {
        if options.owner.is_none() || !is_denial(&error) {
            return error;
        }

        let name = &table.name;
        let cause = ConnectorError::from(error);
        let error = ConnectorError::Service {
            message: format!("the files of the Iceberg table \"{name}\" are not accessible: {cause}"),
            remedy: "let the job read and write the table's location, and then take a new snapshot \
                     (`millrace mirror resync`)",
        };
        match self.extent_of_denial(options, table) {
            Ok(Extent::OneTable) => TryError::Refused { error, is_credible: true },
            // An earlier table has already waited for the bucket.
            Ok(Extent::NewTables) if self.denials_of_new_tables == REFUSALS_MAX => TryError::Unfit(error),
            Ok(Extent::NewTables) => {
                self.denials_of_new_tables += 1;
                TryError::Refused { error, is_credible: false }
            }
            Ok(Extent::Bucket) | Err(_) => TryError::Final(cause),
        }
    }

    fn extent_of_denial(&mut self, options: &Options, table: &Table) -> Result<Extent, TryError> {
        let is_owned = |table: &Table| table.properties.get(OWNER) == options.owner.as_ref();
        let mut has_commits = is_owned(table) && !table.snapshots.is_empty();

        let systems = self.systems.clone();
        let mut search = Search::new(self, &table.name);
        while let Some(other) = search.next_table(|other| other != table.name && options.may_write(other))? {
            if !is_owned(&other) {
                continue;
            }
            match probe(options, &other, &systems) {
                Ok(()) => return Ok(Extent::OneTable),
                Err(error @ TryError::Final(_)) if !is_denial(&error) => return Ok(Extent::Bucket),
                Err(_) => has_commits |= !other.snapshots.is_empty(),
            }
        }
        Ok(if has_commits { Extent::Bucket } else { Extent::NewTables })
    }
}

fn is_denial(error: &TryError) -> bool {
    match error {
        TryError::Final(ConnectorError::Denied { .. }) => true,
        TryError::Final(ConnectorError::Io { source, .. }) => source.kind() == ErrorKind::PermissionDenied,
        _ => false,
    }
}

/// Writes and reads a file next to a table's journals, and another next to its data files.
fn probe(options: &Options, table: &Table, systems: &FileSystems) -> Result<(), TryError> {
    let (layout, _) = layout(options, &table.name, table, systems)?;
    let unique = random_name();

    for folder in [&Names::unowned(&layout, &unique).work_folder, &layout.folder] {
        // A table bucket accepts only Iceberg's own file extensions.
        let path = format!("{folder}/probe-{unique}.parquet");
        let system = systems.of(&path);
        system.put(&path, Bytes::from_static(PROBE))?;
        let read = system.read(&path, PROBE.len() as u64);
        let _left_as_an_orphan = system.delete(&path);

        if read?.as_deref() != Some(PROBE) {
            return Err(TryError::Final(ConnectorError::Service {
                message: format!("the test file \"{path}\" was written, but cannot be read back"),
                remedy: "check the object store and any gateway in front of it",
            }));
        }
    }
    Ok(())
}

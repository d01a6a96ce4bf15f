//! Looks at the tables that get no commits, so that a dropped or rolled-back table does not appear to be streaming.
//!
//! Invariant: a check only reports the problem that would pause the table at its next commit. It discards nothing, so
//! it needs no checkpoint, runs in the background, and withdraws its report if the table is repaired in time.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use millrace_connector_api::change_events::COPY_AGAIN;
use millrace_connector_api::{TableState, TableStatus};
use tokio::task::JoinHandle;

use super::catalog::Catalog;
use super::commit::check_table;
use super::data_file::{ChangeSet, Target};
use super::error::{TryError, unfit, with_remedy};
use super::options::Options;

/// A table is checked once per commit interval, within these limits.
const INTERVAL_MIN: Duration = Duration::from_secs(5);
const INTERVAL_MAX: Duration = Duration::from_secs(60);

/// Maximum number of tables that one barrier starts to check.
const ROUND_TABLES_MAX: usize = 20;

pub struct IdleTables {
    options: Arc<Options>,
    /// A client of its own, so that commits do not wait for checks.
    catalog: Arc<Mutex<Catalog>>,
    tables: BTreeMap<String, Watched>,
    round: Option<JoinHandle<Vec<Watched>>>,
}

#[derive(Clone)]
struct Watched {
    /// An empty change set, with the UUID and the columns that the writer expects.
    expected: Arc<ChangeSet>,
    /// When the table was last opened, committed to or checked.
    seen_at: Instant,
    problem: Option<String>,
}

impl IdleTables {
    pub fn new(catalog: Catalog, options: Arc<Options>) -> Self {
        Self { options, catalog: Arc::new(Mutex::new(catalog)), tables: BTreeMap::new(), round: None }
    }

    pub fn watch(&mut self, expected: ChangeSet) {
        let name = expected.target.name.clone();
        self.tables.insert(name, Watched { expected: Arc::new(expected), seen_at: Instant::now(), problem: None });
    }

    pub fn note_commit(&mut self, name: &str) {
        if let Some(table) = self.tables.get_mut(name) {
            table.seen_at = Instant::now();
            table.problem = None;
        }
    }

    pub fn status(&self, name: &str) -> Option<TableStatus> {
        let problem = self.tables.get(name)?.problem.clone()?;
        Some(TableStatus { state: TableState::Paused, detail: problem })
    }

    /// Takes the results of a finished round, without waiting. Returns the tables whose status has changed.
    pub async fn collect(&mut self) -> Vec<String> {
        let Some(round) = self.round.take_if(|round| round.is_finished()) else { return Vec::new() };

        let mut changed = Vec::new();
        for checked in round.await.unwrap_or_default() {
            let name = &checked.expected.target.name;

            // A commit or a new schema during the round makes the result outdated.
            if let Some(table) = self.tables.get_mut(name)
                && table.seen_at == checked.seen_at
            {
                if table.problem != checked.problem {
                    changed.push(name.clone());
                }
                table.seen_at = Instant::now();
                table.problem = checked.problem;
            }
        }
        changed
    }

    /// Starts to check the streaming tables that have waited longest, unless a round is still running.
    pub fn start_round(&mut self, is_streaming: impl Fn(&str) -> bool) {
        let interval = self.options.commit_interval.0.clamp(INTERVAL_MIN, INTERVAL_MAX);
        let is_due =
            |table: &&Watched| table.seen_at.elapsed() >= interval && is_streaming(&table.expected.target.name);
        let mut due: Vec<Watched> = self.tables.values().filter(is_due).cloned().collect();
        if due.is_empty() || self.round.is_some() {
            return;
        }
        due.sort_by_key(|table| table.seen_at);
        due.truncate(ROUND_TABLES_MAX);

        let catalog = Arc::clone(&self.catalog);
        let options = Arc::clone(&self.options);
        self.round = Some(tokio::task::spawn_blocking(move || {
            check_all(&mut catalog.lock().unwrap_or_else(PoisonError::into_inner), due, &options)
        }));
    }
}

/// Returns the tables that have had their turn.
fn check_all(catalog: &mut Catalog, due: Vec<Watched>, options: &Options) -> Vec<Watched> {
    let mut checked = Vec::new();
    for table in due {
        let mut outcome = check(catalog, &table, options);
        if matches!(outcome, Err(TryError::Refused { .. })) && table.problem.is_none() {
            outcome = catalog.retry(&table.expected.target.name, |catalog| check(catalog, &table, options));
        }

        match outcome {
            Err(TryError::Refused { .. }) => checked.push(table),
            Ok(()) => checked.push(Watched { problem: None, ..table }),
            Err(TryError::Unfit(error)) => checked.push(Watched { problem: Some(with_remedy(&error)), ..table }),
            // An unavailable catalog says nothing about the table, and must not get further requests now.
            Err(_) => {
                checked.push(table);
                break;
            }
        }
    }
    checked
}

fn check(catalog: &mut Catalog, watched: &Watched, options: &Options) -> Result<(), TryError> {
    let Target { name, uuid, .. } = &watched.expected.target;

    // Searching the whole catalog for a missing table is too expensive to repeat.
    let found = if watched.problem.is_some() {
        catalog.load_by_known_names(name, uuid)?
    } else {
        catalog.load_by_uuid(name, uuid)?
    };
    let table = found.ok_or_else(|| unfit(format!("the Iceberg table \"{name}\" was dropped"), COPY_AGAIN))?;
    check_table(catalog, &table, &[&watched.expected], options).map(drop)
}

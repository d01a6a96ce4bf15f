//! The simulated shell around the lifecycle. It executes commands, injects one fault, and reads the table after every
//! step to check the invariants.

use std::collections::BTreeMap;

use millrace_table_core::{
    Activity, Catalog, Command, DeclarationStatus, Input, Listing, Pass, Phase, SourceEnds, Swaps, Target,
};
use millrace_types::JobStatus;

use crate::cluster::{Cluster, Setup};

/// The name of the materialized table.
pub const TABLE: &str = "t";

/// Longer than a table may stay frozen.
const STALL_MS: u64 = 61_000;

/// How long after a stall its write takes effect, unless a later write or a barrier forces it.
const LATE_WRITE_TICKS: u64 = 4;

/// What goes wrong with a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    LeaderDiesBefore,
    LeaderDiesAfter,
    /// It fails without an effect.
    Fails,
    /// It takes effect, but is reported as failed.
    ReplyIsLost,
    /// It times out after a minute. If it is a write, it takes effect even later.
    Stalls,
}

impl Fault {
    pub const ALL: [Self; 5] =
        [Self::LeaderDiesBefore, Self::LeaderDiesAfter, Self::Fails, Self::ReplyIsLost, Self::Stalls];
}

/// The leader has died, and its successor starts with an empty memory.
pub struct Died;

struct LateWrite {
    tick: u64,
    revision: u64,
    catalog: Catalog,
}

pub struct Shell {
    pub cluster: Cluster,
    /// The number of commands so far.
    pub steps: usize,
    /// The position at which readers see each frozen table.
    pub frozen: BTreeMap<String, Option<u64>>,
    /// The position that the last reader saw.
    pub seen: Option<u64>,
    /// Whether the user has asked to drop the table.
    pub may_vanish: bool,
    swaps: Swaps,
    fault: Option<(usize, Fault)>,
    late_write: Option<LateWrite>,
}

impl Shell {
    pub fn new(setup: Setup, fault: Option<(usize, Fault)>) -> Self {
        Self {
            cluster: Cluster::new(setup),
            steps: 0,
            frozen: BTreeMap::new(),
            seen: None,
            may_vanish: false,
            swaps: Swaps::default(),
            fault,
            late_write: None,
        }
    }

    pub fn round(&mut self) -> Result<(), Died> {
        self.tick();
        self.note_ended_jobs()?;
        Phase::ALL.into_iter().try_for_each(|phase| self.pass(phase))
    }

    /// Returns whether the catalog is known to be stored.
    pub fn note_ended_jobs(&mut self) -> Result<bool, Died> {
        let listing = self.cluster.listing();
        self.store(&listing, listing.note_ended_jobs(self.cluster.now, |_| None))
    }

    /// Returns whether the catalog is known to be stored.
    pub fn store(&mut self, listing: &Listing, catalog: Catalog) -> Result<bool, Died> {
        if catalog == *listing.catalog {
            return Ok(true);
        }
        Ok(matches!(self.step(listing, Command::StoreCatalog(catalog))?, Input::Done))
    }

    pub fn pass(&mut self, phase: Phase) -> Result<(), Died> {
        let listing = self.cluster.listing();
        let mut swaps = std::mem::take(&mut self.swaps);
        let mut pass = Pass::new(phase, &listing, &mut swaps);

        let mut input = Input::Done;
        while let Some(command) = pass.step(self.cluster.now, input) {
            input = self.step(&listing, command)?;
        }
        self.swaps = swaps;
        Ok(())
    }

    fn step(&mut self, listing: &Listing, command: Command<'_>) -> Result<Input, Died> {
        let fault = self.fault.take_if(|(step, _)| *step == self.steps).map(|(_, fault)| fault);
        self.steps += 1;

        let outcome = match (fault, command) {
            (Some(Fault::LeaderDiesBefore), _) => Err(Died),
            (Some(Fault::LeaderDiesAfter), command) => {
                self.execute(listing, command);
                Err(Died)
            }
            // Thawing changes only the leader's memory, and cannot fail.
            (None, command) | (_, command @ Command::Thaw(_)) => Ok(self.execute(listing, command)),
            (Some(Fault::Fails), _) => Ok(Input::Failed),
            (Some(Fault::ReplyIsLost), command) => {
                self.execute(listing, command);
                Ok(Input::Failed)
            }
            (Some(Fault::Stalls), command) => {
                self.cluster.now.0 += STALL_MS;
                if let Command::StoreCatalog(catalog) = command {
                    let tick = self.cluster.ticks + LATE_WRITE_TICKS;
                    self.late_write = Some(LateWrite { tick, revision: listing.revision, catalog });
                }
                Ok(Input::Failed)
            }
        };

        if outcome.is_err() {
            self.swaps = Swaps::default();
            self.frozen.clear();
        }
        self.tick();
        outcome
    }

    fn execute(&mut self, listing: &Listing, command: Command<'_>) -> Input {
        let cluster = &mut self.cluster;
        match command {
            Command::StoreCatalog(catalog) => {
                self.finish_late_write();
                if self.cluster.store(listing.revision, catalog) { Input::Done } else { Input::Failed }
            }
            Command::AwaitWrites => {
                self.finish_late_write();
                Input::WritesSettled
            }

            Command::ReadDeclaration(table) => {
                let status = match cluster.declarations.get(table).and_then(|declaration| declaration.change) {
                    Some(_) => DeclarationStatus::Changing,
                    None => DeclarationStatus::Concluded { error: None },
                };
                Input::Declaration { status, table: cluster.listing().tables.remove(table).map(Box::new) }
            }
            Command::Run(version) => {
                Input::Accepted { is_changing: cluster.declare(&version.table, Activity::Running) }
            }
            Command::Stop(version) => {
                Input::Accepted { is_changing: cluster.declare(&version.table, Activity::Suspended) }
            }
            Command::Cancel(job) | Command::Abandon(job) => {
                let Some(job) = cluster.job(job) else { return Input::Failed };
                job.end(JobStatus::Canceled);
                Input::Done
            }
            Command::RemoveDeclaration(table) => {
                cluster.declarations.remove(table);
                Input::Done
            }

            Command::CheckReplay { .. } if cluster.setup.has_expired_input => Input::Refused("expired".to_owned()),
            Command::CheckReplay { .. } | Command::FindMissingInput(_) => Input::Replayable,
            Command::CheckFiles(_) => Input::Done,
            Command::DescribeSources(_) => {
                Input::Sources { is_unbounded: true, can_be_idle: cluster.setup.can_be_idle }
            }
            Command::ReadTarget { watermark_of, .. } => {
                let watermark = watermark_of.and_then(|job| Some(cluster.job(job)?.position.cast_signed()));
                Input::Target(Target { ends: ends_at(cluster.ticks), watermark })
            }
            Command::CheckProgress { checkpoint, target, .. } => {
                let position = cluster.storage.positions[&checkpoint.pointer.folder];
                let has_reached = ends_at(position) >= target.ends && Some(position.cast_signed()) >= target.watermark;
                if has_reached { Input::Reached } else { Input::Behind }
            }
            Command::Freeze(table) => {
                self.frozen.insert(table.to_owned(), self.rows_of(table));
                Input::Frozen
            }
            Command::Thaw(table) => {
                self.frozen.remove(&table);
                Input::Done
            }

            // The real shell refuses to delete a checkpoint that is in use. The core must not depend on that.
            Command::DeleteCheckpoint { checkpoint, .. } => {
                cluster.storage.files.remove(&checkpoint.folder);
                Input::Deleted
            }
            Command::RemoveObject(object) => {
                let table = &object.description;
                let is_needed = cluster.catalog.version(table).is_some() || cluster.listing().running(table).is_some();
                assert!(!is_needed, "{table} has lost its replication slot");
                cluster.replication_slots.remove(table);
                Input::Deleted
            }
            Command::RequestCheckpoint(_) | Command::ReportUnremoved(_) | Command::ReportUndeleted { .. } => {
                Input::Done
            }
        }
    }

    fn finish_late_write(&mut self) {
        if let Some(write) = self.late_write.take() {
            self.cluster.store(write.revision, write.catalog);
        }
    }

    fn tick(&mut self) {
        self.read();
        self.cluster.tick();
        self.read();
        if self.late_write.as_ref().is_some_and(|write| write.tick < self.cluster.ticks) {
            self.finish_late_write();
        }
    }

    /// Returns the position that a reader of a version sees; `None` if it has no rows.
    fn rows_of(&self, table: &str) -> Option<u64> {
        if let Some(frozen) = self.frozen.get(table) {
            return *frozen;
        }

        let listing = self.cluster.listing();
        let folder = &listing.checkpoint(table)?.pointer.folder;
        Some(self.cluster.storage.read(folder))
    }

    fn read(&mut self) {
        let Some(table) = self.cluster.catalog.materialized(TABLE) else {
            assert!(self.seen.is_none() || self.may_vanish, "the table has left the catalog");
            self.seen = None;
            return;
        };

        let rows = self.rows_of(&table.current.table);
        assert!(rows.is_some() || self.seen.is_none(), "the table has lost its rows");
        assert!(rows >= self.seen, "a reader went back from {:?} to {rows:?}", self.seen);
        self.seen = rows;
    }
}

/// Encodes a position so that the encodings have the order of the positions.
fn ends_at(position: u64) -> SourceEnds {
    SourceEnds::from([("source".to_owned(), position.to_be_bytes().to_vec())])
}

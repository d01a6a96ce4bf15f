//! A model of everything that outlives a leader: the metadata log, declared jobs, their input and their checkpoints.
//!
//! The rows of a table are modelled by one number: how far its job had read the input.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use millrace_metadata_core::{CheckpointPointer, JobRecord, JobSubmission};
use millrace_sql_catalog::StoredColumns;
use millrace_table_core::{Activity, Catalog, Listing, TableSink};
use millrace_types::{BundleId, CheckpointId, Digest, JobId, JobStatus, LeaderEpoch, SnapshotKind, Timestamp};

/// One record arrives per tick.
const TICK_MS: u64 = 250;

/// Records per tick that a job with a backlog reads.
const SPEED: u64 = 4;

/// Each job stays this many records behind the one before it, so that a swap without a freeze would go back in time.
const LAG: u64 = 12;

/// Declarations conclude their changes at every so many ticks.
const CHANGE_TICKS: u64 = 5;

/// The properties of a scenario's jobs.
#[derive(Debug, Clone, Copy, Default)]
pub struct Setup {
    /// Whether the source has an idle timeout, so that a swap also waits for a watermark.
    pub can_be_idle: bool,
    /// Whether the beginning of the input has expired.
    pub has_expired_input: bool,
    /// The first job takes no checkpoint before this tick.
    pub first_checkpoint_at: u64,
}

pub struct Job {
    pub record: Arc<JobRecord>,
    pub position: u64,
    table: String,
    /// Counts the cluster's jobs from 0.
    number: u64,
}

#[derive(Default)]
pub struct Declaration {
    /// The change that is under way.
    pub change: Option<Activity>,
    /// Where the next job resumes.
    savepoint: Option<String>,
}

#[derive(Default)]
pub struct Storage {
    /// The folders of the checkpoints that exist.
    pub files: BTreeSet<String>,
    /// The position in every checkpoint that was ever taken, by folder.
    pub positions: BTreeMap<String, u64>,
}

impl Storage {
    pub fn read(&self, folder: &str) -> u64 {
        assert!(self.files.contains(folder), "{folder} was deleted while a table needs it");
        self.positions[folder]
    }
}

#[derive(Default)]
pub struct Cluster {
    pub setup: Setup,
    pub now: Timestamp,
    /// Also the end of the input.
    pub ticks: u64,
    pub catalog: Arc<Catalog>,
    pub declarations: BTreeMap<String, Declaration>,
    /// The jobs whose records have not expired, oldest first.
    pub jobs: Vec<Job>,
    pub storage: Storage,
    /// The versions that have a slot in the source database.
    pub replication_slots: BTreeSet<String>,
    revision: u64,
    submitted: u64,
}

pub fn columns() -> StoredColumns {
    StoredColumns { schema: String::new(), key: Vec::new() }
}

impl Cluster {
    pub fn new(setup: Setup) -> Self {
        Self { setup, ..Self::default() }
    }

    pub fn listing(&self) -> Listing {
        let mut listing = Listing::new(Arc::clone(&self.catalog), self.revision);
        for job in &self.jobs {
            listing
                .add_sink(&job.record, &TableSink { table: job.table.clone(), uid: String::new(), columns: columns() });
        }
        listing
    }

    /// Replaces the catalog of a revision. Returns false if another write came first.
    pub fn store(&mut self, revision: u64, catalog: Catalog) -> bool {
        if revision != self.revision {
            return false;
        }
        self.revision += 1;
        self.catalog = Arc::new(catalog);
        true
    }

    pub fn job(&mut self, id: JobId) -> Option<&mut Job> {
        self.jobs.iter_mut().find(|job| job.record.submission.id == id)
    }

    /// Requests a change of a declaration. Returns false if its job already is as wanted.
    pub fn declare(&mut self, table: &str, wanted: Activity) -> bool {
        let is_running = self.listing().running(table).is_some();
        if is_running == (wanted == Activity::Running) {
            return false;
        }

        let earlier = self.declarations.entry(table.to_owned()).or_default().change.replace(wanted);
        assert_eq!(earlier, None, "a declaration accepts one change at a time");
        true
    }

    pub fn tick(&mut self) {
        self.ticks += 1;
        self.now.0 += TICK_MS;

        for job in self.jobs.iter_mut().filter(|job| job.record.status == JobStatus::Running) {
            self.replication_slots.insert(job.table.clone());
            let reachable = self.ticks.saturating_sub(LAG * job.number);
            job.position = reachable.clamp(job.position, job.position + SPEED);

            let is_starting = self.now.since_ms(job.record.submission.submitted_at) < CHANGE_TICKS * TICK_MS;
            let is_delayed = job.number == 0 && self.ticks < self.setup.first_checkpoint_at;
            if !is_starting && !is_delayed {
                job.checkpoint(self.now, SnapshotKind::Checkpoint, &mut self.storage);
            }
        }
        if self.ticks.is_multiple_of(CHANGE_TICKS) {
            self.conclude_changes();
        }

        // The harshest retention: a record expires as soon as the tables allow it.
        let needed = self.listing().needed_jobs();
        self.jobs.retain(|job| !job.record.status.is_terminal() || needed.contains(&job.record.submission.id));
    }

    fn conclude_changes(&mut self) {
        for (table, declaration) in &mut self.declarations {
            match declaration.change.take() {
                Some(Activity::Running) => {
                    let position = declaration.savepoint.as_ref().map_or(0, |folder| self.storage.read(folder));
                    let record = Arc::new(new_record(self.submitted, self.now));
                    self.jobs.push(Job { record, position, table: table.clone(), number: self.submitted });
                    self.submitted += 1;
                }
                Some(Activity::Suspended) => {
                    let is_meant = |job: &&mut Job| job.table == *table && job.record.status == JobStatus::Running;
                    if let Some(job) = self.jobs.iter_mut().find(is_meant) {
                        let kind = SnapshotKind::Savepoint { stop: true };
                        declaration.savepoint = Some(job.checkpoint(self.now, kind, &mut self.storage));
                        job.end(JobStatus::Finished);
                    }
                }
                None => {}
            }
        }
    }
}

impl Job {
    pub fn end(&mut self, status: JobStatus) {
        Arc::make_mut(&mut self.record).status = status;
    }

    /// Replaces the job's checkpoint, and returns the new folder.
    fn checkpoint(&mut self, now: Timestamp, kind: SnapshotKind, storage: &mut Storage) -> String {
        let record = Arc::make_mut(&mut self.record);
        if let Some(older) = record.checkpoints.pop() {
            storage.files.remove(&older.folder);
        }

        record.highest_checkpoint += 1;
        let id = CheckpointId(record.highest_checkpoint);
        let folder = format!("job-{}/chk-{}", self.number, id.0);
        storage.files.insert(folder.clone());
        storage.positions.insert(folder.clone(), self.position);
        record.checkpoints.push(CheckpointPointer {
            id,
            kind,
            folder: folder.clone(),
            metadata_bytes: 0,
            metadata_checksum: 0,
            completed_at: now,
        });
        folder
    }
}

fn new_record(number: u64, now: Timestamp) -> JobRecord {
    let digest = Digest::from_bytes([0; 32]);
    let submission = JobSubmission {
        id: JobId::from_bytes(u128::from(number).to_be_bytes()),
        name: String::new(),
        bundle: BundleId::new(digest, "sql.mrb"),
        args: Vec::new(),
        env: Default::default(),
        default_parallelism: 1,
        settings: BTreeMap::new(),
        graph_digest: digest,
        stream_graph: Bytes::new(),
        job_graph: Bytes::new(),
        submitted_at: now,
        submitted_in: LeaderEpoch(1),
        replaces: None,
    };
    JobRecord {
        runtimes: Default::default(),
        submission,
        components: BTreeMap::new(),
        highest_attempt: 0,
        attempts: Vec::new(),
        takeovers: Vec::new(),
        requirements: Vec::new(),
        status: JobStatus::Running,
        status_times: BTreeMap::new(),
        failure: None,
        details: None,
        checkpoints: Vec::new(),
        highest_checkpoint: 0,
        spared: BTreeMap::new(),
        has_progressed: false,
    }
}

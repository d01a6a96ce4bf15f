//! Keeps the ledger equal to the leader's state. Each pass looks only at the tenants that have changed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, stream};
use millrace_metadata::MetadataHandle;
use millrace_metadata_core::{JobRecord, MetadataState};
use millrace_storage::BlobStore;
use millrace_types::{JobId, LeaderEpoch, TenantId};
use serde::Serialize;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::contents::{Contents, FILES_AT_ONCE, Graphs, JobEntry, NamedJobsEntry, Newest, TenantEntry};
use super::names::{Kind, Name};
use super::progress::LedgerProgress;
use crate::storage_writes::StorageWrites;

/// Pause after a failed pass.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Maximum number of failed writes whose files this leader deletes. The next leader finds the others.
const ABANDONED_MAX: usize = 10_000;

/// The writes that have failed, and may still arrive.
#[derive(Default)]
struct Abandoned {
    /// Greater than the copy in all of their names.
    next_copy: u64,
    names: Vec<Name>,
}

pub(super) struct Writer {
    epoch: LeaderEpoch,
    blobs: BlobStore,
    writes: StorageWrites,
    /// Whether the ledger says that this epoch has begun.
    has_begun: bool,
    /// The state of the last pass.
    seen: Option<Arc<MetadataState>>,
    /// The tenants that have changed since the last successful pass.
    changed: BTreeSet<TenantId>,
    /// The files that may have become obsolete.
    to_check: BTreeSet<Name>,
    /// The existing files of each job.
    job_files: BTreeMap<JobId, BTreeSet<Name>>,
    jobs: Newest<JobId, JobEntry>,
    tenants: Newest<TenantId, TenantEntry>,
    /// The records that the ledger is known to match. A changed record is a new allocation.
    matched: BTreeMap<JobId, Arc<JobRecord>>,
    abandoned: Mutex<Abandoned>,
}

impl Writer {
    pub(super) fn new(epoch: LeaderEpoch, blobs: BlobStore, contents: Contents, writes: StorageWrites) -> Self {
        let Contents { listing, jobs, tenants } = contents;
        let mut job_files = BTreeMap::<JobId, BTreeSet<Name>>::new();
        for name in &listing.names {
            if let Some(job) = name.job() {
                job_files.entry(job).or_default().insert(name.clone());
            }
        }

        Self {
            epoch,
            blobs,
            writes,
            has_begun: false,
            seen: None,
            changed: BTreeSet::new(),
            to_check: listing.names,
            job_files,
            jobs,
            tenants,
            matched: BTreeMap::new(),
            abandoned: Mutex::default(),
        }
    }

    /// Runs until the tenure ends.
    pub(super) async fn run(mut self, metadata: MetadataHandle, progress: LedgerProgress) {
        let mut changes = metadata.watch();
        let mut requests = progress.requests();
        loop {
            let request = *requests.borrow_and_update();
            let state = metadata.state();
            self.note_changes(&state);
            let pass = async {
                // Tenants first, so that each job in the ledger has its declaration, and can be told from one of
                // its tenant's namesake.
                self.write_tenants(&state).await?;
                self.write_jobs(&state).await?;
                self.changed.clear();
                progress.set_flushed(request);
                self.tidy().await
            };
            if let Err(fault) = pass.await {
                progress.fail(fault);
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            }
            tokio::select! {
                changed = changes.changed() => if changed.is_none() { return },
                _ = requests.changed() => {}
            }
        }
    }

    /// Notes the changed tenants, and forgets the tenants and jobs that are gone.
    fn note_changes(&mut self, state: &Arc<MetadataState>) {
        let mut known_jobs = Vec::new();
        if let Some(earlier) = self.seen.replace(Arc::clone(state)) {
            for tenant in state.changed_tenants(&earlier) {
                known_jobs.extend(earlier.jobs(&tenant).map(|record| record.submission.id));
                self.changed.insert(tenant);
            }
        } else {
            known_jobs.extend(self.jobs.keys().copied());
            self.changed = state.all_tenants();
            self.changed.extend(self.tenants.keys().cloned());
        }

        for job in known_jobs.into_iter().filter(|job| state.owner_of(*job).is_none()) {
            self.jobs.remove(&job);
            self.matched.remove(&job);
            self.to_check.extend(self.job_files.get(&job).cloned().unwrap_or_default());
        }
        for tenant in &self.changed {
            let is_purged = !state.knows_tenant(tenant) && !state.has_leftovers(tenant);
            if is_purged && let Some((name, _)) = self.tenants.remove(tenant) {
                self.to_check.insert(name);
            }
        }
    }

    async fn write_jobs(&mut self, state: &MetadataState) -> Result<(), String> {
        let mut writes = Vec::new();
        for tenant in &self.changed {
            for record in state.jobs(tenant).filter(|record| self.may_differ(record)) {
                let counter = self.writes.of(tenant, Some(record.submission.id));
                writes.push(counter.count(self.write_job(tenant, record)));
            }
        }
        let written: Vec<_> = stream::iter(writes).buffer_unordered(FILES_AT_ONCE).collect().await;
        let mut outcome = Ok(());
        for result in written {
            match result {
                Ok((record, name, entry)) => {
                    let job = record.submission.id;
                    let files = self.job_files.entry(job).or_default();
                    files.extend(entry.graphs_name().into_iter().chain([name.clone()]));
                    self.to_check.extend(files.iter().cloned());

                    self.jobs.insert(job, (name, Some(entry)));
                    if record.status.is_terminal() {
                        self.matched.remove(&job);
                    } else {
                        self.matched.insert(job, record);
                    }
                }
                Err(fault) => outcome = Err(fault),
            }
        }
        outcome
    }

    fn may_differ(&self, record: &Arc<JobRecord>) -> bool {
        let job = record.submission.id;
        if record.status.is_terminal() {
            self.jobs.get(&job).is_some_and(|(name, _)| name.kind == Kind::Job(job))
        } else {
            self.matched.get(&job).is_none_or(|matched| !Arc::ptr_eq(matched, record))
        }
    }

    async fn write_job(
        &self,
        tenant: &TenantId,
        record: &Arc<JobRecord>,
    ) -> Result<(Arc<JobRecord>, Name, JobEntry), String> {
        let job = record.submission.id;
        let known = self.jobs.get(&job).and_then(|(name, entry)| Some((name, entry.as_ref()?)));
        let mut entry = JobEntry { tenant: tenant.clone(), record: (**record).clone(), graphs: None };
        entry.record.details = None;
        let stream_graph = std::mem::take(&mut entry.record.submission.stream_graph);
        let job_graph = std::mem::take(&mut entry.record.submission.job_graph);
        if record.status.is_terminal() {
            entry.graphs = known.and_then(|(_, known)| known.graphs);
        } else {
            let hash = xxh3_64_with_seed(&job_graph, xxh3_64(&stream_graph));
            entry.graphs = known.and_then(|(_, known)| known.graphs).filter(|(_, known)| *known == hash);
            let exists = |name: Name| self.job_files.get(&job).is_some_and(|files| files.contains(&name));
            if !entry.graphs_name().is_some_and(exists) {
                self.put(Kind::Graphs(job, hash), &Graphs { stream_graph, job_graph }).await?;
                entry.graphs = Some((self.epoch, hash));
            }
        }
        let name = match known {
            Some((name, known)) if *known == entry => name.clone(),
            _ if record.status.is_terminal() => self.put(Kind::Ended(job), &entry).await?,
            _ => self.replace(Kind::Job(job), &entry).await?,
        };
        Ok((Arc::clone(record), name, entry))
    }

    async fn write_tenants(&mut self, state: &MetadataState) -> Result<(), String> {
        // The default tenant's entry follows every revision.
        let mut tenants = self.changed.clone();
        tenants.insert(TenantId::default_tenant());

        let mut writes = Vec::new();
        for tenant in tenants {
            if let Some(entry) = self.changed_entry(state, &tenant) {
                writes.push(self.write_tenant(tenant, entry));
            }
        }
        let written: Vec<_> = stream::iter(writes).buffer_unordered(FILES_AT_ONCE).collect().await;

        let mut outcome = Ok(());
        for result in written {
            match result {
                Ok((tenant, name, entry)) => {
                    if let Some((replaced, _)) = self.tenants.insert(tenant, (name, Some(entry))) {
                        self.to_check.insert(replaced);
                    }
                }
                Err(fault) => outcome = Err(fault),
            }
        }
        outcome
    }

    /// Returns the entry that a tenant should have, unless the ledger has it already.
    fn changed_entry(&self, state: &MetadataState, tenant: &TenantId) -> Option<TenantEntry> {
        if !state.knows_tenant(tenant) {
            return None;
        }

        let record = state.tenant(tenant).cloned().unwrap_or_default();
        let is_current = |known: &TenantEntry| {
            known.added_at == record.added_at
                && known.is_suspended == record.is_suspended
                && (*tenant != TenantId::default_tenant() || known.revision == state.revision())
                && known.streams == record.streams
                && known.catalog.revision == record.catalog.revision
                && known.named_jobs.as_ref().map(|named_jobs| named_jobs.changes) == record.named_jobs.changes
                && known.bundles.iter().eq(state.bundles(tenant))
        };
        if self.tenants.get(tenant).and_then(|(_, known)| known.as_ref()).is_some_and(is_current) {
            return None;
        }

        Some(TenantEntry {
            added_at: record.added_at,
            is_suspended: record.is_suspended,
            streams: record.streams.clone(),
            bundles: state.bundles(tenant).cloned().collect(),
            revision: state.revision(),
            catalog: record.catalog.clone(),
            named_jobs: NamedJobsEntry::of(&record.named_jobs),
        })
    }

    async fn write_tenant(
        &self,
        tenant: TenantId,
        entry: TenantEntry,
    ) -> Result<(TenantId, Name, TenantEntry), String> {
        let writing = self.replace(Kind::Streams(tenant.clone()), &entry);
        // Adding a tenant is the cluster's cost. So is the default tenant's entry, which changes with every other tenant.
        let is_unused = entry.streams.is_empty() && entry.bundles.is_empty();
        let name = if is_unused || tenant == TenantId::default_tenant() {
            writing.await?
        } else {
            self.writes.of(&tenant, None).count(writing).await?
        };
        Ok((tenant, name, entry))
    }

    /// Notes that this epoch has begun, and deletes the files that are replaced or whose subjects are gone.
    async fn tidy(&mut self) -> Result<(), String> {
        if !self.has_begun {
            self.put(Kind::Begun, &()).await?;
            self.has_begun = true;
        }

        let abandoned = std::mem::take(&mut self.abandoned().names);
        self.to_check.extend(abandoned);

        // The next pass may be waiting. It deletes the rest.
        let mut obsolete = Vec::new();
        while obsolete.len() < FILES_AT_ONCE
            && let Some(name) = self.to_check.pop_first()
        {
            if !self.is_needed(&name) {
                obsolete.push(name);
            }
        }

        let texts: Vec<String> = obsolete.iter().map(Name::to_string).collect();
        let deleted = futures::future::try_join_all(texts.iter().map(|name| self.blobs.delete_from_ledger(name))).await;
        if let Err(error) = deleted {
            self.to_check.extend(obsolete);
            return Err(error.to_string());
        }

        for name in obsolete {
            let Some(job) = name.job() else { continue };
            let files = self.job_files.entry(job).or_default();
            files.remove(&name);
            if files.is_empty() {
                self.job_files.remove(&job);
            }
        }
        Ok(())
    }

    fn is_needed(&self, name: &Name) -> bool {
        match &name.kind {
            Kind::Begun => name.epoch == self.epoch,
            Kind::Restored(_) => true,
            Kind::Job(job) | Kind::Ended(job) => self.jobs.get(job).is_some_and(|(newest, _)| newest == name),
            // The entry of an ended job may not have been read.
            Kind::Graphs(job, _) => self.jobs.get(job).is_some_and(|(_, entry)| {
                entry.as_ref().is_none_or(|entry| entry.graphs_name().as_ref() == Some(name))
            }),
            Kind::Streams(tenant) => self.tenants.get(tenant).is_some_and(|(newest, _)| newest == name),
        }
    }

    fn abandoned(&self) -> MutexGuard<'_, Abandoned> {
        self.abandoned.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes sure that no later write uses the name of one that has failed.
    fn abandon(&self, name: Name) {
        let mut abandoned = self.abandoned();
        abandoned.next_copy = abandoned.next_copy.max(name.copy + 1);
        if abandoned.names.len() < ABANDONED_MAX {
            abandoned.names.push(name);
        }
    }

    /// Writes a file whose contents change. A late write must not turn it back.
    async fn replace(&self, kind: Kind, contents: &impl Serialize) -> Result<Name, String> {
        let bytes = Bytes::from(millrace_metadata::seal(contents)?);
        let mut name = Name { epoch: self.epoch, kind, copy: 0 };
        let mut is_first = true;
        let next_name = || {
            if !std::mem::take(&mut is_first) {
                self.abandon(name.clone());
            }
            name.copy = self.abandoned().next_copy;
            name.to_string()
        };

        if let Err(error) = self.blobs.replace_in_ledger(next_name, bytes).await {
            self.abandon(name);
            return Err(error.to_string());
        }
        Ok(name)
    }

    /// Writes a file whose contents never change.
    async fn put(&self, kind: Kind, contents: &impl Serialize) -> Result<Name, String> {
        let name = Name { epoch: self.epoch, kind, copy: 0 };
        let bytes = Bytes::from(millrace_metadata::seal(contents)?);
        self.blobs.write_ledger(&name.to_string(), bytes).await.map_err(|error| error.to_string())?;
        Ok(name)
    }
}

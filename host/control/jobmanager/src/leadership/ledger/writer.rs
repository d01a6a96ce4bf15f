//! Keeps the ledger equal to the leader's state. Each pass writes what has changed since the one before.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, stream};
use millrace_metadata::MetadataHandle;
use millrace_metadata_core::{JobRecord, MetadataState};
use millrace_storage::BlobStore;
use millrace_types::{JobId, LeaderEpoch, TenantId};
use serde::Serialize;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::contents::{Contents, FILES_AT_ONCE, Graphs, JobEntry, Newest, TenantEntry};
use super::names::{Kind, Name};
use super::progress::LedgerProgress;

/// Pause after a failed pass.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Writer {
    epoch: LeaderEpoch,
    blobs: BlobStore,
    /// The files that exist.
    names: BTreeSet<Name>,
    jobs: Newest<JobId, JobEntry>,
    tenants: Newest<TenantId, TenantEntry>,
    /// The records that the ledger is known to match. A changed record is a new allocation.
    matched: BTreeMap<JobId, Arc<JobRecord>>,
}

impl Writer {
    pub(super) fn new(epoch: LeaderEpoch, blobs: BlobStore, contents: Contents) -> Self {
        let Contents { listing, jobs, tenants } = contents;
        Self { epoch, blobs, names: listing.names, jobs, tenants, matched: BTreeMap::new() }
    }

    /// Runs until the tenure ends.
    pub(super) async fn run(mut self, metadata: MetadataHandle, progress: LedgerProgress) {
        let mut changes = metadata.watch();
        let mut requests = progress.requests();
        loop {
            let request = *requests.borrow_and_update();
            let state = metadata.state();
            let pass = async {
                // Tenants first, so that each job in the ledger can be told from one of its tenant's namesake.
                self.write_tenants(&state).await?;
                self.write_jobs(&state).await?;
                progress.set_flushed(request);
                self.tidy(&state).await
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

    async fn write_jobs(&mut self, state: &MetadataState) -> Result<(), String> {
        let mut writes = Vec::new();
        for tenant in state.tenants() {
            for record in state.jobs(tenant).filter(|record| self.may_differ(record)) {
                writes.push(self.write_job(tenant, record));
            }
        }
        let written: Vec<_> = stream::iter(writes).buffer_unordered(FILES_AT_ONCE).collect().await;
        let mut outcome = Ok(());
        for result in written {
            match result {
                Ok((record, name, entry)) => {
                    self.names.extend(entry.graphs_name().into_iter().chain([name.clone()]));
                    self.jobs.insert(record.submission.id, (name, Some(entry)));
                    self.matched.insert(record.submission.id, record);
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
            if entry.graphs_name().is_none_or(|name| !self.names.contains(&name)) {
                self.put(Kind::Graphs(job, hash), &Graphs { stream_graph, job_graph }).await?;
                entry.graphs = Some((self.epoch, hash));
            }
        }
        let name = match known {
            Some((name, known)) if *known == entry => name.clone(),
            _ if record.status.is_terminal() => self.put(Kind::Ended(job), &entry).await?,
            _ => self.put(Kind::Job(job), &entry).await?,
        };
        Ok((Arc::clone(record), name, entry))
    }

    async fn write_tenants(&mut self, state: &MetadataState) -> Result<(), String> {
        let (default, no_record) = (TenantId::default_tenant(), Arc::default());
        let unrecorded = state.tenant(&default).is_none().then_some((&default, &no_record));
        for (tenant, record) in state.added_tenants().chain(unrecorded) {
            let is_current = |known: &TenantEntry| {
                known.added_at == record.added_at
                    && known.is_suspended == record.is_suspended
                    && (*tenant != default || known.revision == state.revision())
                    && known.streams == record.streams
                    && known.catalog.revision == record.catalog.revision
                    && known.bundles.iter().eq(state.bundles(tenant))
            };
            if !self.tenants.get(tenant).and_then(|(_, known)| known.as_ref()).is_some_and(is_current) {
                let entry = TenantEntry {
                    added_at: record.added_at,
                    is_suspended: record.is_suspended,
                    streams: record.streams.clone(),
                    bundles: state.bundles(tenant).cloned().collect(),
                    revision: state.revision(),
                    catalog: record.catalog.clone(),
                };
                let name = self.put(Kind::Streams(tenant.clone()), &entry).await?;
                self.names.insert(name.clone());
                self.tenants.insert(tenant.clone(), (name, Some(entry)));
            }
        }
        Ok(())
    }

    /// Notes that this epoch has begun, and deletes the files that are replaced or whose subjects are gone.
    async fn tidy(&mut self, state: &MetadataState) -> Result<(), String> {
        let begun = Name { epoch: self.epoch, kind: Kind::Begun };
        if !self.names.contains(&begun) {
            let name = self.put(Kind::Begun, &()).await?;
            self.names.insert(name);
        }
        let jobs = state.tenants().flat_map(|tenant| state.jobs(tenant)).map(|record| record.submission.id);
        let jobs: BTreeSet<JobId> = jobs.collect();
        self.jobs.retain(|job, _| jobs.contains(job));
        self.matched.retain(|job, record| jobs.contains(job) && !record.status.is_terminal());
        self.tenants.retain(|tenant, _| state.knows_tenant(tenant) || state.has_leftovers(tenant));
        let is_needed = |name: &Name| match &name.kind {
            Kind::Begun => *name == begun,
            Kind::Restored(_) => true,
            Kind::Job(job) | Kind::Ended(job) => self.jobs.get(job).is_some_and(|(newest, _)| newest == name),
            // The entry of an ended job may not have been read.
            Kind::Graphs(job, _) => self.jobs.get(job).is_some_and(|(_, entry)| {
                entry.as_ref().is_none_or(|entry| entry.graphs_name().as_ref() == Some(name))
            }),
            Kind::Streams(tenant) => self.tenants.get(tenant).is_some_and(|(newest, _)| newest == name),
        };
        // The next pass may be waiting. It deletes the rest.
        let obsolete: Vec<Name> =
            self.names.iter().filter(|name| !is_needed(name)).take(FILES_AT_ONCE).cloned().collect();
        let texts: Vec<String> = obsolete.iter().map(Name::to_string).collect();
        let deleted = futures::future::try_join_all(texts.iter().map(|name| self.blobs.delete_from_ledger(name))).await;
        deleted.map_err(|error| error.to_string())?;
        obsolete.iter().for_each(|name| _ = self.names.remove(name));
        Ok(())
    }

    async fn put(&self, kind: Kind, contents: &impl Serialize) -> Result<Name, String> {
        let name = Name { epoch: self.epoch, kind };
        let bytes = Bytes::from(millrace_metadata::seal(contents)?);
        self.blobs.write_ledger(&name.to_string(), bytes).await.map_err(|error| error.to_string())?;
        Ok(name)
    }
}

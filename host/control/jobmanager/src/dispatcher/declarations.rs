//! The Dispatcher's declared jobs: list, preview, accept a change, forget (`docs/decisions/069-declared-jobs.md`).
//!
//! Invariants:
//! - A declaration has at most one change at a time, which is stored before anything is done for it.
//! - A change touches only the jobs whose ids its declaration has.

mod checking;

use std::collections::BTreeSet;
use std::time::Duration;

use millrace_job_core::declared::{Action, Change, Declaration, Plan, Stage, Version};
use millrace_types::JobId;

use crate::dispatcher::{Dispatcher, TenantDispatcher};
use crate::error::DispatcherError;
use crate::job::declaration_store::DeclaredName;
use crate::job::run_settings::{DECLARATION, portable_options};

/// Maximum number of a tenant's declarations, including those of jobs that have ended.
const DECLARATIONS_MAX: usize = 1_000;

/// How often the leader looks for declared jobs that have ended.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

/// Number of tries to store a change while others write the same declaration.
const TRIES_MAX: u32 = 4;

impl Dispatcher {
    /// Notes the ends of declared jobs before their records expire.
    pub(crate) async fn watch_declared_jobs(self) {
        let mut seen = BTreeSet::new();
        loop {
            let (earlier, state) = (std::mem::take(&mut seen), self.services.records.state());
            for tenant in state.tenants() {
                for record in state.jobs(tenant).filter(|record| record.status.is_terminal()) {
                    let stated = record.submission.settings.get(DECLARATION);
                    let Some(name) = stated.and_then(|name| DeclaredName::parse(name)) else { continue };
                    if !earlier.contains(&record.submission.id) {
                        self.as_tenant(tenant.clone()).settle(name);
                    }
                    seen.insert(record.submission.id);
                }
            }
            tokio::time::sleep(WATCH_INTERVAL).await;
        }
    }
}

impl TenantDispatcher {
    /// Returns the declarations of an owner, by name.
    pub async fn declarations(&self, owner: &str) -> Result<Vec<(String, Declaration)>, DispatcherError> {
        let mut found = Vec::new();
        for name in self.declaration_store().names(owner).await? {
            let declaration = self.declaration(owner, &name.name).await?;
            found.push((name.name, declaration));
        }
        Ok(found)
    }

    /// Returns a declaration, which is empty if the job was never declared.
    pub async fn declaration(&self, owner: &str, name: &str) -> Result<Declaration, DispatcherError> {
        let name = DeclaredName::new(owner, name)?;
        let (_, declaration) = self.read_declaration(&name).await?;
        if declaration.change.is_some() {
            // Does nothing if the change is being carried out.
            self.settle(name);
        }
        Ok(declaration)
    }

    /// Returns what it would take to run a version, or none. Also plans the job, if the cluster has the bundle.
    pub async fn preview(&self, owner: &str, name: &str, to: Option<&Version>) -> Result<Plan, DispatcherError> {
        let name = DeclaredName::new(owner, name)?;
        let (_, declaration) = self.read_declaration(&name).await?;
        let to = to.cloned().map(portable);
        self.checked_plan(&name, &declaration, to.as_ref()).await
    }

    /// Accepts a version, or stops the job. Returns the id of the change; `None` if nothing has to change. The leader
    /// completes the change by itself. A request for what is under way gets the same id.
    pub async fn declare(
        &self,
        owner: &str,
        name: &str,
        to: Option<Version>,
    ) -> Result<Option<JobId>, DispatcherError> {
        self.declare_as(DeclaredName::new(owner, name)?, to).await
    }

    pub(crate) async fn declare_as(
        &self,
        name: DeclaredName,
        to: Option<Version>,
    ) -> Result<Option<JobId>, DispatcherError> {
        let to = to.map(portable);
        let mut tries = 1;
        loop {
            match self.accept(&name, to.clone()).await {
                Err(DispatcherError::Unavailable(_)) if tries < TRIES_MAX => tries += 1,
                accepted => {
                    self.settle(name);
                    return accepted;
                }
            }
        }
    }

    /// Deletes the declaration of a job that has ended. Its savepoints and checkpoints stay.
    pub async fn forget_declaration(&self, owner: &str, name: &str) -> Result<(), DispatcherError> {
        let name = DeclaredName::new(owner, name)?;
        let (_, declaration) = self.read_declaration(&name).await?;
        if declaration.running().is_some() || declaration.change.is_some() {
            return Err(DispatcherError::Conflict(format!("the declared job {name} has not ended: stop it first")));
        }
        self.declaration_store().remove(&name).await
    }

    async fn accept(&self, name: &DeclaredName, mut to: Option<Version>) -> Result<Option<JobId>, DispatcherError> {
        let (revision, mut declaration) = self.read_declaration(name).await?;
        if let (Some(to), Some(run)) = (&mut to, &declaration.current) {
            // An older file must not make the next one look like a new generation.
            to.generation = to.generation.max(run.version.generation);
        }
        match &declaration.change {
            Some(change) if change.to == to => return Ok(Some(change.id)),
            Some(_) => {
                let text = format!("another change of the job {name} is under way: apply again when it has ended");
                return Err(DispatcherError::Conflict(text));
            }
            None if self.checked_plan(name, &declaration, to.as_ref()).await?.action == Action::Keep => {
                return Ok(None);
            }
            None => {}
        }
        if let Some(to) = &to {
            self.bundle(&to.bundle)?;
        }
        let declared = |all: BTreeSet<DeclaredName>| all.iter().filter(|name| !name.is_upgrade()).count();
        if revision == 0 && declared(self.declaration_store().all().await?) >= DECLARATIONS_MAX {
            return Err(DispatcherError::OverQuota(format!(
                "the tenant has reached the limit of {DECLARATIONS_MAX} declared jobs: remove declarations of ended \
                 jobs with DELETE /declarations/OWNER/NAME"
            )));
        }
        let [id, spare] = [rand::random(), rand::random()].map(JobId::from_bytes);
        let was_running = declaration.running().is_some();
        declaration.unverified.clear();
        declaration.change = Some(Change { id, spare, to, was_running, stage: Stage::Accepted });
        self.declaration_store().write(name, revision, &declaration).await?;
        tracing::info!(tenant = %self.tenant, %name, change = %id, "a change of a declared job was accepted");
        Ok(Some(id))
    }
}

/// Returns a version as it is stored and compared. So a file that comes to say `disk` for `redb` restarts no job.
fn portable(mut version: Version) -> Version {
    version.options = portable_options(version.options);
    version
}

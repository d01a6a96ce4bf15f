//! Declared jobs: list, preview, accept a change, forget (`docs/decisions/069-declared-jobs.md`).
//!
//! Invariants:
//! - A declaration has at most one change at a time, which is stored before anything is done for it.
//! - A change touches only the jobs whose ids its declaration has.

mod checking;

use std::sync::Arc;

use millrace_job_core::declared::{Action, Artifact, Change, Declaration, Goal, Kind, Origin, Plan, Stage, Version};
use millrace_types::{JobId, Warning};
use tokio::sync::{OwnedRwLockReadGuard, broadcast};

use crate::clock;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::mandates::Mandate;
use crate::named_jobs::service::TenantNamedJobs;
use crate::tenancy::access::Principal;

/// Maximum number of a tenant's declarations, including those of jobs that have ended.
const DECLARATIONS_MAX: usize = 1_000;

/// Size of a tenant's declarations in the metadata, from which on no version may grow. Every JobManager has them in memory.
const DECLARED_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Number of tries to store a change while others write the same declaration.
const TRIES_MAX: u32 = 4;

pub(crate) struct ChangeRequest {
    pub(crate) goal: Goal,
    pub(crate) by: Option<String>,
    /// What was stored only for this request.
    pub(crate) created: Vec<Artifact>,
    /// Whether to clean up after expired versions from now on; `None`: as before.
    pub(crate) cleans_up: Option<bool>,
    /// See [`Change::is_one_way`].
    pub(crate) is_one_way: bool,
    /// See [`super::settings::VersionSettings::refresh_secrets`].
    pub(crate) refreshes_secrets: bool,
    /// The definition from which the new version of a mirror was derived. It must still be the current one.
    pub(crate) replaces_definition: Option<String>,
}

impl ChangeRequest {
    pub(crate) fn new(goal: Goal) -> Self {
        Self {
            goal,
            by: None,
            created: Vec::new(),
            cleans_up: None,
            is_one_way: false,
            refreshes_secrets: false,
            replaces_definition: None,
        }
    }
}

/// The answer to a request for a change.
pub struct AcceptedChange {
    /// `None` if nothing has to change.
    pub id: Option<JobId>,
    pub plan: Plan,
    pub declaration: Declaration,
    /// What the new version's builder has warned of.
    pub warnings: Vec<Warning>,
    pub(super) ends: broadcast::Receiver<Arc<Declaration>>,
    pub(super) mandate: Mandate,
}

impl TenantNamedJobs {
    /// Returns the summaries of an owner's declarations, by name.
    pub async fn declarations(&self, owner: &str) -> Result<Vec<(String, Declaration)>, DispatcherError> {
        let found = self.deployments(Some(owner)).await?;
        Ok(found.into_iter().map(|(name, declaration)| (name.name, declaration)).collect())
    }

    /// Returns the summary of a declaration, which is empty if the job was never declared.
    pub async fn declaration(&self, owner: &str, name: &str) -> Result<Declaration, DispatcherError> {
        self.current_declaration(&DeclaredName::new(owner, name)?).await
    }

    /// Returns the summary of a declaration, which needs no request to the storage.
    pub(crate) async fn current_declaration(&self, name: &DeclaredName) -> Result<Declaration, DispatcherError> {
        let mut declaration = self.declaration_store().summary(name).await?;
        self.update(name, &mut declaration);
        if declaration.change.is_some() {
            // Does nothing if the change is being carried out.
            self.settle(name.clone());
        }
        Ok(declaration)
    }

    /// Returns what it would take to run a version, or none. Also plans the job, if the cluster has the bundle.
    pub async fn preview(&self, owner: &str, name: &str, to: Option<&Version>) -> Result<Plan, DispatcherError> {
        let name = DeclaredName::new(owner, name)?;
        let (_, declaration) = self.read_declaration(&name).await?;
        self.checked_plan(&name, &declaration, to).await.map(|(plan, _)| plan)
    }

    /// Accepts a version, or stops the job. The leader completes the change by itself. A request for what is under
    /// way gets the same id.
    pub async fn declare(
        &self,
        owner: &str,
        name: &str,
        to: Option<Version>,
        by: &Principal,
    ) -> Result<AcceptedChange, DispatcherError> {
        let goal = Goal::from(to);
        let request = ChangeRequest { by: self.author(by), cleans_up: Some(false), ..ChangeRequest::new(goal) };
        self.request_change(&DeclaredName::new(owner, name)?, &request).await
    }

    pub(crate) async fn declare_as(
        &self,
        name: DeclaredName,
        to: Option<Version>,
    ) -> Result<Option<JobId>, DispatcherError> {
        let request = ChangeRequest::new(Goal::from(to));
        Ok(self.request_change(&name, &request).await?.id)
    }

    pub(crate) async fn request_change(
        &self,
        name: &DeclaredName,
        request: &ChangeRequest,
    ) -> Result<AcceptedChange, DispatcherError> {
        let _protection = self.protect_artifacts().await;
        let mut tries = 1;
        loop {
            match Box::pin(self.accept(name, request)).await {
                Err(DispatcherError::Unavailable(_)) if tries < TRIES_MAX => tries += 1,
                accepted => return accepted,
            }
        }
    }

    /// Prevents the cleanup of the tenant's bundles and savepoints, for as long as the guard exists.
    pub(crate) async fn protect_artifacts(&self) -> OwnedRwLockReadGuard<()> {
        self.service.changes.protect_artifacts(&self.tenant).await
    }

    /// Returns how the history names a user; `None` if the cluster requires no tokens.
    pub(crate) fn author(&self, user: &Principal) -> Option<String> {
        if user.subject.is_some() {
            return user.subject.clone();
        }

        let id = user.token?;
        let state = self.service.records.state();
        // The names of an administrator's tokens are not for tenants to see.
        let own = state.tokens_of(&self.tenant).find(|(known, token)| *known == id && !token.name.is_empty());
        match own {
            Some((_, token)) => Some(format!("{} (token {id})", token.name)),
            None => Some(format!("token {id}")),
        }
    }

    /// Deletes the declaration of a job that has ended. Its savepoints and checkpoints stay.
    pub async fn forget_declaration(&self, owner: &str, name: &str) -> Result<(), DispatcherError> {
        let name = DeclaredName::new(owner, name)?;
        let (revision, declaration) = self.read_declaration(&name).await?;
        if declaration.running().is_some() || declaration.change.is_some() {
            return Err(DispatcherError::Conflict(format!("the declared job {name} has not ended: stop it first")));
        }
        if !declaration.is_empty() {
            self.remove_declaration(&name, revision).await?;
        }
        Ok(self.service.records.ledger.confirm().await?)
    }

    async fn accept(&self, name: &DeclaredName, request: &ChangeRequest) -> Result<AcceptedChange, DispatcherError> {
        // The change may be under way already, and end right after the read.
        let ends = self.service.changes.subscribe();
        let mandate = self.mandate.clone();
        let (revision, mut declaration) = self.read_declaration(name).await?;
        let mut to = declaration.version_for(&request.goal).map_err(DispatcherError::Conflict)?;
        if name.rules().keeps_deployment_time
            && let Some(to) = &mut to
        {
            to.deployed_at = declaration.deployment_time(to, clock::now());
        }
        let removes = request.goal == Goal::Remove;

        if let Some(change) = &declaration.change {
            self.settle(name.clone());
            if change.to != to || change.removes != removes {
                return Err(DispatcherError::Conflict(format!(
                    "another change of the job {} is under way: try again when it has ended. A removal ends any \
                     change, and a pause ends a wait for slots",
                    name.name
                )));
            }
            let plan = declaration.plan(to.as_ref()).map_err(DispatcherError::Conflict)?;
            return Ok(AcceptedChange { id: Some(change.id), plan, declaration, warnings: Vec::new(), ends, mandate });
        }

        let definition = declaration.current.as_ref().and_then(|run| run.version.definition.as_ref());
        if matches!(request.goal, Goal::Run(_)) && definition != request.replaces_definition.as_ref() {
            return Err(DispatcherError::Conflict(format!("the mirror {} has just changed: try again", name.name)));
        }

        let origin = self.origin_of(request, &declaration)?;
        let (mut plan, mut warnings) = self.checked_plan(name, &declaration, to.as_ref()).await?;
        if let Some(first) = to.as_ref().filter(|_| declaration.is_empty()) {
            warnings.extend(self.reused_name_warning(name, first));
        }

        let mut restarts = false;
        if let Some(run) = declaration.running().filter(|_| request.refreshes_secrets && plan.action == Action::Keep) {
            let outdated = self.outdated_secrets(run.job);
            plan.differences.extend(outdated.iter().map(|secret| format!("secret {secret}: a new value")));
            if !outdated.is_empty() {
                plan.action = Action::Upgrade;
                restarts = true;
            }
        }

        if plan.action == Action::Keep && !removes {
            if declaration.keep(&request.goal, request.cleans_up) {
                self.store_declaration(name, revision, &declaration).await?;
            }
            return Ok(AcceptedChange { id: None, plan, declaration, warnings, ends, mandate });
        }

        if let Some(to) = &to {
            self.dispatcher().bundle(&to.bundle)?;
        }
        if declaration.is_empty() {
            self.check_room_for_declaration().await?;
        }
        if let Goal::Run(to) = &request.goal {
            self.check_room_for_version(&declaration, to)?;
        }

        let [id, spare] = [rand::random(), rand::random()].map(JobId::from_bytes);
        let was_running = declaration.running().is_some();
        let is_one_way = request.is_one_way;
        let change = Change { id, spare, to, was_running, removes, is_one_way, restarts, stage: Stage::Accepted };
        if let Some(is_wanted) = request.cleans_up {
            declaration.history.request_cleanup(is_wanted);
        }
        declaration.begin(change, name.rules().keeps_history.then_some(origin));

        self.start_change(name, revision, &declaration, None).await?;
        tracing::info!(tenant = %self.tenant, %name, change = %id, "a change of a declared job was accepted");
        Ok(AcceptedChange { id: Some(id), plan, declaration, warnings, ends, mandate })
    }

    /// Returns what the history says about a request. Refuses a rollback to code that is gone.
    fn origin_of(&self, request: &ChangeRequest, declaration: &Declaration) -> Result<Origin, DispatcherError> {
        let mut rollback_to = None;
        if let Goal::RollBack { number, .. } = request.goal {
            let target = declaration.history.rollback_target(number).map_err(DispatcherError::Conflict)?;
            if self.dispatcher().bundle(&target.version.bundle).is_err() {
                return Err(DispatcherError::Conflict(format!(
                    "the upload of version {}, {}, was deleted: deploy its code again, or choose another version",
                    target.number, target.version.bundle
                )));
            }
            rollback_to = Some(target.number);
        }
        Ok(Origin { by: request.by.clone(), at: Some(clock::now()), rollback_to, created: request.created.clone() })
    }

    async fn check_room_for_declaration(&self) -> Result<(), DispatcherError> {
        if self.declaration_store().summaries(|name| name.kind() != Kind::Upgrade).await?.len() < DECLARATIONS_MAX {
            return Ok(());
        }
        Err(DispatcherError::OverQuota(format!(
            "the tenant has reached the limit of {DECLARATIONS_MAX} declared jobs: remove unused ones with DELETE \
             /deployments/NAME or DELETE /declarations/OWNER/NAME"
        )))
    }

    /// Refuses a version that is larger than the current one, if the tenant's part of the metadata is full.
    fn check_room_for_version(&self, declaration: &Declaration, to: &Version) -> Result<(), DispatcherError> {
        let records = self.declaration_store().in_log().unwrap_or_default();
        let used: usize = records.by_name.values().map(|record| record.json.len()).sum();
        let grows = declaration.current.as_ref().is_none_or(|run| to.settings_bytes() > run.version.settings_bytes());
        if used < DECLARED_BYTES_MAX || !grows {
            return Ok(());
        }
        Err(DispatcherError::OverQuota(format!(
            "the tenant's named jobs have reached the limit of {} MiB of arguments, variables and options: remove \
             unused ones, or put long input into a file and pass its path",
            DECLARED_BYTES_MAX >> 20
        )))
    }
}

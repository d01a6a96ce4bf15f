//! Accepts the creation, change, stop and resumption of a mirror. The leader then completes them like any other change.

use millrace_connector_api::change_events::MIRROR_SLOT_PREFIX;
use millrace_connector_api::{Occupancy, Saved};
use millrace_job_core::declared::{Artifact, Goal, Version};
use millrace_rest_api::{MirrorChange, MirrorDefinition, MirrorStart};

use super::altering::{
    OTHER_SOURCE, altered, check_change, check_forgets_no_renames, checked_plan, excludes_more, explained,
};
use super::plan::{MirrorPlan, Snapshots, invalid};
use super::stored::{self, Mirror};
use crate::checkpoints::description::saved_source;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::mirrors::service::TenantMirrors;
use crate::named_jobs::declarations::{AcceptedChange, ChangeRequest};
use crate::planning::uploads::BundleUpload;
use crate::tenancy::access::Principal;

const BUNDLE_FILE_NAME: &str = "mirror.mrb";

/// A start of a mirror's job.
struct Start<'a> {
    name: &'a DeclaredName,
    snapshots: Snapshots,
    definition: &'a MirrorDefinition,
    /// The mirror as it was read. The start is refused if its definition has changed since.
    earlier: Option<&'a Mirror>,
    /// Whether the job leaves the mirror's position behind.
    is_new_generation: bool,
    start_from: Option<String>,
}

fn conflict(text: String) -> DispatcherError {
    DispatcherError::Conflict(text)
}

impl TenantMirrors {
    /// Accepts a new mirror. Returns `None` for a repeated request.
    pub async fn create_mirror(
        &self,
        name: &DeclaredName,
        definition: &MirrorDefinition,
        MirrorStart { overwrite, start_from }: MirrorStart,
        by: &Principal,
    ) -> Result<Option<AcceptedChange>, DispatcherError> {
        let snapshots = Snapshots { overwrite, resync: Vec::new() };
        let plan = checked_plan(&name.name, definition, &snapshots)?;

        let (own, others): (Vec<_>, Vec<_>) =
            self.mirrors().await?.into_iter().partition(|mirror| mirror.name == *name);
        check_slot_is_free(&plan, &others)?;

        let earlier = own.first();
        if let Some(earlier) = earlier {
            earlier.check_not_applied()?;
            check_not_stopping(earlier)?;
            let is_same = earlier.definition == stored::persistent(definition);
            let is_starting = earlier.declaration.current.is_none();
            if is_same && earlier.is_active() && (is_starting || !overwrite) {
                return Ok(None);
            }

            // A mirror whose first start has failed may be created again, as long as that forgets no slot.
            let has_state = earlier.declaration.current.as_ref().is_some_and(|run| run.saved_state().is_some());
            if earlier.is_active() || has_state || !earlier.plan()?.shares_slot_with(&plan) {
                return Err(conflict(format!(
                    "the mirror {0} already exists: resume it, remove it, or change it with `millrace mirror alter {0}`, \
                     which also takes --overwrite",
                    name.name
                )));
            }
        }

        // A failed start may have left a slot.
        let expects_slot = start_from.is_some() || earlier.is_some();
        Box::pin(self.check_slot_on_server(&plan, expects_slot)).await?;

        let start = Start { name, snapshots, definition, earlier, is_new_generation: true, start_from };
        self.start_mirror(start, self.named_jobs().author(by)).await.map(Some)
    }

    /// Accepts a change of a mirror's settings. A stopped mirror stays stopped, unless the change asks for snapshots.
    /// Returns `None` if no job has to start.
    pub async fn alter_mirror(
        &self,
        name: &DeclaredName,
        change: &MirrorChange,
        by: &Principal,
    ) -> Result<Option<AcceptedChange>, DispatcherError> {
        let mirror = self.mirror_to_change(name).await?;
        check_no_change(&mirror)?;

        let definition = altered(&mirror.definition, change)?;
        let mut snapshots = Snapshots { overwrite: change.overwrite, resync: change.resync.clone() };
        if !change.overwrite {
            snapshots.overwrite = mirror.owed.overwrite;
            snapshots.resync.extend_from_slice(&mirror.owed.resync);
        }
        let plan = checked_plan(&name.name, &definition, &snapshots)?;
        check_change(&mirror.plan()?, &plan, change)?;
        check_forgets_no_renames(&mirror.definition, change)?;

        let takes_snapshots = change.overwrite || !change.resync.is_empty();
        if !takes_snapshots && definition == mirror.definition {
            return Ok(None);
        }
        if !takes_snapshots && !mirror.is_active() {
            if definition.sink.get(stored::TAKE_OVER).is_some_and(|value| *value == true) {
                return Err(invalid("take-over applies to a single start, and is not stored: add --overwrite"));
            }
            if !mirror.plan()?.shares_slot_with(&plan) {
                Box::pin(self.check_source_has_slot(&mirror, &definition)).await?;
            }

            // Errors in the job's options should not wait until the mirror is resumed.
            if let Some(run) = &mirror.declaration.current {
                self.named_jobs().request_of(name, &Version { options: plan.options, ..run.version.clone() }, None)?;
            }
            return self.redefine_mirror(&mirror, &definition).await.map(|()| None);
        }
        if !mirror.is_active() {
            Box::pin(self.check_slot_is_not_taken_over(&mirror, &plan)).await?;
        }

        let start = Start {
            name,
            snapshots,
            definition: &definition,
            earlier: Some(&mirror),
            is_new_generation: change.overwrite,
            start_from: None,
        };
        let accepted = self.start_mirror(start, self.named_jobs().author(by)).await?;
        if accepted.id.is_none() {
            // The job is the same, for example because an option was set to its default.
            return self.redefine_mirror(&mirror, &definition).await.map(|()| None);
        }
        Ok(Some(accepted))
    }

    /// Accepts the resumption of a mirror from its newest state. Returns `None` if it is already running.
    pub async fn resume_mirror(
        &self,
        name: &DeclaredName,
        by: &Principal,
    ) -> Result<Option<AcceptedChange>, DispatcherError> {
        let mirror = self.mirror_to_change(name).await?;
        check_not_stopping(&mirror)?;
        if mirror.is_active() {
            return Ok(None);
        }
        self.restart_mirror(&mirror, self.named_jobs().author(by)).await.map(Some)
    }

    /// Starts the job of a stopped mirror. Its bundle is generated again, since the definition may have changed.
    pub(super) async fn restart_mirror(
        &self,
        mirror: &Mirror,
        by: Option<String>,
    ) -> Result<AcceptedChange, DispatcherError> {
        let start = Start {
            name: &mirror.name,
            snapshots: mirror.owed.clone(),
            definition: &mirror.definition,
            earlier: Some(mirror),
            is_new_generation: false,
            start_from: None,
        };
        self.start_mirror(start, by).await
    }

    /// Accepts a mirror's stop. Its sink first commits everything that the source has read.
    pub async fn stop_mirror(&self, name: &DeclaredName, by: &Principal) -> Result<AcceptedChange, DispatcherError> {
        self.mirror_to_change(name).await?;
        self.named_jobs().await_start_or_end_it(name).await?;
        self.named_jobs()
            .request_change(
                name,
                &ChangeRequest { by: self.named_jobs().author(by), ..ChangeRequest::new(Goal::Pause) },
            )
            .await
    }

    async fn start_mirror(&self, start: Start<'_>, by: Option<String>) -> Result<AcceptedChange, DispatcherError> {
        let Start { name, snapshots, definition, earlier, is_new_generation, start_from } = start;
        let plan = MirrorPlan::new(&name.name, definition, &snapshots)?;
        if is_new_generation && start_from.is_none() {
            Box::pin(self.check_starts_without_state(&plan)).await?;
        }

        let generation = earlier.map_or(0, |earlier| earlier.generation().saturating_add(is_new_generation.into()));
        let current = earlier.and_then(|earlier| earlier.declaration.current.as_ref()).map(|run| &run.version);

        // A rollback would copy what was just excluded, or resume from a slot that a new generation has moved.
        let narrows = earlier.is_some_and(|earlier| excludes_more(&earlier.definition, definition));
        let is_one_way = is_new_generation || narrows;

        let protection = self.named_jobs().protect_artifacts().await;
        let known = self.dispatcher().bundles();
        let (bundle, _) =
            self.dispatcher().upload_bundle(BundleUpload::new(BUNDLE_FILE_NAME, plan.bundle()?.into())).await?;
        let is_new_bundle = known.iter().all(|known| known.id != bundle);
        let created = if is_new_bundle { vec![Artifact::Bundle(bundle.clone())] } else { Vec::new() };

        let args = current.map(|version| version.args.clone()).unwrap_or_default();
        let version =
            Version { args, generation, start_from, ..stored::version(bundle, &plan, definition, &snapshots)? };
        let request = ChangeRequest {
            by,
            created,
            cleans_up: Some(true),
            is_one_way,
            replaces_definition: current.and_then(|version| version.definition.clone()),
            ..ChangeRequest::new(Goal::Run(Box::new(version)))
        };
        let accepted = self.named_jobs().request_change(name, &request).await;
        drop(protection);

        self.named_jobs().delete_unused_upload(&request, &accepted).await;
        accepted
    }

    /// The usual checks take an existing slot for a sign that the job resumes, and leave the patterns to its state.
    async fn check_starts_without_state(&self, plan: &MirrorPlan) -> Result<(), DispatcherError> {
        let policy = self.dispatcher().access_policy();
        let check = async {
            let source = millrace_connector_registry::source(&plan.source())?;
            source.check(&policy).await?;
            source.revise(&Saved::default(), &policy).await
        };
        check.await.map(drop).map_err(|error| invalid(policy.secrets.used.hide(&explained(&error))))
    }

    /// Keeps a new mirror away from the slot of one that belongs to another tenant or cluster.
    async fn check_slot_on_server(&self, plan: &MirrorPlan, expects_slot: bool) -> Result<(), DispatcherError> {
        let policy = self.dispatcher().access_policy();
        let ask = async {
            let source = millrace_connector_registry::source(&plan.source())?;
            source.check(&policy).await?;
            source.server_objects().occupancy(&policy).await
        };
        let occupancy = ask.await.map_err(|error| invalid(policy.secrets.used.hide(&explained(&error))))?;

        let slot = plan.slot();
        match occupancy {
            Occupancy::InUse => Err(conflict(format!(
                "the replication slot \"{slot}\" is in use, probably by another mirror: choose another name or slot"
            ))),
            Occupancy::OfStoppedJob if !expects_slot => Err(conflict(format!(
                "the replication slot \"{slot}\" belongs to a stopped mirror, perhaps of another tenant or cluster\n\
                 Choose another name or slot, or continue that mirror with --start-from SAVEPOINT. If it is no longer \
                 needed, run SELECT pg_drop_replication_slot('{slot}') in the source database."
            ))),
            Occupancy::OfStoppedJob | Occupancy::Free => Ok(()),
        }
    }

    /// New snapshots replace or advance whatever slot has the name. If the mirror has lost its own, that is another's.
    async fn check_slot_is_not_taken_over(&self, mirror: &Mirror, plan: &MirrorPlan) -> Result<(), DispatcherError> {
        let Some(saved) = self.saved_position(mirror).await? else { return Ok(()) };
        let policy = self.dispatcher().access_policy();
        let ask = async {
            millrace_connector_registry::source(&plan.source())?.server_objects().is_taken_over(&saved, &policy).await
        };
        let is_taken_over = ask.await.map_err(|error| invalid(policy.secrets.used.hide(&explained(&error))))?;

        if is_taken_over {
            let slot = plan.slot();
            return Err(conflict(format!(
                "the replication slot \"{slot}\" is ahead of this mirror, so another mirror may have taken it over\n\
                 If so, remove this mirror, and create it with another name. If not, run `SELECT \
                 pg_drop_replication_slot('{slot}')` in the source database, and try again."
            )));
        }
        Ok(())
    }

    /// Checks that a new address of a stopped mirror's source leads to its slot. A removal would otherwise miss that.
    async fn check_source_has_slot(&self, mirror: &Mirror, new: &MirrorDefinition) -> Result<(), DispatcherError> {
        let plan = MirrorPlan::new(&mirror.name.name, new, &Snapshots::default())?;
        let Some(state) = mirror.declaration.current.as_ref().and_then(|run| run.saved_state()) else {
            return if plan.reads_same_database_as(&mirror.plan()?) { Ok(()) } else { Err(invalid(OTHER_SOURCE)) };
        };

        let (_, checkpoint) = self.dispatcher().read_state(state).await?;
        let saved = checkpoint.operators.values().find_map(saved_source).unwrap_or_default();
        let policy = self.dispatcher().access_policy();
        let check = async { millrace_connector_registry::source(&plan.source())?.revise(&saved, &policy).await };

        check.await.map(drop).map_err(|error| {
            let why = policy.secrets.used.hide(&explained(&error)).into_owned();
            conflict(format!("the mirror cannot continue from the new --from, so it is unchanged: {why}"))
        })
    }

    /// Stores a definition without touching the mirror's job.
    async fn redefine_mirror(&self, mirror: &Mirror, definition: &MirrorDefinition) -> Result<(), DispatcherError> {
        let (revision, mut declaration) = self.named_jobs().read_declaration(&mirror.name).await?;
        if declaration.change.is_some() || declaration.current != mirror.declaration.current {
            return Err(conflict(format!("the mirror {} has just changed: try again", mirror.name.name)));
        }

        if let Some(run) = &mut declaration.current {
            run.version.definition = Some(stored::encoded(definition, &mirror.owed)?);
        }
        self.named_jobs().store_declaration(&mirror.name, revision, &declaration).await
    }
}

fn check_no_change(mirror: &Mirror) -> Result<(), DispatcherError> {
    if mirror.declaration.change.is_some() {
        return Err(conflict(format!(
            "another change of the mirror {} is under way: try again when it has ended, or stop the mirror",
            mirror.name.name
        )));
    }
    Ok(())
}

fn check_not_stopping(mirror: &Mirror) -> Result<(), DispatcherError> {
    if mirror.declaration.change.as_ref().is_some_and(|change| change.to.is_none()) {
        return Err(conflict(format!("the mirror {} is stopping: try again when it has stopped", mirror.name.name)));
    }
    Ok(())
}

/// Keeps a new mirror away from the slot of another, which it would advance, and drop at its removal.
fn check_slot_is_free(plan: &MirrorPlan, others: &[Mirror]) -> Result<(), DispatcherError> {
    let mut owner = plan.slot().strip_prefix(MIRROR_SLOT_PREFIX).filter(|owner| *owner != plan.name);
    for other in others {
        if other.plan()?.shares_slot_with(plan) {
            owner = Some(&other.name.name);
        }
    }

    match owner {
        Some(owner) => Err(conflict(format!(
            "the replication slot \"{}\" is that of the mirror {owner}: choose another slot, or omit the option",
            plan.slot()
        ))),
        None => Ok(()),
    }
}

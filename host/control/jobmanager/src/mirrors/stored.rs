//! A mirror as the leader stores it.

use millrace_job_core::declared::{DEFAULT_TIMEOUT_MS, Declaration, Version};
use millrace_rest_api::MirrorDefinition;
use millrace_types::BundleId;
use serde::{Deserialize, Serialize};

use super::plan::{MirrorPlan, Snapshots};
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;

/// A mirror's declaration, and the definition in it.
#[derive(Debug, Clone)]
pub struct Mirror {
    pub name: DeclaredName,
    pub declaration: Declaration,
    /// That of the current version. During a new mirror's first start, that of the version which is starting.
    pub definition: MirrorDefinition,
    /// Set if the declaration is that of a job of `millrace apply`.
    pub applied_as: Option<DeclaredName>,
    /// What a job has failed to begin, so that the next one has to.
    pub(super) owed: Snapshots,
}

/// The JSON in [`Version::definition`].
#[derive(Serialize, Deserialize)]
struct Stored {
    settings: MirrorDefinition,
    /// What the version's first job was asked to do. Once that has a checkpoint, its state remembers this.
    snapshots: Snapshots,
}

impl Mirror {
    /// Returns `None` if the declaration is empty.
    pub fn of(name: DeclaredName, declaration: Declaration) -> Result<Option<Self>, DispatcherError> {
        let current = declaration.current.as_ref().map(|run| &run.version);
        let starting = declaration.change.as_ref().and_then(|change| change.to.as_ref());
        let Some(json) = current.or(starting).and_then(|version| version.definition.as_ref()) else { return Ok(None) };

        let stored: Stored = serde_json::from_str(json).map_err(|error| {
            DispatcherError::Internal(format!("the definition of the mirror {} cannot be read: {error}", name.name))
        })?;

        let ended = declaration.current.as_ref().filter(|run| run.end.is_some());
        let has_no_checkpoint = ended.is_some_and(|run| run.saved_state() == run.from.as_ref());
        let owed = if has_no_checkpoint { stored.snapshots } else { Snapshots::default() };
        Ok(Some(Self { name, declaration, definition: stored.settings, applied_as: None, owed }))
    }

    pub(super) fn plan(&self) -> Result<MirrorPlan, DispatcherError> {
        MirrorPlan::new(&self.name.name, &self.definition, &Snapshots::default())
    }

    /// Returns whether it has a job that runs, or is about to.
    pub(super) fn is_active(&self) -> bool {
        self.declaration.running().is_some() || self.declaration.change.is_some()
    }

    /// Returns whether this mirror of `millrace apply` stands for its name, rather than another declaration. A mirror
    /// leaves one behind when it moves to a jobs file, or gets another name there.
    pub(super) fn supersedes(&self, other: Option<&Self>) -> Result<bool, DispatcherError> {
        let Some(other) = other else { return Ok(true) };
        let recency =
            |mirror: &Self| (mirror.is_active(), mirror.declaration.current.as_ref().and_then(|run| run.ended_at));
        let may_yield = other.applied_as.is_some() || other.plan()?.shares_slot_with(&self.plan()?);
        Ok(may_yield && recency(self) > recency(other))
    }

    pub(super) fn check_not_applied(&self) -> Result<(), DispatcherError> {
        let Some(job) = &self.applied_as else { return Ok(()) };
        Err(DispatcherError::Conflict(format!(
            "`millrace apply` manages the mirror {} as {job}: change or stop it through its jobs file. To copy a table \
             again, write the bundle with `millrace mirror create --bundle FILE --resync TABLE`",
            self.name.name
        )))
    }

    pub(super) fn generation(&self) -> u32 {
        self.declaration.current.as_ref().map_or(0, |run| run.version.generation)
    }
}

/// Returns a version of the first generation.
pub(super) fn version(
    bundle: BundleId,
    plan: &MirrorPlan,
    definition: &MirrorDefinition,
    snapshots: &Snapshots,
) -> Result<Version, DispatcherError> {
    Ok(Version {
        bundle,
        content: None,
        rebinds: false,
        args: Vec::new(),
        env: Default::default(),
        parallelism: None,
        options: plan.options.clone(),
        generation: 0,
        start_from: None,
        allow_non_restored_state: false,
        timeout_ms: DEFAULT_TIMEOUT_MS,
        definition: Some(encoded(definition, snapshots)?),
        deployed_at: None,
    })
}

/// This sink option takes tables away from another mirror, so it must not outlast the start that it was given for.
pub(super) const TAKE_OVER: &str = "take-over";

/// Returns the part of a definition that is stored.
pub(super) fn persistent(definition: &MirrorDefinition) -> MirrorDefinition {
    let mut stored = definition.clone();
    stored.sink.remove(TAKE_OVER);
    if stored.tables.is_empty() {
        stored.tables.push("*".to_owned());
    }
    stored
}

pub(super) fn encoded(definition: &MirrorDefinition, snapshots: &Snapshots) -> Result<String, DispatcherError> {
    let stored = Stored { settings: persistent(definition), snapshots: snapshots.clone() };
    serde_json::to_string(&stored).map_err(|error| DispatcherError::Internal(error.to_string()))
}

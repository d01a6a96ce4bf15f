//! Checks a change before it is accepted: that the new version can start, repeats no output, and has a way back.

use std::collections::BTreeMap;

use millrace_graph::JobGraph;
use millrace_job_core::declared::{Action, Declaration, End, Kind, Plan, Run, TIMEOUT_MS, Version};
use millrace_job_core::{CompletedCheckpoint, fit_graph};
use millrace_types::{BundleId, JobStatus, SnapshotKind, Warning};

use crate::checkpoints::checkpoint_folders;
use crate::dispatcher::jobs::RunRequest;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::job::dropped_inputs::dropped_inputs;
use crate::job::job_spec::repeats_output;
use crate::job::run_settings::{DECLARATION, RECOVERY_PATH, RunSettings};
use crate::named_jobs::left_behind::Successor;
use crate::named_jobs::service::TenantNamedJobs;

impl TenantNamedJobs {
    /// Returns what it takes to reach a version, and the warnings of its builder.
    pub(super) async fn checked_plan(
        &self,
        name: &DeclaredName,
        declaration: &Declaration,
        to: Option<&Version>,
    ) -> Result<(Plan, Vec<Warning>), DispatcherError> {
        let plan = declaration.plan(to).map_err(DispatcherError::Conflict)?;
        let Some(to) = to.filter(|_| plan.action != Action::Keep) else { return Ok((plan, Vec::new())) };
        if !TIMEOUT_MS.contains(&to.timeout_ms) {
            return Err(DispatcherError::Invalid("the timeout has to be between 1 s and 1 d".to_owned()));
        }

        let rules = name.rules();
        if rules.refuses_namesake {
            self.check_namesake(name, declaration)?;
        }
        let replaces = declaration.running().map(|run| run.job);
        let request = self.request_of(name, to, replaces)?;
        self.dispatcher().quotas().check_state_beside(plan.from.as_deref()).await?;
        if replaces.is_none() && rules.checks_job_quota_first {
            self.dispatcher().quotas().check_room_for_job()?;
        }
        self.check_savepoint_dir(&request.options).await?;
        let state = match (&plan.from, plan.action) {
            (Some(from), Action::Resume) if name.kind() == Kind::Mirror => {
                Some(self.service.mirrors.state(self, name, from).await?)
            }
            (Some(from), Action::Resume) => Some(self.state_to_resume(name, from, to.generation).await?),
            (Some(from), _) => Some(self.dispatcher().read_state(from).await?.1),
            (None, _) => None,
        };
        let mut warnings = Vec::new();
        if self.dispatcher().bundle(&to.bundle).is_ok() {
            let (graph, of_builder) = self.startable_graph(&to.bundle, &request).await?;
            warnings = of_builder;
            if let Some(run) = declaration.current.as_ref().filter(|_| plan.action == Action::Resume) {
                self.check_repeats_nothing(run, &graph)?;
            }
            let keeps_state = plan.action != Action::Reset && (replaces.is_some() || state.is_some());
            if let Some(run) = &declaration.current
                && keeps_state
                && rules.refuses_dropped_input
                && !to.allow_non_restored_state
            {
                Box::pin(self.check_keeps_inputs(name, run, &graph)).await?;
            }
            if let Some(state) = &state {
                fit_graph(&graph, state, to.allow_non_restored_state)?;
            }

            // Mirrors and tables remove their own slots.
            if let Some(run) = declaration.current.as_ref().filter(|_| rules.is_listed_as_deployment) {
                let successor = Successor { graph: &graph, keeps_state };
                warnings.extend(Box::pin(self.left_behind(name, run, Some(successor))).await);
            }
        }
        if !rules.needs_way_back {
            return Ok((plan, warnings));
        }

        // A missing bundle that both versions have is about to be uploaded again.
        if let Some(run) = declaration.running()
            && (!run.version.has_same_code(to) || self.dispatcher().bundle(&to.bundle).is_ok())
        {
            self.check_way_back(name, run).await?;
        }
        Ok((plan, warnings))
    }

    /// Plans a run, and checks its environment. Also returns the warnings of its builder.
    async fn startable_graph(
        &self,
        bundle: &BundleId,
        request: &RunRequest,
    ) -> Result<(JobGraph, Vec<Warning>), DispatcherError> {
        let plan = self.dispatcher().plan(bundle, request).await?;
        self.dispatcher().environment_of(&plan).await?;
        Ok((plan.job_graph, plan.warnings))
    }

    /// Refuses to drop a source's position in one of its inputs, which a misspelt name would do.
    async fn check_keeps_inputs(
        &self,
        name: &DeclaredName,
        run: &Run,
        graph: &JobGraph,
    ) -> Result<(), DispatcherError> {
        // There is no rollback to a version that cannot be planned.
        let Some(old) = self.graph_of(name, run).await? else { return Ok(()) };

        let dropped = dropped_inputs(&old, graph);
        let Some(why) = dropped.first() else { return Ok(()) };
        Err(DispatcherError::Conflict(format!(
            "{why}: check the name. To drop the position in that input, set allow-non-restored-state"
        )))
    }

    /// Refuses to resume a job that has failed after it wrote output which no checkpoint covers.
    fn check_repeats_nothing(&self, run: &Run, graph: &JobGraph) -> Result<(), DispatcherError> {
        if matches!(run.end, Some(End::Interrupted { status: JobStatus::Failed, .. }))
            && self.dispatcher().job(run.job).ok().is_none_or(|job| job.record.has_progressed)
            && repeats_output(&self.service.options, &RunSettings::parse(&run.version.options)?, graph)?
        {
            return Err(DispatcherError::Conflict(format!(
                "job {} has failed without periodic checkpoints, so a new job would repeat its output: set generation \
                 = {} to accept duplicates, and set start-from if `millrace savepoints list` shows a savepoint to \
                 resume from",
                run.job,
                run.version.generation.saturating_add(1)
            )));
        }
        Ok(())
    }

    /// Every later change of the job needs a savepoint.
    async fn check_savepoint_dir(&self, options: &BTreeMap<String, String>) -> Result<(), DispatcherError> {
        match RunSettings::parse(options)?.savepoint_dir() {
            Some(stated) => {
                checkpoint_folders::within_roots(&self.service.options, &self.tenant, stated).await.map(drop)
            }
            None => Ok(()),
        }
    }

    /// Reads the state with which a declared job has ended, and checks that the job can go on from it.
    async fn state_to_resume(
        &self,
        name: &DeclaredName,
        from: &str,
        generation: u32,
    ) -> Result<CompletedCheckpoint, DispatcherError> {
        let refused = |why: String, state: &str| {
            DispatcherError::Conflict(format!(
                "{why}: set generation = {}, and start-from to {state}",
                generation.saturating_add(1)
            ))
        };
        let (folder, state) = self.dispatcher().read_state(from).await.map_err(|error| match error {
            DispatcherError::Invalid(why) => {
                // A new generation discards the state, so the harmless remedies come first.
                let why = format!(
                    "{why}. If the state's directory is not mounted, mount it. If the cluster's options no longer name it, \
                     add it to file.roots. Only if the state is lost"
                );
                refused(why, "another savepoint if there is one")
            }
            other => other,
        })?;
        let mut sources = state.operators.values().filter(|operator| operator.source.is_some());
        if state.kind == (SnapshotKind::Savepoint { stop: true }) && sources.all(|source| source.is_finished()) {
            let why = "the job was stopped with --drain or at the end of its input, so its results are final";
            return Err(refused(why.to_owned(), "an earlier savepoint if there is one"));
        }
        for other in self.dispatcher().job_records() {
            let settings = &other.submission.settings;
            if let Some(path) =
                settings.get(RECOVERY_PATH).filter(|_| settings.get(DECLARATION) != Some(&name.to_string()))
                && let Ok(began) = checkpoint_folders::restore_folder(&self.service.options, &self.tenant, path).await
                && began.location == folder
            {
                let why = format!(
                    "job {} has already resumed from {folder}, and this job could repeat its output",
                    other.submission.id
                );
                return Err(refused(
                    why,
                    "the savepoint that you get by stopping that job, or to this savepoint if that job has committed \
                     nothing",
                ));
            }
        }
        Ok(state)
    }

    /// Checks that the version of a running job could be started again.
    async fn check_way_back(&self, name: &DeclaredName, run: &Run) -> Result<(), DispatcherError> {
        match self.startable_graph(&run.version.bundle, &self.request_of(name, &run.version, Some(run.job))?).await {
            Ok(_) => Ok(()),
            Err(error @ (DispatcherError::Unavailable(_) | DispatcherError::NotLeading(_))) => Err(error),
            Err(error) => Err(DispatcherError::Conflict(format!(
                "a rollback to the running version would fail: {error}\nFix that error. To change the job without the \
                 option of a rollback, first pause it, or apply it with stopped = true"
            ))),
        }
    }

    /// Refuses to start a job beside another of its name, which probably is the same job, started by hand.
    fn check_namesake(&self, name: &DeclaredName, declaration: &Declaration) -> Result<(), DispatcherError> {
        if declaration.running().is_some() || declaration.change.is_some() {
            return Ok(());
        }
        let records = self.dispatcher().job_records();
        let Some(other) = records.iter().find(|job| !job.status.is_terminal() && job.submission.name == name.name)
        else {
            return Ok(());
        };
        let job = other.submission.id;
        if other.submission.settings.get(DECLARATION) == Some(&name.to_string()) {
            // Another request may have started it since the declaration was read.
            return Err(DispatcherError::Unavailable(format!(
                "job {job} is running as {name}, but is not recorded in that declaration: try again, or stop the job"
            )));
        }
        Err(DispatcherError::Conflict(format!(
            "job {job} is also called {}, but does not belong to this declaration: choose another name, or take over \
             its state with `millrace stop {job}` and start-from",
            name.name
        )))
    }
}

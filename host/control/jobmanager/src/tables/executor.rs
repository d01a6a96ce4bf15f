//! Executes the commands of the table lifecycle. It makes no decisions of its own.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_graph::StreamGraph;
use millrace_job_core::declared::{End, Stage, Version};
use millrace_metadata_core::JobRecord;
use millrace_table_core::{
    Command, DeclarationStatus, Discarded, Input, Listing, Obstacle, TableCheckpoint, TableVersion, Target,
};
use millrace_types::JobId;

use super::service::TenantTables;
use super::sources::{needs_consent, unbounded_sources};
use crate::dispatcher::TenantDispatcher;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;

/// Executes the commands of one pass.
pub(super) struct Executor<'a> {
    tables: &'a TenantTables,
    dispatcher: TenantDispatcher,
    listing: &'a Listing,
    /// The graphs of versions, by table. Several commands need them, and planning one is expensive.
    graphs: BTreeMap<String, Arc<StreamGraph>>,
}

impl TenantTables {
    /// Returns whether a version has read all its bounded input. Its text and options then no longer matter.
    pub(super) async fn is_complete(&self, version: &TableVersion) -> Result<bool, DispatcherError> {
        let (_, declaration) = self.named_jobs().read_declaration(&DeclaredName::of_table(&version.table)).await?;
        Ok(declaration.current.is_some_and(|run| run.end == Some(End::Completed)))
    }
}

impl<'a> Executor<'a> {
    pub(super) fn new(tables: &'a TenantTables, listing: &'a Listing) -> Self {
        Self { tables, dispatcher: tables.dispatcher(), listing, graphs: BTreeMap::new() }
    }

    pub(super) async fn execute(&mut self, command: Command<'_>) -> Result<Input, DispatcherError> {
        let tables = self.tables;
        match command {
            Command::StoreCatalog(catalog) => tables.catalog().store(self.listing, &catalog).await?,
            Command::AwaitWrites => {
                tables.service.records.barrier().await?;
                return Ok(Input::WritesSettled);
            }

            Command::ReadDeclaration(table) => return self.read_declaration(table).await,
            Command::Run(version) => {
                if tables.is_complete(version).await? {
                    return Ok(Input::Accepted { is_changing: false });
                }
                if tables.waits_for_quota(&tables.catalog().listing()?, version).is_some() {
                    return Ok(Input::RetryLater);
                }
                return Ok(match tables.job_version(version).await {
                    Ok(job) => self.declare(version, Some(job)).await,
                    Err(error) => not_accepted(&error),
                });
            }
            Command::Stop(version) => return Ok(self.declare(version, None).await),
            Command::Abandon(job) => {
                self.dispatcher.ask_to_abandon(job, "its table was changed while it waited for slots").await;
            }
            Command::Cancel(job) => self.dispatcher.cancel(job).await?,
            Command::RemoveDeclaration(table) => {
                let name = DeclaredName::of_table(table);
                let (revision, declaration) = tables.named_jobs().read_declaration(&name).await?;
                if !declaration.is_empty() {
                    tables.named_jobs().remove_declaration(&name, revision).await?;
                }
            }

            Command::CheckReplay { next, current } => return self.check_replay(next, current).await,
            Command::FindMissingInput(version) => {
                let graph = self.graph(version).await?;
                return Ok(tables.survey(&graph).await?.truncation().map_or(Input::Replayable, Input::Refused));
            }
            Command::CheckFiles(version) => {
                let graph = self.graph(version).await?;
                let inputs = tables.survey(&graph).await?;
                if inputs.has_files()? {
                    return Ok(Input::Marks(inputs.marks()));
                }
            }
            Command::DescribeSources(version) => return self.describe_sources(version).await,
            Command::ReadTarget { next, watermark_of } => return self.read_target(next, watermark_of).await,
            Command::CheckProgress { next, checkpoint, target } => {
                return self.check_progress(next, checkpoint, &target).await;
            }
            Command::RequestCheckpoint(job) => self.request_checkpoint(job).await,
            Command::Freeze(table) => return self.freeze(table),
            Command::Thaw(table) => tables.service.readers.lock().thaw(&tables.tenant, &table),

            Command::DeleteCheckpoint { checkpoint, spare_readers } => {
                return Ok(self.delete(checkpoint, spare_readers).await);
            }
            Command::ReportUndeleted { folder, why } => {
                tracing::info!(tenant = %tables.tenant, folder, error = %why, "a table's checkpoint was not deleted");
            }

            Command::RemoveObject(object) => return Ok(tables.remove_object(object).await),
            Command::ReportUnremoved(object) => {
                let object = &object.description;
                tracing::error!(tenant = %tables.tenant, object, "giving up on a table's object: remove it by hand");
            }
        }
        Ok(Input::Done)
    }

    async fn read_declaration(&self, table: &str) -> Result<Input, DispatcherError> {
        let (_, declaration) = self.tables.named_jobs().read_declaration(&DeclaredName::of_table(table)).await?;
        let status = match declaration.change.map(|change| change.stage) {
            None => DeclarationStatus::Concluded { error: declaration.concluded.and_then(|(_, error)| error) },
            Some(Stage::Trying(trial)) if self.lacks_slots(trial.job) => DeclarationStatus::WaitingForSlots(trial.job),
            Some(_) => DeclarationStatus::Changing,
        };

        let table = self.tables.catalog().listing()?.tables.remove(table).map(Box::new);
        Ok(Input::Declaration { status, table })
    }

    fn lacks_slots(&self, job: JobId) -> bool {
        let waiting = self.dispatcher.job(job).ok().and_then(|job| job.view.waiting);
        waiting.is_some_and(|waiting| waiting.slots_have < waiting.slots_needed)
    }

    async fn declare(&self, version: &TableVersion, job: Option<Version>) -> Input {
        match Box::pin(self.tables.named_jobs().declare_as(DeclaredName::of_table(&version.table), job)).await {
            Ok(change) => Input::Accepted { is_changing: change.is_some() },
            Err(error) => not_accepted(&error),
        }
    }

    fn job_of(&self, version: &TableVersion) -> Option<&'a JobRecord> {
        self.listing.tables.get(&version.table)?.job.as_deref()
    }

    async fn graph(&mut self, version: &TableVersion) -> Result<Arc<StreamGraph>, DispatcherError> {
        if let Some(graph) = self.graphs.get(&version.table) {
            return Ok(Arc::clone(graph));
        }

        let graph = Arc::new(match self.job_of(version) {
            Some(job) => graph_of(job)?,
            None => self.tables.plan_version(version).await?.stream_graph,
        });
        self.graphs.insert(version.table.clone(), Arc::clone(&graph));
        Ok(graph)
    }

    async fn check_replay(&mut self, next: &TableVersion, current: &TableVersion) -> Result<Input, DispatcherError> {
        let graph = self.graph(next).await?;
        let inputs = self.tables.survey(&graph).await?;
        Ok(match inputs.losses_since(current)?.first() {
            Some(loss) => Input::Refused(needs_consent(loss)),
            None => Input::Replayable,
        })
    }

    async fn describe_sources(&mut self, version: &TableVersion) -> Result<Input, DispatcherError> {
        let graph = self.graph(version).await?;
        let is_unbounded = !unbounded_sources(&graph).is_empty();
        let can_be_idle = graph.nodes.iter().any(|node| node.idle_timeout_ms.is_some());
        Ok(Input::Sources { is_unbounded, can_be_idle })
    }

    async fn read_target(
        &mut self,
        next: &TableVersion,
        watermark_of: Option<JobId>,
    ) -> Result<Input, DispatcherError> {
        let graph = self.graph(next).await?;
        let watermark = self.watermark(watermark_of).await;
        let ends = self.tables.current_ends(&graph).await?;
        Ok(Input::Target(Target { ends, watermark }))
    }

    async fn check_progress(
        &mut self,
        next: &TableVersion,
        checkpoint: &TableCheckpoint,
        target: &Target,
    ) -> Result<Input, DispatcherError> {
        let graph = self.graph(next).await?;
        if !self.tables.has_caught_up(&graph, checkpoint, &target.ends).await? {
            return Ok(Input::Behind);
        }

        let job = self.job_of(next).map(|job| job.submission.id);
        if target.watermark.is_some() && self.watermark(job).await < target.watermark {
            return Ok(Input::Behind);
        }
        Ok(Input::Reached)
    }

    /// Returns the watermark that has reached a job's table.
    async fn watermark(&self, job: Option<JobId>) -> Option<i64> {
        let job = job?;
        let graph = self.dispatcher.job(job).ok()?.view.graph;
        let vertex = graph.vertices.iter().find(|vertex| vertex.keeps_table())?.id;
        self.dispatcher.job_flow(job).await.ok()?.vertices.get(&vertex)?.watermark
    }

    async fn request_checkpoint(&self, job: JobId) {
        if self.dispatcher.job(job).is_ok_and(|job| job.view.checkpoints.counts.in_progress == 0) {
            // A job that does not run now takes its checkpoints when it does.
            let _ = self.dispatcher.checkpoint(job, None).await;
        }
    }

    fn freeze(&self, table: &str) -> Result<Input, DispatcherError> {
        // Listing under this lock ensures that no reader has seen a newer checkpoint.
        let mut pins = self.tables.service.readers.lock();
        let listing = self.tables.catalog().listing()?;
        pins.freeze(&self.tables.tenant, table, listing.checkpoint(table));
        Ok(Input::Frozen)
    }

    async fn delete(&self, checkpoint: &Discarded, spare_readers: bool) -> Input {
        if spare_readers && self.tables.service.readers.lock().has_readers(checkpoint.job) {
            return Input::RetryLater;
        }

        let Err(error) = self.dispatcher.delete_savepoint(&checkpoint.folder).await else { return Input::Deleted };
        let obstacle = match &error {
            error if error.is_retryable() => Obstacle::Temporary,
            DispatcherError::Conflict(_) => Obstacle::InUse,
            _ => Obstacle::Permanent,
        };
        Input::NotDeleted { obstacle, why: error.to_string() }
    }
}

fn not_accepted(error: &DispatcherError) -> Input {
    if error.is_retryable() { Input::RetryLater } else { Input::Refused(error.to_string()) }
}

fn graph_of(job: &JobRecord) -> Result<StreamGraph, DispatcherError> {
    postcard::from_bytes(&job.submission.stream_graph)
        .map_err(|error| DispatcherError::Internal(format!("the stored graph cannot be read: {error}")))
}

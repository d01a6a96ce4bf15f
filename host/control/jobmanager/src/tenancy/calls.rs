//! Answers the calls of connectors.
//!
//! Invariant: a secret leaves this process only for a vertex of an unfinished job whose connectors or environment
//! name it.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{AccessPolicy, Leader, SecretName};
use millrace_graph::{JobGraph, NodeKind};
use millrace_protocol::{CallError, LeaderAnswer, LeaderCall, LeaderRequest};
use millrace_streams::Stream;
use millrace_types::{Failure, FailureKind, JobId, StreamName, TenantId, VertexId};
use tokio::runtime::Handle;

use super::file_meter::FileMeter;
use super::folders;
use crate::error::DispatcherError;
use crate::job::failed_record_store::FailedRecordStore;
use crate::job::registry::JobRegistry;
use crate::job::stream_names::stream_of;
use crate::mandates::Mandate;
use crate::options::JobManagerOptions;
use crate::records::Records;
use crate::streams::Streams;

/// Serves connectors for one tenure; cheap to clone.
#[derive(Clone)]
pub(crate) struct Calls {
    pub(crate) options: Arc<JobManagerOptions>,
    pub(crate) records: Records,
    registry: JobRegistry,
    pub(crate) streams: Streams,
    files: FileMeter,
    pub(crate) failed_records: FailedRecordStore,
    runtime: Handle,
}

fn bounds(stream: &Stream) -> Result<LeaderAnswer, DispatcherError> {
    let (first, next) = (stream.record()?.start.record, stream.end().record);
    Ok(LeaderAnswer::Stream { stream: stream.id.clone(), first, next })
}

fn writes_to(graph: &JobGraph, stream: &StreamName) -> bool {
    graph.vertices.iter().flat_map(|vertex| &vertex.nodes).any(|(_, node)| match &node.kind {
        NodeKind::NativeSink(sink) => stream_of(sink).as_ref() == Some(stream),
        _ => false,
    })
}

impl Calls {
    pub(crate) fn new(
        options: Arc<JobManagerOptions>,
        records: Records,
        registry: JobRegistry,
        streams: Streams,
        files: FileMeter,
        runtime: Handle,
    ) -> Self {
        let failed_records = FailedRecordStore::new(options.clone(), records.clone(), registry.clone(), files.clone());
        Self { options, records, registry, streams, files, failed_records, runtime }
    }

    /// Returns what a tenant's connectors may access now, when this process runs them.
    pub(crate) fn policy_of(&self, tenant: &TenantId) -> AccessPolicy {
        self.policy().of_tenant(tenant, &self.settings_of(tenant, None), None)
    }

    /// Returns a tenant's grants, and the quotas of one of its jobs or else of a new one.
    pub(crate) fn settings_of(&self, tenant: &TenantId, job: Option<JobId>) -> millrace_protocol::TenantSettings {
        folders::settings(&self.options, &self.records.state(), tenant, job)
    }

    pub(crate) fn policy(&self) -> AccessPolicy {
        self.options.policy.clone().with_leader(Arc::new(self.clone()))
    }

    async fn answer(self, request: LeaderRequest) -> Result<LeaderAnswer, DispatcherError> {
        let LeaderRequest { tenant, task, call } = request;
        let open = async |stream| self.streams.open(&tenant, &stream).await;
        match call {
            LeaderCall::Secret { name } => {
                task.map_or(Ok(()), |task| self.check_named(&tenant, task, &name))?;
                return self.secret(&tenant, &name).map(LeaderAnswer::Secret);
            }
            LeaderCall::OpenStream { name } => {
                return bounds(&*self.streams.open_or_create(&Mandate::CLUSTER, &tenant, &name).await?);
            }
            LeaderCall::Bounds { stream } => return bounds(&*open(stream).await?),
            LeaderCall::Read { stream, from } => {
                return Ok(LeaderAnswer::Records(open(stream).await?.wait_and_read(from).await?));
            }
            LeaderCall::Stage { stream, writer, number, lines } => {
                return Ok(LeaderAnswer::Staged(open(stream).await?.stage(writer, number, lines).await?));
            }
            LeaderCall::AddFailedRecord(report) => self.failed_records.add(&tenant, *report).await?,
            LeaderCall::RewindFailedRecords { attempt, restored } => {
                self.failed_records.rewind(&tenant, attempt, restored).await?
            }
            LeaderCall::ReserveFileBytes { bytes } => {
                self.files.reserve_for(&tenant, task.map(|(job, _)| job), bytes, bytes).await?
            }
            LeaderCall::Append { stream, key, lines } => drop(open(stream).await?.append(Some(key), lines).await?),
            LeaderCall::Commit { stream, parts } => {
                let stream = open(stream).await?;
                if let Some((job, _)) = task
                    && parts.iter().any(|part| stream.is_superseded(part))
                    && !writes_to(&*self.graph_of(&tenant, job)?, &stream.id.name)
                {
                    let reason = "the original job has restarted and written these records again";
                    return Err(DispatcherError::Conflict(reason.to_owned()));
                }
                stream.commit(parts).await?;
            }
            LeaderCall::Keep { stream, upto } => open(stream).await?.keep(upto).await?,
            LeaderCall::Discard { stream, parts } => open(stream).await?.delete_staged(&parts).await?,
            LeaderCall::DropEarlier { stream, writer, parallelism } => {
                open(stream).await?.drop_earlier(writer, parallelism).await?;
            }
        }
        Ok(LeaderAnswer::Done)
    }

    fn graph_of(&self, tenant: &TenantId, job: JobId) -> Result<Arc<JobGraph>, DispatcherError> {
        let entry = self.registry.of_tenant(tenant, job).filter(|entry| !entry.view.borrow().status.is_terminal());
        let entry = entry.ok_or_else(|| DispatcherError::Unavailable(format!("job {job} does not run here")))?;
        Ok(Arc::clone(&entry.view.borrow().graph))
    }

    fn check_named(
        &self,
        tenant: &TenantId,
        (job, vertex): (JobId, VertexId),
        name: &str,
    ) -> Result<(), DispatcherError> {
        let graph = self.graph_of(tenant, job)?;
        let secret = SecretName::new(name).map_err(DispatcherError::Invalid)?;
        if self.registry.get(job).is_some_and(|entry| entry.environment_secrets.borrow().contains(&secret)) {
            return Ok(());
        }

        let mut nodes = graph.vertices.iter().filter(|known| known.id == vertex).flat_map(|vertex| &vertex.nodes);
        let is_named = nodes.any(|(_, node)| match &node.kind {
            NodeKind::NativeSource(connector)
            | NodeKind::NativeSink(connector)
            | NodeKind::NativeOperator(connector) => secret.is_named_in(&connector.options),
            NodeKind::Source(_) | NodeKind::Operator(_) => false,
        });
        let refusal = || DispatcherError::Forbidden(format!("no connector of the task names the secret \"{name}\""));
        is_named.then_some(()).ok_or_else(refusal)
    }

    fn secret(&self, tenant: &TenantId, name: &str) -> Result<Option<Bytes>, DispatcherError> {
        let state = self.records.state();
        let Some(stored) = state.tenant(tenant).and_then(|record| record.secrets.get(name)) else { return Ok(None) };
        let unsealed = self.options.secret_keys.unseal(tenant, name, &stored.sealed).ok_or_else(|| {
            DispatcherError::Conflict(format!(
                "the secret \"{name}\" was encrypted with a key that the leader does not have: set it again, or ask an \
                 admin to add that key to security.secrets.key"
            ))
        })?;
        Ok(Some(unsealed.value))
    }
}

#[async_trait]
impl Leader for Calls {
    async fn call(&self, request: LeaderRequest) -> Result<LeaderAnswer, CallError> {
        let counter = self.records.writes.of(&request.tenant, request.task.map(|(job, _)| job));
        // Like all work of a leader, the call ends with the tenure.
        let answer = self.runtime.spawn(counter.count(self.clone().answer(request))).await;
        let refused = |kind, text: String| CallError::Refused(Box::new(Failure::new(kind, text)));
        answer.map_err(|_| CallError::Unavailable("it is no longer the leader".to_owned()))?.map_err(
            |error| match error {
                DispatcherError::Unavailable(reason) | DispatcherError::NotLeading(reason) => {
                    CallError::Unavailable(reason)
                }
                DispatcherError::OverQuota(text) => refused(FailureKind::Quota, text),
                DispatcherError::Application(limit) if limit.kind == FailureKind::FailedRecords => {
                    CallError::Refused(limit)
                }
                other => refused(FailureKind::Connector, other.to_string()),
            },
        )
    }
}

//! What a tenant's clients can do with its streams.

use std::sync::Arc;

use millrace_metadata_core::{AppendRules, Rejection, StreamRecord, TenantChange};
use millrace_streams::Stream;
use millrace_types::{StreamId, StreamName};

use super::Streams;
use crate::error::DispatcherError;
use crate::scoped::Scoped;
use crate::waiting_callers::WaitingCaller;

/// One tenant's streams.
pub type TenantStreams = Scoped<Streams>;

impl TenantStreams {
    fn stream_id(&self, name: &StreamName) -> Result<StreamId, DispatcherError> {
        let found = self.service.find(&self.tenant, name);
        found.ok_or_else(|| DispatcherError::NotFound(Rejection::NoSuchStream(name.clone()).to_string()))
    }

    /// Returns the streams, sorted by name. One that cannot be opened has its error.
    pub async fn streams(&self) -> Vec<(StreamName, StreamRecord, Result<Arc<Stream>, DispatcherError>)> {
        let streams = &self.service;
        // This opens them side by side.
        streams.open_all(&self.tenant).await;
        let tenant = self.service.records.state().tenant(&self.tenant).cloned().unwrap_or_default();
        let mut listed = Vec::new();
        for (name, record) in &tenant.streams {
            let opened = streams.open(&self.tenant, &StreamId { name: name.clone(), id: record.id }).await;
            listed.push((name.clone(), record.clone(), opened));
        }
        listed
    }

    pub async fn stream(&self, name: &StreamName) -> Result<Arc<Stream>, DispatcherError> {
        self.service.open(&self.tenant, &self.stream_id(name)?).await
    }

    /// Returns a stream, which is created if there is none.
    pub async fn stream_to_write(&self, name: &StreamName) -> Result<Arc<Stream>, DispatcherError> {
        self.service.open_or_create(&self.mandate, &self.tenant, name).await
    }

    /// Waits until a stream exists.
    pub async fn wait_for_stream(&self, name: &StreamName) {
        let mut states = self.service.records.watch();
        while self.stream_id(name).is_err() && states.changed().await.is_some() {}
    }

    pub async fn set_retention(&self, name: &StreamName, retention_ms: u64) -> Result<(), DispatcherError> {
        let stream = self.stream_to_write(name).await?.id.clone();
        self.service
            .records
            .change_tenant(&self.mandate, &self.tenant, TenantChange::SetRetention { stream, retention_ms })
            .await
    }

    /// Returns a stream's rules. One that does not exist yet has the default ones.
    pub fn append_rules(&self, name: &StreamName) -> AppendRules {
        let state = self.service.records.state();
        let record = state.tenant(&self.tenant).and_then(|tenant| tenant.streams.get(name));
        record.and_then(|record| record.append_rules.as_deref()).cloned().unwrap_or_default()
    }

    pub async fn set_append_rules(&self, name: &StreamName, rules: AppendRules) -> Result<(), DispatcherError> {
        let stream = self.stream_to_write(name).await?.id.clone();
        self.service
            .records
            .change_tenant(&self.mandate, &self.tenant, TenantChange::SetAppendRules { stream, rules })
            .await
    }

    /// Lets the jobs that read `events` or write `answers` commit their output early, until the result is dropped.
    pub fn add_waiting_caller(&self, events: &StreamName, answers: &StreamName) -> WaitingCaller {
        self.service.callers.add(&self.tenant, events.clone(), answers.clone())
    }

    pub async fn delete_stream(&self, name: &StreamName) -> Result<(), DispatcherError> {
        self.service.delete(&self.mandate, &self.tenant, self.stream_id(name)?).await
    }
}

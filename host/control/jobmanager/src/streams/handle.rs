//! What a tenant's clients can do with its streams.

use std::sync::Arc;

use millrace_metadata_core::{Rejection, StreamRecord, TenantChange};
use millrace_streams::Stream;
use millrace_types::{StreamId, StreamName};

use super::Streams;
use crate::error::DispatcherError;
use crate::scoped::Scoped;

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
        self.service.open_or_create(&self.tenant, name).await
    }

    /// Waits until a stream exists.
    pub async fn wait_for_stream(&self, name: &StreamName) {
        let mut states = self.service.records.watch();
        while self.stream_id(name).is_err() && states.changed().await.is_some() {}
    }

    pub async fn set_retention(&self, name: &StreamName, retention_ms: u64) -> Result<Arc<Stream>, DispatcherError> {
        let stream = self.stream_to_write(name).await?;
        let change = TenantChange::SetRetention { stream: stream.id.clone(), retention_ms };
        self.service.records.change_tenant(&self.tenant, change).await?;
        Ok(stream)
    }

    pub async fn delete_stream(&self, name: &StreamName) -> Result<(), DispatcherError> {
        self.service.delete(&self.tenant, self.stream_id(name)?).await
    }
}

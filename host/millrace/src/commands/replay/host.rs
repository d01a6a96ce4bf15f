//! Lets a sandbox use the host with which the SDK's test tool replays a call.

use std::sync::Arc;

use anyhow::{Result, anyhow};
use async_trait::async_trait;
use bytes::Bytes;
use millrace_graph::{Format, StreamGraph};
use millrace_sandbox::{
    GuestEnvironment, GuestError, GuestErrorKind, HostError, LogLevel, LogSource, OperatorHost, REJECTED_PORT,
    StateDescriptor,
};
use millrace_sdk::batch::BatchReader;
use millrace_sdk::host::{Clock, Host};
use millrace_sdk::testing::{ReplayHost, Replayed};
use millrace_sdk::{graph, runtime};
use millrace_types::{Failure, NodeId, StateKind, TimerClock};

use crate::text;

pub(super) struct Adapter {
    pub host: ReplayHost,
    pub environment: Arc<GuestEnvironment>,
    /// Why the guest cannot decode the record.
    pub rejection: Option<String>,
}

impl Adapter {
    pub fn restore(&self, states: Vec<StateDescriptor>) -> Result<()> {
        let states = states.into_iter().map(|StateDescriptor { node, name, fingerprint, kind, expires }| {
            let kind = match kind {
                StateKind::Keyed => runtime::StateKind::Keyed,
                StateKind::List => runtime::StateKind::List,
                StateKind::Union => runtime::StateKind::Union,
                StateKind::Broadcast => runtime::StateKind::Broadcast,
            };
            runtime::StateDescriptor { node: node.0, name, fingerprint, kind, expires }
        });
        self.host.restore(&states.collect::<Vec<_>>()).map_err(|error| anyhow!("{error}"))
    }

    pub fn explain(&mut self, mut error: GuestError) -> Failure {
        if let Some(reason) = self.rejection.take() {
            error.kind = GuestErrorKind::Returned;
            error.message = format!("the record cannot be decoded: {reason}");
        }
        error.into()
    }

    pub fn outcome(&self, of: &StreamGraph) -> Result<Replayed> {
        let outcome = self.host.outcome(|node, port| {
            Some(match of.edges.iter().find(|edge| edge.source.0 == node && edge.source_port == port)?.format {
                Format::Internal => graph::Format::Internal,
                Format::Fields => graph::Format::Fields,
                Format::Msgpack => graph::Format::Msgpack,
                Format::Raw | Format::Json => graph::Format::Raw,
            })
        });
        outcome.map_err(|error| anyhow!("{error}"))
    }
}

#[async_trait]
impl OperatorHost for Adapter {
    fn environment(&self) -> Arc<GuestEnvironment> {
        Arc::clone(&self.environment)
    }

    async fn emit(&mut self, node: NodeId, port: u32, batch: Bytes) -> Result<(), HostError> {
        if port == REJECTED_PORT {
            let reason =
                BatchReader::new(&batch).ok().and_then(|rows| rows.rows().next()?.payload.get(size_of::<u32>()..));
            self.rejection = reason.map(|reason| String::from_utf8_lossy(reason).into_owned());
            return Err(HostError::Contract("a report of a rejected row is malformed".to_owned()));
        }
        self.host.emit(node.0, port, &batch);
        Ok(())
    }

    fn emit_watermark(&mut self, _: NodeId, _: i64) -> Result<(), HostError> {
        Ok(())
    }

    async fn get(&mut self, state: u32, keys: Bytes) -> Result<Vec<u8>, HostError> {
        Ok(self.host.get(state, &keys))
    }

    async fn scan(
        &mut self,
        state: u32,
        prefix: &[u8],
        after: Option<&[u8]>,
        max_bytes: u32,
    ) -> Result<Vec<u8>, HostError> {
        Ok(self.host.scan(state, prefix, after, max_bytes))
    }

    async fn put(&mut self, state: u32, changes: Bytes) -> Result<(), HostError> {
        self.host.put(state, &changes);
        Ok(())
    }

    async fn set_timers(&mut self, node: NodeId, clock: TimerClock, changes: Bytes) -> Result<(), HostError> {
        let clock = if clock == TimerClock::EventTime { Clock::EventTime } else { Clock::ProcessingTime };
        self.host.set_timers(node.0, clock, &changes);
        Ok(())
    }

    fn now_ms(&mut self) -> i64 {
        self.host.now_ms()
    }

    fn log(&mut self, _: LogLevel, line: &str, _: LogSource) {
        eprintln!("{}", text::lines(line));
    }
}

//! The host of instances that may use neither state nor timers: connectors, and the operators that preview a split.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::SystemTime;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_types::{EventTime, NodeId, TimerClock};

use crate::connector_host::ConnectorHost;
use crate::environment::GuestEnvironment;
use crate::host::{HostError, LogLevel, LogSource, OperatorHost};

/// Keeps what an instance emits during a call. The sandbox limits the size of that output.
#[derive(Default)]
pub struct StatelessHost {
    /// Unchecked batches, each with its node and port.
    pub output: Vec<(NodeId, u32, Bytes)>,
    /// The latest watermark of each node.
    pub watermarks: BTreeMap<NodeId, EventTime>,
    /// The nodes that may emit.
    nodes: BTreeSet<NodeId>,
    environment: Arc<GuestEnvironment>,
    /// Receives the log of a connector.
    connector: Option<Arc<dyn ConnectorHost>>,
}

impl StatelessHost {
    /// Creates a host for operators. It drops their log.
    pub fn new(nodes: BTreeSet<NodeId>, environment: Arc<GuestEnvironment>) -> Self {
        Self { nodes, environment, ..Self::default() }
    }

    pub(crate) fn of_connector(connector: Arc<dyn ConnectorHost>) -> Self {
        Self { connector: Some(connector), ..Self::default() }
    }

    fn check(&self, node: NodeId) -> Result<(), HostError> {
        if self.nodes.contains(&node) {
            return Ok(());
        }
        Err(HostError::Contract(format!("emitted for node {node}, which does not run in this instance")))
    }
}

fn no_state() -> HostError {
    HostError::Contract("a connector or a preview of a split cannot use state or timers".to_owned())
}

#[async_trait]
impl OperatorHost for StatelessHost {
    fn environment(&self) -> Arc<GuestEnvironment> {
        Arc::clone(&self.environment)
    }

    async fn emit(&mut self, node: NodeId, port: u32, batch: Bytes) -> Result<(), HostError> {
        self.check(node)?;
        self.output.push((node, port, batch));
        Ok(())
    }

    fn emit_watermark(&mut self, node: NodeId, timestamp: i64) -> Result<(), HostError> {
        self.check(node)?;
        self.watermarks.insert(node, timestamp);
        Ok(())
    }

    async fn get(&mut self, _: u32, _: Bytes) -> Result<Vec<u8>, HostError> {
        Err(no_state())
    }

    async fn scan(&mut self, _: u32, _: &[u8], _: Option<&[u8]>, _: u32) -> Result<Vec<u8>, HostError> {
        Err(no_state())
    }

    async fn put(&mut self, _: u32, _: Bytes) -> Result<(), HostError> {
        Err(no_state())
    }

    async fn set_timers(&mut self, _: NodeId, _: TimerClock, _: Bytes) -> Result<(), HostError> {
        Err(no_state())
    }

    fn now_ms(&mut self) -> i64 {
        SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| i64::try_from(time.as_millis()).unwrap_or(i64::MAX))
    }

    fn log(&mut self, level: LogLevel, line: &str, _: LogSource) {
        if let Some(connector) = &self.connector {
            connector.log(level, line);
        }
    }
}

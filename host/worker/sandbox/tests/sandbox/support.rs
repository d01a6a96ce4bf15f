//! A sandbox whose compile child is this program, and a host that records calls.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_graph::GuestCode;
use millrace_sandbox::{
    CompiledComponent, CompilerCommand, ComponentError, GuestError, HostError, LogLevel, LogSource, OpenSpec,
    OperatorHost, OperatorInstance, OperatorSpec, Sandbox, SandboxOptions,
};
use millrace_types::{Accumulated, Digest, NodeId, SandboxLimits, TenantId, TimerClock};
use sha2::Digest as _;
use tempfile::TempDir;

use crate::wat::Guest;

pub const NODE: NodeId = NodeId(0);

/// A sandbox and the directory of its cache.
pub struct Fixture {
    pub sandbox: Sandbox,
    pub directory: TempDir,
}

pub fn compiler() -> CompilerCommand {
    let args = ["compile_child", "--exact", "--nocapture", "--test-threads=1"];
    CompilerCommand { program: std::env::current_exe().unwrap(), args: args.map(str::to_owned).to_vec() }
}

pub fn fixture(change: impl FnOnce(&mut SandboxOptions)) -> Fixture {
    let directory = tempfile::tempdir().unwrap();
    let mut options = SandboxOptions::new(directory.path(), compiler());
    options.instances_max = Some(8);
    change(&mut options);
    Fixture { sandbox: Sandbox::new(options).unwrap(), directory }
}

pub fn digest(bytes: &[u8]) -> Digest {
    Digest::from_bytes(sha2::Sha256::digest(bytes).into())
}

impl Fixture {
    pub async fn try_compile(&self, bytes: &[u8]) -> Result<CompiledComponent, ComponentError> {
        let tenant = TenantId::default_tenant();
        self.sandbox.compile(&tenant, &digest(bytes), Bytes::copy_from_slice(bytes)).await
    }

    pub async fn compile(&self, guest: &Guest) -> CompiledComponent {
        self.try_compile(&guest.component()).await.unwrap()
    }

    pub async fn open_with(&self, guest: &Guest, limits: SandboxLimits) -> Result<OperatorInstance<Host>, GuestError> {
        let component = self.compile(guest).await;
        self.sandbox.open(&component, spec(limits), Box::new(Host::default())).await
    }

    /// Opens an instance of the guest with the default limits.
    pub async fn open(&self, guest: &Guest) -> OperatorInstance<Host> {
        self.open_with(guest, SandboxLimits::default()).await.unwrap()
    }
}

pub fn spec(limits: SandboxLimits) -> OpenSpec {
    OpenSpec {
        args: vec!["--input".to_owned(), "x".to_owned()],
        default_parallelism: 2,
        graph_digest: None,
        operators: vec![OperatorSpec {
            node: NODE,
            uid: "n".to_owned(),
            name: "the operator".to_owned(),
            code: GuestCode::default(),
            watermark: i64::MIN,
        }],
        subtask: 0,
        parallelism: 2,
        max_parallelism: 128,
        batch_bytes: 65_536,
        record_bytes_max: 1 << 20,
        state_cache_bytes: 1 << 20,
        limits,
    }
}

/// A host that records its input and gives preset answers.
#[derive(Default)]
pub struct Host {
    pub emitted: Vec<(NodeId, u32, Bytes)>,
    pub watermarks: Vec<i64>,
    pub put: Vec<(u32, Vec<u8>)>,
    pub lines: Vec<(LogLevel, LogSource, String)>,
    pub added: Vec<(NodeId, String, Accumulated)>,
    /// Delay before `emit` accepts a batch.
    pub emit_delay: Duration,
    pub refuse_emit: Option<HostError>,
}

#[async_trait]
impl OperatorHost for Host {
    async fn emit(&mut self, node: NodeId, port: u32, batch: Bytes) -> Result<(), HostError> {
        tokio::time::sleep(self.emit_delay).await;
        self.emitted.push((node, port, batch));
        self.refuse_emit.clone().map_or(Ok(()), Err)
    }

    fn emit_watermark(&mut self, _node: NodeId, timestamp: i64) -> Result<(), HostError> {
        self.watermarks.push(timestamp);
        Ok(())
    }

    async fn get(&mut self, state: u32, keys: Bytes) -> Result<Vec<u8>, HostError> {
        if state > 0 { Err(HostError::Contract(format!("no state {state}"))) } else { Ok(keys.to_vec()) }
    }

    async fn scan(&mut self, _: u32, _: &[u8], _: Option<&[u8]>, _: u32) -> Result<Vec<u8>, HostError> {
        Ok(Vec::new())
    }

    async fn put(&mut self, state: u32, changes: Bytes) -> Result<(), HostError> {
        self.put.push((state, changes.to_vec()));
        Ok(())
    }

    async fn set_timers(&mut self, _: NodeId, _: TimerClock, _: Bytes) -> Result<(), HostError> {
        Ok(())
    }

    fn accumulate(&mut self, node: NodeId, name: &str, added: Accumulated) -> Result<(), HostError> {
        self.added.push((node, name.to_owned(), added));
        Ok(())
    }

    fn now_ms(&mut self) -> i64 {
        1_234
    }

    fn log(&mut self, level: LogLevel, line: &str, from: LogSource) {
        self.lines.push((level, from, line.to_owned()));
    }
}

/// Checks that a sandbox still works.
pub async fn assert_works(fixture: &Fixture) {
    let mut instance = fixture.open(&Guest::application()).await;
    instance.process(NODE, 0, b"still here").await.unwrap();
    assert_eq!(instance.host_mut().emitted.len(), 1);
}

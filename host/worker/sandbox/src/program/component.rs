//! Programs that are `wasi:cli` components. They get the same WASI as other guests, plus stdin, stdout and arguments.

use async_trait::async_trait;
use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncWrite};
use wasmtime::Store;
use wasmtime::component::{Component, ComponentExportIndex, InstancePre, Linker};
use wasmtime_wasi::I32Exit;
use wasmtime_wasi::cli::{IsTerminal, StdinStream, StdoutStream};
use wasmtime_wasi_io::poll::Pollable;
use wasmtime_wasi_io::streams::{InputStream, OutputStream, StreamError, StreamResult};

use super::detect::RUN_INTERFACE;
use super::pipes::Pipes;
use super::start::{Exit, Running, Start};
use super::stubs;
use crate::capability::wasi_builder;
use crate::error::ComponentError;
use crate::inspect::top_level_names;
use crate::store::{Phase, StoreData, new_program_store};

/// Maximum size of one write, in bytes.
const WRITE_BYTES_MAX: usize = 64 * 1024;

#[derive(Clone)]
pub(super) struct ComponentProgram {
    code: InstancePre<StoreData>,
    entry: ComponentExportIndex,
}

impl ComponentProgram {
    pub(super) fn link(bytes: &[u8], code: &Component, linker: &Linker<StoreData>) -> Result<Self, ComponentError> {
        let names = top_level_names(bytes)?;
        let interface = names.exports.iter().find(|name| name.starts_with(RUN_INTERFACE));
        let interface = interface.and_then(|name| code.get_export_index(None, name.as_str()));
        let Some(entry) = code.get_export_index(interface.as_ref(), "run") else {
            return Err(ComponentError::ProgramLink { message: "`wasi:cli/run` has no function `run`".to_owned() });
        };

        let link_error = |error: wasmtime::Error| ComponentError::ProgramLink { message: format!("{error:#}") };
        let mut linker = linker.clone();
        stubs::link_component(&mut linker, code).map_err(link_error)?;
        Ok(Self { code: linker.instantiate_pre(code).map_err(link_error)?, entry })
    }

    pub(super) fn start(&self, start: &Start<'_>) -> Running {
        let mut wasi = wasi_builder(Phase::Operate, &start.adapter.log);
        wasi.args(&start.command_line()).envs(&start.variables());
        wasi.stdout(Output::Stdout(start.pipes.clone())).stderr(Output::Stderr(start.pipes.clone()));
        wasi.stdin(Stdin(start.pipes.clone()));

        let mut store = new_program_store(self.code.engine(), start.limits, start.adapter, wasi.build());
        store.data_mut().tree = start.tree(&store.data().limiter);

        let program = self.clone();
        Box::pin(async move {
            let outcome = program.run(&mut store).await;
            Exit { outcome, refusal: store.data_mut().limiter.take_refusal() }
        })
    }

    async fn run(&self, store: &mut Store<StoreData>) -> wasmtime::Result<()> {
        let instance = self.code.instantiate_async(&mut *store).await?;
        let entry = instance.get_typed_func::<(), (Result<(), ()>,)>(&mut *store, self.entry)?;

        let (result,) = entry.call_async(store, ()).await?;
        result.map_err(|()| I32Exit(1).into())
    }
}

#[derive(Clone)]
struct Stdin(Pipes);

impl IsTerminal for Stdin {
    fn is_terminal(&self) -> bool {
        false
    }
}

impl StdinStream for Stdin {
    fn p2_stream(&self) -> Box<dyn InputStream> {
        Box::new(self.clone())
    }

    /// Only used by WASI 0.3, which is not linked.
    fn async_stream(&self) -> Box<dyn AsyncRead + Send + Sync> {
        Box::new(tokio::io::empty())
    }
}

#[async_trait]
impl Pollable for Stdin {
    async fn ready(&mut self) {
        self.0.readable().await;
    }
}

impl InputStream for Stdin {
    fn read(&mut self, size: usize) -> StreamResult<Bytes> {
        self.0.read(size).ok_or(StreamError::Closed)
    }
}

#[derive(Clone)]
enum Output {
    Stdout(Pipes),
    Stderr(Pipes),
}

impl IsTerminal for Output {
    fn is_terminal(&self) -> bool {
        false
    }
}

impl StdoutStream for Output {
    fn p2_stream(&self) -> Box<dyn OutputStream> {
        Box::new(self.clone())
    }

    /// Only used by WASI 0.3, which is not linked.
    fn async_stream(&self) -> Box<dyn AsyncWrite + Send + Sync> {
        Box::new(tokio::io::sink())
    }
}

#[async_trait]
impl Pollable for Output {
    async fn ready(&mut self) {}
}

impl OutputStream for Output {
    fn write(&mut self, bytes: Bytes) -> StreamResult<()> {
        match self {
            Self::Stdout(pipes) => pipes.write_stdout(&bytes).map_err(|stop| StreamError::Trap(stop.into()))?,
            Self::Stderr(pipes) => pipes.write_stderr(&bytes),
        }
        Ok(())
    }

    fn flush(&mut self) -> StreamResult<()> {
        Ok(())
    }

    fn check_write(&mut self) -> StreamResult<usize> {
        Ok(WRITE_BYTES_MAX)
    }
}

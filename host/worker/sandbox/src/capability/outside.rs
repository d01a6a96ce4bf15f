//! `millrace:connector/outside`: TCP connections and secrets. Only an instance with a [`ConnectorHost`] gets them.
//!
//! Every wait counts as blocked time of the call, which limits it.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use wasmtime::component::{HasSelf, Linker, Resource};

use super::Capability;
use crate::bindings::connectors::millrace::connector::outside;
use crate::connector_host::{Connection, ConnectorHost, Transport};
use crate::store::StoreData;

/// Maximum number of an instance's open connections.
const CONNECTIONS_MAX: usize = 32;

/// The most that one call receives, in bytes.
const RECEIVE_BYTES_MAX: u32 = 64 * 1024;

/// The guest sees the inner error. The outer one is a trap.
type Answer<T> = wasmtime::Result<Result<T, String>>;

pub(super) struct Outside;

impl Capability for Outside {
    fn link(&self, linker: &mut Linker<StoreData>) -> wasmtime::Result<()> {
        outside::add_to_linker::<_, HasSelf<StoreData>>(linker, |data| data)
    }
}

impl StoreData {
    fn connector_host(&self) -> Result<Arc<dyn ConnectorHost>, String> {
        let refusal = "only an application's own sources and sinks can open connections and read secrets";
        self.connector.clone().ok_or_else(|| format!("{refusal} (docs/connect/writing-connectors.md)"))
    }

    async fn connect(&mut self, host: String, port: u16) -> Result<Connection, String> {
        if self.connections >= CONNECTIONS_MAX {
            return Err(format!("the connector has {CONNECTIONS_MAX} open connections, which is the limit"));
        }
        let transport = self.connector_host()?.connect(&host, port).await?;
        Ok(Connection { host, transport: Some(transport) })
    }
}

impl Connection {
    fn transport(&mut self) -> Result<&mut Box<dyn Transport>, String> {
        self.transport.as_mut().ok_or_else(|| format!("the connection to {} is closed", self.host))
    }

    async fn start_tls(&mut self, host: Result<Arc<dyn ConnectorHost>, String>, options: &str) -> Result<(), String> {
        let plain = self.transport.take().ok_or_else(|| format!("the connection to {} is closed", self.host))?;
        self.transport = Some(host?.start_tls(plain, &self.host, options).await?);
        Ok(())
    }

    async fn send(&mut self, bytes: &[u8]) -> Result<(), String> {
        let transport = self.transport()?;
        let sent = async { transport.write_all(bytes).await.and(transport.flush().await) }.await;
        sent.map_err(|error| format!("cannot send to {}: {error}", self.host))
    }

    async fn receive(&mut self, bytes_max: u32, timeout: Duration) -> Result<Option<Vec<u8>>, String> {
        let mut bytes = Vec::with_capacity(bytes_max.min(RECEIVE_BYTES_MAX) as usize);
        let mut limited = self.transport()?.take(bytes_max.into());
        match tokio::time::timeout(timeout, limited.read_buf(&mut bytes)).await {
            Err(_) => Ok(None),
            // Many servers close without TLS's own notice.
            Ok(Err(error)) if error.kind() != ErrorKind::UnexpectedEof => {
                Err(format!("cannot receive from {}: {error}", self.host))
            }
            Ok(_) => Ok(Some(bytes)),
        }
    }
}

impl outside::Host for StoreData {
    async fn secret(&mut self, name: String) -> Answer<String> {
        let host = self.connector_host();
        Ok(async { host?.secret(&name).await }.await)
    }

    async fn sleep(&mut self, ms: u32) -> wasmtime::Result<()> {
        self.drain_log();
        tokio::time::sleep(Duration::from_millis(ms.into())).await;
        Ok(())
    }
}

impl outside::HostConnection for StoreData {
    async fn open(&mut self, host: String, port: u16) -> Answer<Resource<Connection>> {
        let connection = match self.connect(host, port).await {
            Ok(connection) => self.resources.push(connection)?,
            Err(reason) => return Ok(Err(reason)),
        };
        self.connections += 1;
        Ok(Ok(connection))
    }

    async fn start_tls(&mut self, connection: Resource<Connection>, options: String) -> Answer<()> {
        let host = self.connector_host();
        Ok(self.resources.get_mut(&connection)?.start_tls(host, &options).await)
    }

    async fn send(&mut self, connection: Resource<Connection>, bytes: Vec<u8>) -> Answer<()> {
        Ok(self.resources.get_mut(&connection)?.send(&bytes).await)
    }

    async fn receive(
        &mut self,
        connection: Resource<Connection>,
        max: u32,
        timeout_ms: u32,
    ) -> Answer<Option<Vec<u8>>> {
        Ok(self.resources.get_mut(&connection)?.receive(max, Duration::from_millis(timeout_ms.into())).await)
    }

    async fn drop(&mut self, connection: Resource<Connection>) -> wasmtime::Result<()> {
        self.resources.delete(connection)?;
        self.connections -= 1;
        Ok(())
    }
}

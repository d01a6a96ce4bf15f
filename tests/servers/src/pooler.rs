//! PgBouncer in transaction mode.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use anyhow::Result;

use crate::ports::free_port;
use crate::postgres::{PostgresServer, Psql};
use crate::server::{Server, is_listening};

/// Hands out its sessions in turn, so that consecutive transactions get different ones. Killed when dropped.
pub struct Pooler {
    _process: Server,
    _folder: tempfile::TempDir,
    pub url: String,
}

impl Pooler {
    /// Starts a pooler for the database `postgres`, with further lines for its configuration.
    pub fn start(server: &PostgresServer, further: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        fs::set_permissions(folder.path(), Permissions::from_mode(0o755))?;

        let port = free_port()?;
        let configuration = folder.path().join("pgbouncer.ini");
        let text = format!(
            "[databases]\npostgres = host=127.0.0.1 port={} user=test\n\
             [pgbouncer]\nlisten_addr=127.0.0.1\nlisten_port={port}\nunix_socket_dir=\nauth_type=any\n\
             pool_mode=transaction\nserver_round_robin=1\nignore_startup_parameters=options\n{further}\n",
            server.port()
        );
        fs::write(&configuration, text)?;

        let mut command = server.as_owner("/usr/sbin/pgbouncer");
        let mut process = Server::spawn(command.arg(configuration), folder.path().join("log"))?;
        process.wait_until(|| is_listening(port))?;
        Ok(Self { _process: process, _folder: folder, url: format!("postgres://test@127.0.0.1:{port}/postgres") })
    }

    pub fn psql(&self, server: &PostgresServer) -> Result<Psql> {
        let mut command = server.client("psql", "postgres");
        command.arg(format!("--dbname={}", self.url));
        Psql::start(command)
    }
}

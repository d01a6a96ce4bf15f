//! SeaweedFS, an S3 server with a catalog of Iceberg.

use std::fs;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result};
use rustix::process::Signal;
use serde_json::json;

use crate::ports::free_port;
use crate::server::{Server, bound_to_this_thread};

/// The options that name ports. The master, the volumes, the filer and S3 each have one for gRPC too.
const PORTS: [&str; 9] = [
    "master.port",
    "master.port.grpc",
    "volume.port",
    "volume.port.grpc",
    "filer.port",
    "filer.port.grpc",
    "s3.port",
    "s3.port.grpc",
    "s3.port.iceberg",
];
const FILER: usize = 4;
const S3: usize = 6;
const CATALOG: usize = 8;

/// A server with one bucket, [`S3Server::BUCKET`]. Dropping it stops the server and deletes its data.
pub struct S3Server {
    server: Server,
    _folder: tempfile::TempDir,
    ports: Vec<u16>,
}

impl S3Server {
    pub const BUCKET: &str = "millrace-test";
    pub const ACCESS_KEY: &str = "test-access";
    pub const SECRET_KEY: &str = "test-secret";

    /// Starts a server and waits until it answers.
    pub fn start() -> Result<Self> {
        Self::start_with(&[])
    }

    /// Like [`Self::start`], with further arguments for `weed server`, which override ours.
    pub fn start_with(further: &[&str]) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let keys = json!({"accessKey": Self::ACCESS_KEY, "secretKey": Self::SECRET_KEY});
        let identities = json!({"identities": [{"name": "test", "credentials": [keys], "actions": ["Admin"]}]});
        fs::write(folder.path().join("s3.json"), identities.to_string())?;
        let data = folder.path().join("data");
        fs::create_dir(&data)?;
        let ports = PORTS.iter().map(|_| free_port()).collect::<Result<Vec<_>>>()?;
        let mut command = bound_to_this_thread("weed");
        command.args(["server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-filer", "-s3", "-s3.iam=false"]);
        // Disables telemetry and services on well-known ports.
        command.args(["-master.telemetry=false", "-s3.port.lance=0"]);
        command.args(["-volume.max=40", "-volume.minFreeSpace=0", "-master.volumeSizeLimitMB=64"]);
        command.arg(format!("-dir={}", data.display())).arg("-s3.config=s3.json");
        command.args(PORTS.iter().zip(&ports).map(|(name, port)| format!("-{name}={port}"))).args(further);
        let mut server = Server::spawn(command.current_dir(folder.path()), folder.path().join("log"))?;
        // A bucket is a folder of the filer, and may exist already. Creating it through S3 would need a signature.
        let bucket = format!("/buckets/{}/", Self::BUCKET);
        server.wait_until(|| {
            status(ports[FILER], "POST", &bucket).is_ok_and(|status| matches!(status, 200..300 | 409))
                && status(ports[S3], "GET", "/").is_ok()
        })?;
        Ok(Self { server, _folder: folder, ports })
    }

    /// Suspends the server.
    pub fn freeze(&self) -> Result<()> {
        self.server.signal(Signal::STOP)
    }

    pub fn thaw(&self) -> Result<()> {
        self.server.signal(Signal::CONT)
    }

    /// Returns the URL of the S3 endpoint.
    pub fn endpoint(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports[S3])
    }

    /// Returns the URL of the REST catalog of Iceberg. Its warehouses are the server's table buckets.
    pub fn catalog(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports[CATALOG])
    }

    /// Returns the URL of a prefix in the bucket.
    pub fn prefix(&self, name: &str) -> String {
        format!("s3://{}/{name}", Self::BUCKET)
    }
}

impl Drop for S3Server {
    /// The server also creates sockets in `/tmp`, wherever its folder is.
    fn drop(&mut self) {
        for (name, port) in PORTS.iter().zip(&self.ports) {
            let part = name.split('.').next().unwrap_or_default();
            let _ = fs::remove_file(format!("/tmp/seaweedfs-{part}-grpc-{port}.sock"));
            let _ = fs::remove_file(format!("/tmp/seaweedfs-{part}-{port}.sock"));
        }
    }
}

/// Sends a request without a body, and returns the status of its response.
fn status(port: u16, method: &str, path: &str) -> Result<u16> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(Duration::from_secs(5)))?;
    write!(stream, "{method} {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")?;
    let mut response = String::new();
    stream.take(4096).read_to_string(&mut response)?;
    let status = response.split(' ').nth(1).and_then(|status| status.parse().ok());
    status.with_context(|| format!("not a response of HTTP: {response}"))
}

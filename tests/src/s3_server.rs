//! A real S3 server on this machine for a test: SeaweedFS, which `scripts/setup` installs as `weed`.

use std::fs;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// How long the server may take to answer. Idle machines need about three seconds.
const STARTUP_MAX: Duration = Duration::from_secs(60);

/// Maximum number of attempts to start. An attempt fails if another process takes one of the ports.
const STARTS_MAX: u32 = 3;

/// The ports of the master, the volumes, the filer and S3, each with a gRPC port, and that of the Iceberg catalog.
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

/// A server with one bucket, [`S3Server::BUCKET`]. Dropping it stops the server and deletes its data.
#[derive(Debug)]
pub struct S3Server {
    process: Child,
    folder: tempfile::TempDir,
    ports: Vec<u16>,
}

impl S3Server {
    pub const BUCKET: &str = "millrace-test";
    pub const ACCESS_KEY: &str = "test-access";
    pub const SECRET_KEY: &str = "test-secret";

    /// Starts a server and waits until it answers. Blocks.
    ///
    /// # Errors
    /// If the program is not installed, or the server does not start.
    pub fn start() -> io::Result<Self> {
        let mut last = io::Error::other("it was never started");
        for _ in 0..STARTS_MAX {
            match Self::start_once() {
                Ok(server) => return Ok(server),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    return Err(io::Error::other("there is no S3 server to test with: run scripts/setup"));
                }
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    fn start_once() -> io::Result<Self> {
        let folder = tempfile::tempdir()?;
        let config = folder.path().join("s3.json");
        let identity = format!(
            r#"{{"identities":[{{"name":"test","credentials":[{{"accessKey":"{}","secretKey":"{}"}}],"actions":["Admin"]}}]}}"#,
            Self::ACCESS_KEY,
            Self::SECRET_KEY
        );
        fs::write(&config, identity)?;
        let data = folder.path().join("data");
        fs::create_dir(&data)?;
        let ports = free_ports(PORTS.len())?;
        let mut command = bound_to_this_thread("weed");
        command.args(["server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-filer", "-s3", "-s3.iam=false"]);
        // Disables telemetry and services on well-known ports.
        command.args(["-master.telemetry=false", "-s3.port.lance=0"]);
        command.args(["-volume.max=40", "-volume.minFreeSpace=0", "-master.volumeSizeLimitMB=64"]);
        command.arg(format!("-dir={}", data.display())).arg(format!("-s3.config={}", config.display()));
        command.args(PORTS.iter().zip(&ports).map(|(name, port)| format!("-{name}={port}")));
        let log = fs::File::create(folder.path().join("log"))?;
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let process = command.current_dir(folder.path()).spawn()?;
        let mut server = Self { process, folder, ports };
        server.wait_for_bucket()?;
        Ok(server)
    }

    fn wait_for_bucket(&mut self) -> io::Result<()> {
        let give_up = Instant::now() + STARTUP_MAX;
        let filer = self.ports[4];
        let s3 = self.ports[6];
        // A bucket is a folder of the filer, and may exist already. Creating it through S3 would need a signature.
        let bucket = format!("/buckets/{}/", Self::BUCKET);
        loop {
            let made = ask(filer, "POST", &bucket).is_ok_and(|status| matches!(status, 200..300 | 409));
            if made && ask(s3, "GET", "/").is_ok() {
                return Ok(());
            }
            let ended = self.process.try_wait()?;
            if ended.is_some() || Instant::now() > give_up {
                let log = fs::read_to_string(self.folder.path().join("log")).unwrap_or_default();
                let tail: Vec<&str> = log.lines().rev().take(10).collect();
                return Err(io::Error::other(format!("the S3 server did not come up ({ended:?}): {tail:#?}")));
            }
            std::thread::park_timeout(Duration::from_millis(50));
        }
    }

    /// Suspends the server with `STOP`, or resumes it with `CONT`.
    #[allow(dead_code, reason = "the tests of the storage crate include this file")]
    pub fn signal(&self, name: &str) -> io::Result<()> {
        let status = Command::new("kill").args(["-s", name, &self.process.id().to_string()]).status()?;
        if status.success() { Ok(()) } else { Err(io::Error::other(format!("kill has failed: {status}"))) }
    }

    /// Returns the URL of the S3 endpoint.
    pub fn endpoint(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports[6])
    }

    /// Returns the URL of the REST catalog of Iceberg. Its warehouses are the server's table buckets.
    #[allow(dead_code, reason = "the tests of the storage crate include this file, and need no catalog")]
    pub fn catalog(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports[8])
    }

    /// Returns the URL of a prefix in the bucket.
    pub fn prefix(&self, name: &str) -> String {
        format!("s3://{}/{name}", Self::BUCKET)
    }
}

/// Returns a command whose process dies with the thread that starts it, if the machine has `setpriv`.
fn bound_to_this_thread(program: &str) -> Command {
    let setpriv = Path::new("/usr/bin/setpriv");
    let found =
        std::env::var_os("PATH").is_some_and(|path| std::env::split_paths(&path).any(|dir| dir.join(program).exists()));
    if !setpriv.exists() || !found {
        return Command::new(program);
    }
    let mut command = Command::new(setpriv);
    command.args(["--pdeathsig", "KILL", "--", program]);
    command
}

impl Drop for S3Server {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.process.kill();
        let _ = self.process.wait();
        for (name, port) in PORTS.iter().zip(&self.ports) {
            // The server also creates sockets in `/tmp`, wherever its folder is.
            let part = name.split('.').next().unwrap_or_default();
            let _ = fs::remove_file(Path::new("/tmp").join(format!("seaweedfs-{part}-grpc-{port}.sock")));
            let _ = fs::remove_file(Path::new("/tmp").join(format!("seaweedfs-{part}-{port}.sock")));
        }
    }
}

/// Returns free ports. Holds all of them until the last is found, so that they differ.
fn free_ports(count: usize) -> io::Result<Vec<u16>> {
    let held: Vec<_> = (0..count).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0))).collect::<io::Result<_>>()?;
    held.iter().map(|listener| Ok(listener.local_addr()?.port())).collect()
}

/// Returns the status of a request without a body.
fn ask(port: u16, method: &str, path: &str) -> io::Result<u16> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(Duration::from_secs(5)))?;
    write!(stream, "{method} {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")?;
    let mut answer = String::new();
    stream.take(4096).read_to_string(&mut answer)?;
    let status = answer.split(' ').nth(1).and_then(|status| status.parse().ok());
    status.ok_or_else(|| io::Error::other(format!("no answer of HTTP: {answer}")))
}

//! A network between the JobManagers of a group whose links a test can cut. Bytes sent over a cut link are held back
//! until the cut heals, and then arrive late, as with a router that hangs.
//!
//! JobManagers are advertised by the addresses of relays. A relay identifies the process that connects to it by the
//! connection's two ports, which Linux maps to a socket. If no process is found, it refuses the connection, and the
//! client reconnects.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Context, Result};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use millrace_test_servers::free_address;

/// Size of a relay's read buffer.
const CHUNK_BYTES: usize = 64 * 1024;

/// Relays in front of JobManagers; they stop when this is dropped.
pub struct Network {
    /// Addresses of the relays, by JobManager.
    pub reached: Vec<String>,
    cuts: Arc<watch::Sender<Cuts>>,
    /// The relays need their own runtime, because tests block their threads.
    runtime: Option<Runtime>,
}

/// The cut links: pairs of a process id and the JobManager that it cannot reach.
type Cuts = BTreeSet<(u32, usize)>;

impl Network {
    /// Starts relays to JobManagers that will listen at these addresses.
    pub fn new(targets: &[String]) -> Result<Self> {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let entered = runtime.enter();
        let cuts = Arc::new(watch::Sender::new(Cuts::default()));
        let mut reached = Vec::new();
        for (index, target) in targets.iter().enumerate() {
            let address = free_address()?;
            let listener = std::net::TcpListener::bind(&address)?;
            listener.set_nonblocking(true)?;
            let listener = TcpListener::from_std(listener)?;
            runtime.spawn(relay(listener, target.clone(), index, cuts.subscribe()));
            reached.push(address);
        }
        drop(entered);
        Ok(Self { reached, cuts, runtime: Some(runtime) })
    }

    /// Cuts the connections that a process has made to a JobManager, in both directions.
    pub fn cut(&self, process: u32, job_manager: usize) {
        self.cuts.send_modify(|cuts| {
            cuts.insert((process, job_manager));
        });
    }

    /// Heals all cuts.
    pub fn heal(&self) {
        self.cuts.send_modify(Cuts::clear);
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

async fn relay(listener: TcpListener, target: String, index: usize, cuts: watch::Receiver<Cuts>) {
    while let Ok((incoming, from)) = listener.accept().await {
        let Ok(here) = incoming.local_addr() else { continue };
        let target = target.clone();
        let cuts = cuts.clone();
        tokio::spawn(async move {
            // The search is slow on a busy machine, and must not hold up the other links.
            let Ok(Some(process)) = tokio::task::spawn_blocking(move || process_of(from, here)).await else { return };
            let link = (process, index);
            let Ok(outgoing) = TcpStream::connect(&target).await else { return };
            let _ = (incoming.set_nodelay(true), outgoing.set_nodelay(true));
            let ((from_client, to_client), (from_server, to_server)) = (incoming.into_split(), outgoing.into_split());
            tokio::select! {
                () = carry(from_client, to_server, link, cuts.clone()) => {}
                () = carry(from_server, to_client, link, cuts) => {}
            }
        });
    }
}

/// Copies bytes in one direction until either end closes; waits while the link is cut.
async fn carry(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, link: (u32, usize), mut cuts: watch::Receiver<Cuts>) {
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        let Ok(bytes @ 1..) = from.read(&mut buffer).await else { return };
        let open = cuts.wait_for(|cuts| !cuts.contains(&link));
        if open.await.is_err() || to.write_all(&buffer[..bytes]).await.is_err() {
            return;
        }
    }
}

/// Returns the process whose socket connects these two addresses of this machine.
fn process_of(from: SocketAddr, to: SocketAddr) -> Option<u32> {
    let socket = format!("socket:[{}]", inode_of(from.port(), to.port()).ok()?);
    let has_it = |process: &u32| {
        let files = std::fs::read_dir(format!("/proc/{process}/fd")).ok();
        let links = files.into_iter().flatten().filter_map(|file| std::fs::read_link(file.ok()?.path()).ok());
        links.into_iter().any(|link| link.as_os_str() == socket.as_str())
    };
    let processes = std::fs::read_dir("/proc").ok()?;
    processes.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok()).find(has_it)
}

/// Returns the inode of the socket with these ports: the tenth word of its line in `/proc/net/tcp`. Other sockets may
/// share one of the ports, but not both.
fn inode_of(local: u16, remote: u16) -> Result<u64> {
    let sockets = std::fs::read_to_string("/proc/net/tcp")?;
    let local = format!(":{local:04X}");
    let remote = format!(":{remote:04X}");
    let is_it = |words: &Vec<&str>| words.len() > 9 && words[1].ends_with(&local) && words[2].ends_with(&remote);
    let words = sockets.lines().skip(1).map(|line| line.split_whitespace().collect()).find(is_it);
    Ok(words.context("no socket has these ports")?[9].parse()?)
}

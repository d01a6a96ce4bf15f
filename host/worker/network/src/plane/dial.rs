//! Opens a connection to another TaskManager.

use std::time::Duration;

use millrace_tls::{PeerTls, Stream};
use millrace_types::TaskManagerId;
use millrace_wire::{HELLO_HEAD_BYTES, Hello, HelloReply, ReplyHead};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::plane::refusals::Fault;
use crate::plane::stream::tune;

/// Time limit for the peer's answer. It exceeds the peer's handshake timeout, since this connection may have to wait
/// for other handshakes.
const DIAL_TIMEOUT: Duration = Duration::from_secs(15);

/// Connects and performs the handshake.
pub(crate) async fn dial(
    tls: &PeerTls,
    here: &TaskManagerId,
    peer: &TaskManagerId,
    address: &str,
) -> Result<Stream, Fault> {
    match tokio::time::timeout(DIAL_TIMEOUT, handshake(tls, here, peer, address)).await {
        Ok(connected) => connected,
        Err(_) => Err(Fault::other(format!("it has not answered within {} s", DIAL_TIMEOUT.as_secs()))),
    }
}

async fn handshake(tls: &PeerTls, here: &TaskManagerId, peer: &TaskManagerId, address: &str) -> Result<Stream, Fault> {
    let mut stream = tls.connect(address).await?;
    tune(stream.tcp())?;
    let mut hello = Vec::new();
    Hello { sender: here.0.clone(), receiver: peer.0.clone() }.encode(&mut hello);
    stream.write_all(&hello).await?;
    stream.flush().await?;
    let mut head = [0; HELLO_HEAD_BYTES];
    stream.read_exact(&mut head).await?;
    let head = ReplyHead::parse(&head)?;
    let mut reason = vec![0; head.body_len()];
    stream.read_exact(&mut reason).await?;
    match HelloReply::from_parts(head, &reason)? {
        HelloReply::Accepted => Ok(stream),
        HelloReply::Refused { reason } => Err(Fault::other(format!("it refused the connection: {reason}"))),
    }
}

//! Accepts connections.
//!
//! Invariants:
//! - A peer must name itself and the target TaskManager within the handshake timeout, or its connection is closed.
//! - The number of concurrent handshakes is limited; further connections wait in the listen backlog.

use std::sync::Arc;
use std::time::Duration;

use millrace_tls::Stream;
use millrace_wire::{HELLO_HEAD_BYTES, Hello, HelloError, HelloHead, HelloReply};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;

use crate::exchange::Exchange;
use crate::plane::gauge::Counted;
use crate::plane::incoming::Incoming;
use crate::plane::refusals::{Fault, Refusal};
use crate::plane::shared::Shared;
use crate::plane::stream::tune;

/// Pause after `accept` fails. The system is out of a resource, so an immediate retry would fail too.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Accepts connections until the data plane is closed.
pub(crate) async fn accept(shared: Arc<Shared>, exchange: Exchange, listener: TcpListener) {
    let strangers = Arc::new(Semaphore::new(shared.options.half_open_max));
    let mut closed = std::pin::pin!(shared.closed());
    loop {
        let next = async {
            // The semaphore is never closed, so `ok` discards no error.
            let permit = Arc::clone(&strangers).acquire_owned().await.ok();
            (permit, listener.accept().await)
        };
        let (permit, accepted) = tokio::select! {
            next = next => next,
            () = &mut closed => return,
        };
        match accepted {
            Ok((stream, from)) => {
                let handler = Arc::clone(&shared);
                let exchange = exchange.clone();
                let half_open = shared.gauges.half_open.count();
                shared.spawn(async move {
                    let admitted = tokio::select! {
                        admitted = admit(&handler, stream) => admitted,
                        () = handler.closed() => return,
                    };
                    drop((permit, half_open));
                    match admitted {
                        Ok((stream, peer, counted)) => Incoming::serve(handler, exchange, peer, stream, counted).await,
                        Err(fault) => handler.note(&fault, "stranger", &from.to_string()),
                    }
                });
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection from another TaskManager");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

async fn admit(shared: &Shared, stream: TcpStream) -> Result<(Stream, String, Counted), Fault> {
    let timeout = shared.options.handshake_timeout;
    match tokio::time::timeout(timeout, stream.peek(&mut [0])).await {
        Ok(Ok(1..)) => {}
        // A health probe opens the port and closes it.
        Ok(_) => return Err(Fault::other("it was closed before its first byte")),
        Err(_) => return Err(too_late(timeout)),
    }
    let secured = async {
        tune(&stream)?;
        shared.options.tls.acceptor().accept(stream).await
    };
    let mut stream = match tokio::time::timeout(timeout, secured).await {
        Ok(secured) => secured.map_err(|error| Fault::refused(Refusal::NotSecured, error.to_string()))?,
        Err(_) => return Err(too_late(timeout)),
    };
    let admitted = async {
        match check_hello(shared, read_hello(&mut stream).await?) {
            Ok((peer, counted)) => {
                reply(&mut stream, &HelloReply::Accepted).await?;
                Ok((peer, counted))
            }
            Err(fault) => Err(fault),
        }
    };
    match tokio::time::timeout(timeout, admitted).await {
        Ok(Ok((peer, counted))) => Ok((stream, peer, counted)),
        Ok(Err(fault)) => {
            // A client with another protocol gets no answer.
            if let Fault::Refused { refusal, text } = &fault
                && *refusal != Refusal::NotMillrace
            {
                let refused = HelloReply::Refused { reason: text.clone() };
                let _ = tokio::time::timeout(timeout, reply(&mut stream, &refused)).await;
            }
            Err(fault)
        }
        Err(_) => Err(too_late(timeout)),
    }
}

fn too_late(timeout: Duration) -> Fault {
    Fault::refused(Refusal::HandshakeTimeout, format!("no handshake within {} ms", timeout.as_millis()))
}

async fn read_hello(stream: &mut Stream) -> Result<Hello, Fault> {
    let mut head = [0; HELLO_HEAD_BYTES];
    // Check the magic bytes first: a client of another protocol may never send a whole header.
    let (magic, rest) = head.split_at_mut(4);
    read(stream, magic).await?;
    if let Some(found) = magic.first_chunk()
        && *found != Hello::MAGIC
    {
        return Err(HelloError::Magic { found: *found }.into());
    }
    read(stream, rest).await?;
    let head = HelloHead::parse(&head)?;
    let mut ids = vec![0; head.body_len()];
    read(stream, &mut ids).await?;
    Ok(Hello::from_parts(head, &ids)?)
}

async fn read(stream: &mut Stream, bytes: &mut [u8]) -> Result<(), Fault> {
    match stream.read_exact(bytes).await {
        Ok(_) => Ok(()),
        Err(_) => Err(Fault::refused(Refusal::CutOff, "the connection was closed during the handshake")),
    }
}

async fn reply(stream: &mut Stream, reply: &HelloReply) -> Result<(), Fault> {
    let mut bytes = Vec::new();
    reply.encode(&mut bytes);
    stream.write_all(&bytes).await?;
    Ok(stream.flush().await?)
}

fn check_hello(shared: &Shared, hello: Hello) -> Result<(String, Counted), Fault> {
    if hello.receiver != shared.id.0 {
        let text = format!(
            "this is TaskManager {}, not {}: the expected TaskManager has exited and its address was reused; redeploy \
             on the currently registered TaskManagers",
            shared.id, hello.receiver
        );
        return Err(Fault::refused(Refusal::OtherTaskManager, text));
    }
    let max = shared.options.connections_max;
    match shared.gauges.connections.count_up_to(max) {
        Some(counted) => Ok((hello.sender, counted)),
        None => {
            let text = format!("this TaskManager has {max} connections, which is the limit");
            Err(Fault::refused(Refusal::TooManyConnections, text))
        }
    }
}

//! Reads frames from a socket, and writes them to one.
//!
//! Invariants:
//! - Memory for a body is allocated only after its header was checked. The buffer of a long body grows as bytes arrive,
//!   so a peer cannot use up memory just by announcing a large length.
//! - Only the kernel copies a batch. A batch is read directly into the buffer that the gate gets, and written directly
//!   from its own buffer.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use millrace_wire::{FRAME_HEADER_BYTES, Frame, FrameHeader, Side};
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::plane::queue::FrameQueue;
use crate::plane::refusals::{Fault, Refusal};

/// Size of the read buffer for headers and short frames. Batch bytes that land in this buffer need one extra copy.
const READ_AHEAD_BYTES: usize = 4 * 1024;

/// Initial capacity for a body, in bytes.
const FIRST_BODY_BYTES: usize = 512 * 1024;

/// Maximum number of slices in one write.
const SLICES_MAX: usize = 64;

/// Idle time before the first TCP keepalive probe, and the interval between probes.
const KEEPALIVE: Duration = Duration::from_secs(5);

/// Time that sent data may stay unacknowledged before the kernel closes the connection. Heartbeats detect a dead peer
/// sooner; this timeout frees the resources of its connections.
const USER_TIMEOUT: Duration = Duration::from_secs(20);

/// Sets the options of every socket: `TCP_NODELAY`, and timeouts that detect the loss of the other machine.
pub(crate) fn tune(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let socket = SockRef::from(stream);
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE).with_interval(KEEPALIVE).with_retries(3))?;
    millrace_os::sockets::set_user_timeout(stream, USER_TIMEOUT)
}

fn cut_off(error: io::Error) -> Fault {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => {
            Fault::refused(Refusal::CutOff, "the connection was closed in the middle of a frame")
        }
        _ => Fault::Io(error),
    }
}

/// Reads the frames that one side sends.
#[derive(Debug)]
pub(crate) struct FrameReader<R> {
    stream: BufReader<R>,
    from: Side,
}

impl<R: AsyncRead + Unpin> FrameReader<R> {
    pub(crate) fn new(stream: R, from: Side) -> Self {
        Self { stream: BufReader::with_capacity(READ_AHEAD_BYTES, stream), from }
    }

    /// Returns the next frame's header; `None` if the other side has closed the connection after a frame.
    pub(crate) async fn header(&mut self) -> Result<Option<FrameHeader>, Fault> {
        if self.stream.fill_buf().await?.is_empty() {
            return Ok(None);
        }
        let mut bytes = [0; FRAME_HEADER_BYTES];
        self.stream.read_exact(&mut bytes).await.map_err(cut_off)?;
        let header = FrameHeader::parse(&bytes)?;
        if !header.kind.comes_from(self.from) {
            let text = format!("a frame of the kind {:?} came from the wrong side", header.kind);
            return Err(Fault::refused(Refusal::WrongDirection, text));
        }
        Ok(Some(header))
    }

    /// Reads the frame after its header.
    pub(crate) async fn frame(&mut self, header: FrameHeader) -> Result<Frame, Fault> {
        let len = header.len as usize;
        let mut body = BytesMut::with_capacity(len.min(FIRST_BODY_BYTES));
        while body.len() < len {
            let missing = len - body.len();
            if body.len() == body.capacity() {
                body.reserve(missing.min(body.len()));
            }
            if self.stream.read_buf(&mut (&mut body).limit(missing)).await? == 0 {
                return Err(cut_off(io::ErrorKind::UnexpectedEof.into()));
            }
        }
        Ok(Frame::from_parts(header, body.freeze())?)
    }

    /// Skips the body after its header.
    pub(crate) async fn skip(&mut self, header: FrameHeader) -> Result<(), Fault> {
        let mut missing = header.len as usize;
        while missing > 0 {
            let here = self.stream.fill_buf().await?.len().min(missing);
            if here == 0 {
                return Err(cut_off(io::ErrorKind::UnexpectedEof.into()));
            }
            self.stream.consume(here);
            missing -= here;
        }
        Ok(())
    }
}

/// Writes queued frames until the queue is closed and empty, then ends the stream. A frame's credit is returned once
/// the frame is written.
pub(crate) async fn write_frames<W: AsyncWrite + Unpin>(queue: &FrameQueue, stream: &mut W) -> io::Result<()> {
    let mut round = Vec::new();
    let mut heads = BytesMut::new();
    let mut chunks = VecDeque::new();
    while queue.next_round(&mut round).await {
        for outbound in &round {
            outbound.frame.encode_head(&mut heads);
            if let Frame::Batch { batch, .. } = &outbound.frame {
                chunks.push_back(heads.split().freeze());
                chunks.push_back(batch.clone());
            }
        }
        if !heads.is_empty() {
            chunks.push_back(heads.split().freeze());
        }
        write_chunks(&mut chunks, stream).await?;
        // TLS may hold data back until the flush.
        stream.flush().await?;
        round.clear();
    }
    stream.shutdown().await
}

async fn write_chunks<W: AsyncWrite + Unpin>(chunks: &mut VecDeque<Bytes>, stream: &mut W) -> io::Result<()> {
    while !chunks.is_empty() {
        let mut written = {
            let mut slices = [IoSlice::new(&[]); SLICES_MAX];
            let filled =
                slices.iter_mut().zip(chunks.iter()).map(|(slice, chunk)| *slice = IoSlice::new(chunk)).count();
            stream.write_vectored(&slices[..filled]).await?
        };
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        while let Some(chunk) = chunks.front_mut() {
            if written < chunk.len() {
                chunk.advance(written);
                break;
            }
            written -= chunk.len();
            chunks.pop_front();
        }
    }
    Ok(())
}

//! Reads and writes the frames of the protocol.

use std::io::{self, ErrorKind};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadHalf, WriteHalf};

use crate::error::{Error, Result, ServerError, shortened};

/// Maximum size of a message, in bytes. It has room for the largest record, with its bytes in hexadecimal.
pub const MESSAGE_BYTES_MAX: usize = 64 * 1024 * 1024;

const READ_BYTES: usize = 128 * 1024;

/// The tag and the length.
const HEADER_BYTES: usize = 5;

pub trait Stream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Sync + Unpin> Stream for S {}

pub struct Message {
    pub tag: u8,
    pub body: Bytes,
}

/// The messages from a server.
pub struct Input {
    stream: ReadHalf<Box<dyn Stream>>,
    buffer: BytesMut,
    /// How long the server may be silent.
    timeout: Duration,
    /// See [`Self::truncate_oversized`].
    truncated_bytes: Option<usize>,
    /// How much of a truncated message has yet to be discarded.
    surplus_bytes: usize,
}

/// The way to a server.
pub struct Output {
    stream: WriteHalf<Box<dyn Stream>>,
    timeout: Duration,
}

pub fn split(stream: Box<dyn Stream>, timeout: Duration) -> (Input, Output) {
    let (read, write) = tokio::io::split(stream);
    let input = Input { stream: read, buffer: BytesMut::new(), timeout, truncated_bytes: None, surplus_bytes: 0 };
    (input, Output { stream: write, timeout })
}

impl Input {
    /// From now on, a message over the size limit is truncated to this length instead of being an error.
    pub fn truncate_oversized(&mut self, bytes: usize) {
        self.truncated_bytes = Some(bytes);
    }

    /// Returns the next message if it has arrived. An `ErrorResponse` is an error, and harmless notices are left out.
    pub fn buffered(&mut self) -> Result<Option<Message>> {
        while let Some(&[tag, ref length @ ..]) = self.buffer.first_chunk::<HEADER_BYTES>() {
            let length = match (u32::from_be_bytes(*length) as usize).checked_sub(4) {
                Some(length) if tag.is_ascii_alphanumeric() => length,
                _ => return Err(Error::Protocol("it is not a PostgreSQL protocol message")),
            };
            let kept = self.kept_bytes(length)?;
            if self.buffer.len() < HEADER_BYTES + kept {
                break;
            }

            self.buffer.advance(HEADER_BYTES);
            let body = self.buffer.split_to(kept).freeze();
            self.surplus_bytes = length - kept;
            self.discard_surplus();

            match tag {
                b'E' => {
                    let lacks_publication = comes_from(&body, b"get_publication_oid");
                    return Err(Error::Server(ServerError { lacks_publication, ..server_error(&body) }));
                }
                // From version 18 on, the server only warns of a missing publication, and leaves its changes out.
                b'N' if comes_from(&body, b"LoadPublications") => {
                    return Err(Error::Server(ServerError { lacks_publication: true, ..server_error(&body) }));
                }
                b'N' | b'S' | b'A' => {}
                _ => return Ok(Some(Message { tag, body })),
            }
        }
        Ok(None)
    }

    fn kept_bytes(&self, length: usize) -> Result<usize> {
        if length <= MESSAGE_BYTES_MAX {
            return Ok(length);
        }

        self.truncated_bytes.ok_or_else(|| {
            let message = format!("a row has {length} bytes as text, and the limit is {MESSAGE_BYTES_MAX}");
            Error::unusable(message, "exclude the large column")
        })
    }

    fn discard_surplus(&mut self) {
        let arrived = self.surplus_bytes.min(self.buffer.len());
        self.buffer.advance(arrived);
        self.surplus_bytes -= arrived;
    }

    /// Waits for more bytes. Loses nothing if it is cancelled.
    pub async fn fill(&mut self) -> Result<()> {
        self.buffer.reserve(READ_BYTES);
        if within(self.timeout, self.stream.read_buf(&mut self.buffer)).await? == 0 {
            return Err(io::Error::new(ErrorKind::UnexpectedEof, "the server closed the connection").into());
        }
        self.discard_surplus();
        Ok(())
    }

    pub async fn next(&mut self) -> Result<Message> {
        loop {
            match self.buffered()? {
                Some(message) => return Ok(message),
                None => self.fill().await?,
            }
        }
    }
}

impl Output {
    pub async fn send(&mut self, messages: &[u8]) -> Result<()> {
        within(self.timeout, self.send_patiently(messages)).await
    }

    /// Sends without a time limit, for a caller that watches the answers meanwhile.
    pub async fn send_patiently(&mut self, messages: &[u8]) -> Result<()> {
        self.stream.write_all(messages).await?;
        Ok(self.stream.flush().await?)
    }
}

pub async fn within<T, E: Into<Error>>(limit: Duration, work: impl Future<Output = Result<T, E>>) -> Result<T> {
    let silent = |_| io::Error::new(ErrorKind::TimedOut, format!("the server has not answered within {limit:?}"));
    tokio::time::timeout(limit, work).await.map_err(silent)?.map_err(Into::into)
}

fn server_error(body: &[u8]) -> ServerError {
    let mut error = ServerError::default();
    for (kind, text) in body.split(|byte| *byte == 0).filter_map(<[u8]>::split_first) {
        let text = shortened(&String::from_utf8_lossy(text));
        match kind {
            b'C' => error.code = text,
            b'M' => error.message = text,
            b'D' => error.detail = Some(text),
            b't' => error.objects.table = Some(text),
            b's' => error.objects.schema = Some(text),
            b'c' => error.objects.column = Some(text),
            b'd' => error.objects.domain = Some(text),
            b'n' => error.objects.constraint = Some(text),
            b'W' => error.objects.has_context = true,
            _ => {}
        }
    }
    error
}

/// Takes this many bytes from the front.
pub fn take<'a>(rest: &mut &'a [u8], length: usize) -> Result<&'a [u8]> {
    rest.split_off(..length).ok_or(Error::Protocol("a message is truncated"))
}

/// Takes a text that ends with a zero.
pub fn take_text<'a>(rest: &mut &'a [u8]) -> Result<&'a str> {
    let length = rest.iter().position(|byte| *byte == 0).unwrap_or(rest.len());
    std::str::from_utf8(&take(rest, length + 1)?[..length]).map_err(|_| Error::Protocol("a name is not UTF-8"))
}

/// Returns the fields of a `DataRow`; `None` stands for null.
pub fn fields(mut row: &[u8]) -> Result<Vec<Option<&[u8]>>> {
    let count = row.try_get_u16()?;
    let mut fields = Vec::with_capacity(count.into());
    for _ in 0..count {
        let length = usize::try_from(row.try_get_i32()?).ok();
        fields.push(length.map(|length| take(&mut row, length)).transpose()?);
    }
    Ok(fields)
}

/// Returns whether this function of the server has raised an error or a notice.
fn comes_from(body: &[u8], routine: &[u8]) -> bool {
    body.split(|byte| *byte == 0).any(|field| field.strip_prefix(b"R") == Some(routine))
}

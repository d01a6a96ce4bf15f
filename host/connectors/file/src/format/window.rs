//! Reads a file forwards in large requests, whatever the sizes that its reader asks for.

use std::io::{self, Read};
use std::sync::Arc;

use bytes::{Buf, Bytes};

use super::interface::Piece;
use crate::file_system::Input;

/// Limits of a request that reads ahead, in bytes.
pub const AHEAD_BYTES_MIN: u64 = 64 * 1024;
const AHEAD_BYTES_MAX: u64 = 8 * 1024 * 1024;

pub struct Window {
    input: Arc<dyn Input>,
    /// The length of the next request, which grows to the maximum.
    ahead_bytes: u64,
    ahead_bytes_max: u64,
    /// No byte from here on is read.
    end: u64,
    position: u64,
    /// The bytes from `position` on.
    buffer: Bytes,
}

impl Window {
    pub fn new(piece: &Piece, position: u64, end: u64, ahead_bytes: u64) -> Self {
        let ahead_bytes = ahead_bytes.clamp(AHEAD_BYTES_MIN, AHEAD_BYTES_MAX);
        Self {
            input: Arc::clone(&piece.input),
            ahead_bytes,
            ahead_bytes_max: ahead_bytes,
            end: end.min(piece.bytes),
            position,
            buffer: Bytes::new(),
        }
    }

    /// Reads from a position to the end of the file, with requests that suit the length of the piece.
    pub fn of_piece(piece: &Piece, position: u64) -> Self {
        Self::new(piece, position, piece.bytes, piece.range.end.saturating_sub(position) + AHEAD_BYTES_MIN)
    }

    /// As [`Self::of_piece`], but reads little ahead of the file's head, which the readers of all pieces look at.
    pub fn of_text(piece: &Piece, position: u64) -> Self {
        let is_own = position + AHEAD_BYTES_MIN >= piece.range.start;
        let ahead_bytes_max = if is_own { Self::of_piece(piece, position).ahead_bytes } else { AHEAD_BYTES_MIN };
        Self { ahead_bytes_max, ..Self::new(piece, position, piece.bytes, AHEAD_BYTES_MIN) }
    }

    pub fn position(&self) -> u64 {
        self.position
    }

    pub fn remaining(&self) -> u64 {
        self.end.saturating_sub(self.position)
    }

    pub fn has_read_all(&self) -> bool {
        self.buffer.len() as u64 >= self.remaining()
    }

    pub fn seek(&mut self, position: u64) {
        match position.checked_sub(self.position).filter(|ahead| *ahead <= self.buffer.len() as u64) {
            Some(ahead) => self.buffer.advance(ahead as usize),
            None => self.buffer.clear(),
        }
        self.position = position;
    }

    /// Returns the next bytes without taking them: at least `length`, unless the end is nearer.
    pub fn peek(&mut self, length: usize) -> io::Result<&[u8]> {
        let (held, remaining) = (self.buffer.len() as u64, self.remaining());
        if held < remaining.min(length as u64) {
            let more = (length as u64 - held).max(self.ahead_bytes).min(remaining - held);
            let read = self.input.read_at(self.position + held, more as usize).map_err(io::Error::other)?;
            self.ahead_bytes = self.ahead_bytes_max.min(16 * self.ahead_bytes);
            self.buffer = if held == 0 { read } else { [&self.buffer[..], &read].concat().into() };
        }
        Ok(&self.buffer)
    }

    /// Takes exactly this many bytes. The caller limits their number.
    pub fn next_bytes(&mut self, length: usize) -> io::Result<Bytes> {
        if self.peek(length)?.len() < length {
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "it is truncated"));
        }
        self.position += length as u64;
        Ok(self.buffer.split_to(length))
    }
}

impl Read for Window {
    fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
        let count = self.peek(if self.buffer.is_empty() { target.len() } else { 1 })?.read(target)?;
        self.seek(self.position + count as u64);
        Ok(count)
    }
}

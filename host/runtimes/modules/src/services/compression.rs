//! Compresses and decompresses streams of deflate, with or without zlib's framing. The caller adds the framing of gzip.
//!
//! Each step returns a bounded part of the output, so this module's memory does not grow with the data.

use std::cell::RefCell;
use std::collections::VecDeque;

use millrace::{Error, Result};
use miniz_oxide::deflate::core::CompressorOxide;
use miniz_oxide::deflate::stream::deflate;
use miniz_oxide::inflate::stream::{InflateState, inflate};
use miniz_oxide::{DataFormat, MZError, MZFlush, MZStatus};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::bytes::{Bytes, encoded};

/// Maximum output of one step.
const STEP_BYTES_MAX: usize = 64 * 1024;

/// Maximum number of unfinished streams. Programs abandon streams, so a further one replaces the one that was used longest
/// ago. A compressor takes about 300 KB.
const STREAMS_MAX: usize = 64;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Request {
    /// Starts a stream, and returns its id. Takes whether it has zlib's framing, and a level from 0 to 9.
    Deflate(bool, u8),
    Inflate(bool),
    /// Gives input to a stream. Returns `[output, bytes consumed, state, CRC-32 of the uncompressed data so far]`. The state
    /// is `"full"` if more output may be waiting, and `"open"` if not. `"ended"` and `"invalid"` close the stream.
    Step(u64, Bytes, Flush),
    Close(u64),
    /// Continues a CRC-32.
    Crc32(Bytes, u32),
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Flush {
    None,
    Sync,
    Full,
    Finish,
}

enum Coder {
    Deflate(Box<CompressorOxide>),
    Inflate(Box<InflateState>),
}

struct Stream {
    id: u64,
    coder: Coder,
    checksum: crc32fast::Hasher,
}

#[derive(Default)]
struct Streams {
    last_id: u64,
    /// The one that was used last is at the back.
    open: VecDeque<Stream>,
}

thread_local! {
    static STREAMS: RefCell<Streams> = RefCell::default();
}

pub fn answer(request: Request) -> Result<Value> {
    let format = |has_framing| if has_framing { DataFormat::Zlib } else { DataFormat::Raw };

    STREAMS.with_borrow_mut(|streams| match request {
        Request::Deflate(has_framing, level) => {
            let mut compressor = Box::<CompressorOxide>::default();
            compressor.set_format_and_level(format(has_framing), level);
            Ok(streams.start(Coder::Deflate(compressor)).into())
        }
        Request::Inflate(has_framing) => {
            Ok(streams.start(Coder::Inflate(InflateState::new_boxed(format(has_framing)))).into())
        }
        Request::Step(id, input, flush) => streams.step(id, &input, &flush),
        Request::Close(id) => {
            streams.take(id);
            Ok(Value::Null)
        }
        Request::Crc32(data, initial) => {
            let mut checksum = crc32fast::Hasher::new_with_initial(initial);
            checksum.update(&data);
            Ok(checksum.finalize().into())
        }
    })
}

impl Streams {
    fn start(&mut self, coder: Coder) -> u64 {
        if self.open.len() == STREAMS_MAX {
            self.open.pop_front();
        }

        self.last_id += 1;
        self.open.push_back(Stream { id: self.last_id, coder, checksum: crc32fast::Hasher::new() });
        self.last_id
    }

    fn take(&mut self, id: u64) -> Option<Stream> {
        let index = self.open.iter().position(|stream| stream.id == id)?;
        self.open.remove(index)
    }

    fn step(&mut self, id: u64, input: &[u8], flush: &Flush) -> Result<Value> {
        let Some(mut stream) = self.take(id) else {
            return Err(Error::msg(format_args!(
                "more than {STREAMS_MAX} compression streams were unfinished at once: end some before you start others"
            )));
        };

        let mut output = vec![0; STEP_BYTES_MAX];
        let result = match &mut stream.coder {
            Coder::Deflate(compressor) => deflate(compressor, input, &mut output, flush.mode()),
            Coder::Inflate(state) => inflate(state, input, &mut output, MZFlush::None),
        };
        output.truncate(result.bytes_written);

        match stream.coder {
            Coder::Deflate(_) => stream.checksum.update(&input[..result.bytes_consumed]),
            Coder::Inflate(_) => stream.checksum.update(&output),
        }
        let checksum = stream.checksum.clone().finalize();

        let state = match result.status {
            Ok(MZStatus::StreamEnd) => "ended",
            // The error only says that the step could make no progress.
            Ok(MZStatus::Ok) | Err(MZError::Buf) => {
                self.open.push_back(stream);
                if output.len() == STEP_BYTES_MAX { "full" } else { "open" }
            }
            _ => "invalid",
        };
        Ok(json!([encoded(&output), result.bytes_consumed, state, checksum]))
    }
}

impl Flush {
    fn mode(&self) -> MZFlush {
        match self {
            Self::None => MZFlush::None,
            Self::Sync => MZFlush::Sync,
            Self::Full => MZFlush::Full,
            Self::Finish => MZFlush::Finish,
        }
    }
}

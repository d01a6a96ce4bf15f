//! Compresses and decompresses streams of deflate, with or without zlib's framing. The caller adds the framing of gzip.
//!
//! Each step returns a bounded part of the output, so this module's memory does not grow with the data.

use std::cell::RefCell;
use std::collections::VecDeque;

use millrace::{Error, Result};
use miniz_oxide::deflate::core::CompressorOxide;
use miniz_oxide::deflate::stream::deflate;
use miniz_oxide::inflate::TINFLStatus;
use miniz_oxide::inflate::core::{DecompressorOxide, decompress, inflate_flags};
use miniz_oxide::{DataFormat, MZError, MZFlush, MZStatus};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::bytes::{Bytes, encoded};

/// Maximum output of one step.
const STEP_BYTES_MAX: usize = 64 * 1024;

/// How far deflate can refer back.
const WINDOW_BYTES: usize = 32 * 1024;

/// Maximum number of unfinished streams. Programs abandon streams, so a further one replaces the one that was used longest
/// ago. A compressor takes about 300 KB.
const STREAMS_MAX: usize = 64;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Request {
    /// Starts a stream, and returns its id. Takes whether it has zlib's framing, and a level from 0 to 9.
    Deflate(bool, u8),
    Inflate(bool),
    /// Gives input to a stream. Returns `[output, bytes consumed, state, CRC-32 of the uncompressed data so far]`.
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

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
enum State {
    /// The stream waits for input.
    Open,
    /// More output may be waiting.
    Full,
    Ended,
    Invalid,
}

struct Step {
    output: Vec<u8>,
    consumed_bytes: usize,
    state: State,
}

enum Coder {
    Deflate(Box<CompressorOxide>),
    Inflate(Box<Inflater>),
}

/// The crate's own stream has a circular window, in which a reference to before the start reads zeros instead of failing.
#[derive(Default)]
struct Inflater {
    decompressor: DecompressorOxide,
    has_framing: bool,
    /// The end of the output so far.
    window: Vec<u8>,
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
    STREAMS.with_borrow_mut(|streams| match request {
        Request::Deflate(has_framing, level) => {
            let mut compressor = Box::<CompressorOxide>::default();
            compressor.set_format_and_level(if has_framing { DataFormat::Zlib } else { DataFormat::Raw }, level);
            Ok(streams.start(Coder::Deflate(compressor)).into())
        }
        Request::Inflate(has_framing) => {
            let inflater = Box::new(Inflater { has_framing, ..Inflater::default() });
            Ok(streams.start(Coder::Inflate(inflater)).into())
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

        let step = match &mut stream.coder {
            Coder::Deflate(compressor) => compress(compressor, input, flush),
            Coder::Inflate(inflater) => inflater.step(input),
        };
        match stream.coder {
            Coder::Deflate(_) => stream.checksum.update(&input[..step.consumed_bytes]),
            Coder::Inflate(_) => stream.checksum.update(&step.output),
        }

        let checksum = stream.checksum.clone().finalize();
        if matches!(step.state, State::Open | State::Full) {
            self.open.push_back(stream);
        }
        Ok(json!([encoded(&step.output), step.consumed_bytes, step.state, checksum]))
    }
}

fn compress(compressor: &mut CompressorOxide, input: &[u8], flush: &Flush) -> Step {
    let mut output = vec![0; STEP_BYTES_MAX];
    let result = deflate(compressor, input, &mut output, flush.mode());
    output.truncate(result.bytes_written);

    let state = match result.status {
        Ok(MZStatus::StreamEnd) => State::Ended,
        Ok(MZStatus::Ok) if output.len() == STEP_BYTES_MAX => State::Full,
        // The error only says that there was nothing to do.
        Ok(MZStatus::Ok) | Err(MZError::Buf) => State::Open,
        _ => State::Invalid,
    };
    Step { output, consumed_bytes: result.bytes_consumed, state }
}

impl Inflater {
    fn step(&mut self, input: &[u8]) -> Step {
        let mut flags =
            inflate_flags::TINFL_FLAG_HAS_MORE_INPUT | inflate_flags::TINFL_FLAG_USING_NON_WRAPPING_OUTPUT_BUF;
        if self.has_framing {
            flags |= inflate_flags::TINFL_FLAG_PARSE_ZLIB_HEADER;
        }

        let start = self.window.len();
        self.window.resize(start + STEP_BYTES_MAX, 0);
        let (status, consumed_bytes, written_bytes) =
            decompress(&mut self.decompressor, input, &mut self.window, start, flags);
        self.window.truncate(start + written_bytes);

        let output = self.window[start..].to_vec();
        self.window.drain(..self.window.len().saturating_sub(WINDOW_BYTES));

        let state = match status {
            TINFLStatus::Done => State::Ended,
            TINFLStatus::HasMoreOutput => State::Full,
            // The input and the space may run out together.
            TINFLStatus::NeedsMoreInput if written_bytes == STEP_BYTES_MAX => State::Full,
            TINFLStatus::NeedsMoreInput => State::Open,
            _ => State::Invalid,
        };
        Step { output, consumed_bytes, state }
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

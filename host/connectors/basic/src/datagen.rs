//! The `datagen` source: generates rows for tests and measurements.
//!
//! Invariants:
//! - A row depends only on the seed and its index: every run, parallelism and resumption gives the same rows.
//! - To keep a rate, the source returns a wait time to the task, and never sleeps.

mod rate;
mod reader;

use async_trait::async_trait;
use millrace_connector_api::options::{first_fault, parse_checked};
use millrace_connector_api::{AccessPolicy, ConnectorError, Listing, SourceConnector, SourceContext, SourceReader};
use millrace_graph::Format;
use rate::Rate;
use reader::DatagenReader;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Maximum length of a random row, in bytes.
const LENGTH_MAX: u32 = 1024 * 1024;

/// Default length of a random row, in bytes, as in Flink.
const LENGTH: u32 = 100;

const SEED: u64 = 0;

/// The kind of records to generate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// consecutive numbers, starting at 0
    #[default]
    Sequence,
    /// random hexadecimal digits, like Flink's generator
    Random,
}

/// Generates records for tests and benchmarks. Every run generates the same records.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Options {
    /// Number of records to generate. Unlimited by default. A restored job keeps the value that it first started with.
    rows: Option<u64>,
    /// Maximum number of records per second, across all subtasks. Unlimited by default.
    rows_per_second: Option<u64>,
    /// The kind of records to generate.
    #[serde(default)]
    kind: Kind,
    /// For random records: seed of the generator.
    #[schemars(extend("default" = SEED))]
    seed: Option<u64>,
    /// For random records: length in bytes, at most 1048576.
    #[schemars(extend("default" = LENGTH))]
    length: Option<u32>,
}

/// A part of the sequence: `first`, `first + step`, and so on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Split {
    first: u64,
    step: u64,
    /// Number of rows; `None` for an endless split.
    rows: Option<u64>,
    rate: Option<Rate>,
}

/// A `datagen` source with parsed options.
#[derive(Debug, Clone)]
pub struct Datagen {
    rows: Option<u64>,
    rows_per_second: Option<u64>,
    row: Row,
}

/// How a row is made from its index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Row {
    Sequence,
    Random { seed: u64, length: usize },
}

impl Datagen {
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        parse_checked("source", "datagen", text, |Options { rows, rows_per_second, kind, seed, length }| {
            let (is_sequence, for_random) = (kind == Kind::Sequence, "it needs \"kind\": \"random\"");
            first_fault([
                (rows_per_second == Some(0), "rows-per-second", "it must not be 0; leave it out for no limit"),
                (is_sequence && seed.is_some(), "seed", for_random),
                (is_sequence && length.is_some(), "length", for_random),
                (length > Some(LENGTH_MAX), "length", &format!("it must not exceed {LENGTH_MAX}")),
            ])?;
            let random = Row::Random { seed: seed.unwrap_or(SEED), length: length.unwrap_or(LENGTH) as usize };
            Ok(Self { rows, rows_per_second, row: if is_sequence { Row::Sequence } else { random } })
        })
    }

    /// Returns one split for each subtask, or fewer if there are fewer rows.
    pub fn enumerate(&self, parallelism: u32) -> Result<Vec<Vec<u8>>, ConnectorError> {
        let parts = u64::from(parallelism.max(1));
        let rate = self.rows_per_second.map(|rows_per_second| Rate { rows_per_second, parts });
        let split = |part: u64| match self.rows {
            None => Split { first: part, step: parts, rows: None, rate },
            Some(rows) => {
                let bound = |part: u64| (u128::from(rows) * u128::from(part) / u128::from(parts)) as u64;
                Split { first: bound(part), step: 1, rows: Some(bound(part + 1) - bound(part)), rate }
            }
        };
        let splits = (0..parts).map(split).filter(|split| split.rows != Some(0));
        splits.map(|split| postcard::to_stdvec(&split).map_err(|_| bad_split())).collect()
    }
}

#[async_trait]
impl SourceConnector for Datagen {
    fn format(&self) -> Format {
        Format::Raw
    }

    fn is_endless(&self) -> bool {
        self.rows.is_none()
    }

    async fn check(&self, _policy: &AccessPolicy) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn splits(
        &self,
        _seen: Option<&[u8]>,
        readers: u32,
        _policy: &AccessPolicy,
    ) -> Result<Listing, ConnectorError> {
        self.enumerate(readers).map(Listing::from)
    }

    fn reader(self: Box<Self>, _context: SourceContext) -> Result<Box<dyn SourceReader>, ConnectorError> {
        Ok(Box::new(DatagenReader::new(self.row)))
    }
}

fn bad_split() -> ConnectorError {
    ConnectorError::BadSplit { connector: "datagen" }
}

impl Row {
    /// Replaces the contents of the buffer with the row of this index.
    fn write(self, index: u64, out: &mut Vec<u8>) {
        out.clear();
        match self {
            Self::Sequence => out.extend_from_slice(itoa::Buffer::new().format(index).as_bytes()),
            Self::Random { seed, length } => {
                let mut state = mix(seed) ^ index;
                while out.len() < length {
                    state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
                    let random = mix(state);
                    for nibble in (0..16).take(length - out.len()) {
                        out.push(b"0123456789abcdef"[(random >> (4 * nibble)) as usize & 15]);
                    }
                }
            }
        }
    }
}

/// The finalizer of SplitMix64.
fn mix(state: u64) -> u64 {
    let state = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let state = (state ^ (state >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    state ^ (state >> 31)
}

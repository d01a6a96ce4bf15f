//! Reads the rows of one split of Parquet or Avro, in blocking threads.

use std::sync::Arc;

use millrace_connector_api::{ConnectorError, blocking};
use millrace_formats::typed::RowType;
use millrace_wire::{BatchBuilder, BatchFlags};

use super::options::{FileFormat, FileSourceOptions};
use super::reading::Reading;
use crate::file_system::{Found, Watched};
use crate::format::avro::AvroRows;
use crate::format::parquet::ParquetRows;
use crate::format::{Position, Rows, Wanted};
use crate::partition::{Partition, folder_value};

/// Maximum number of steps in one poll. Row groups that are left out add no rows, and must not keep a barrier waiting.
const STEPS_MAX: usize = 1_000_000;

pub struct TypedReader {
    input: Arc<Watched>,
    pub rows: Box<dyn Rows>,
}

impl TypedReader {
    /// Opens a range of a file at a position that its rows have had, or else at its first row. Blocks.
    pub fn open(
        reading: &Reading,
        (file, range): (&Found, std::ops::Range<u64>),
        wanted: Wanted,
        resumed: Option<Position>,
    ) -> Result<Self, ConnectorError> {
        let (piece, input) = reading.piece(file, range)?;
        let options = &reading.options;
        let open = |wanted: Wanted| {
            input.explain(match options.format {
                FileFormat::Avro => AvroRows::open(&piece, wanted, resumed).map(|rows| Box::new(rows) as Box<dyn Rows>),
                _ => ParquetRows::open(piece.clone(), wanted, resumed).map(|rows| Box::new(rows) as _),
            })
        };

        let mut rows = open(wanted.clone())?;
        if let Some(fields) = with_path_columns(&file.path, &rows.lacking(), options) {
            let partition = Partition::of(&file.path, Some(&fields), options.partition_null.as_deref())?;
            rows = open(Wanted { partition, ..wanted })?;
        }
        Ok(Self { input, rows })
    }

    /// Appends about `max_bytes` of rows. Returns the reader unless its split has ended.
    pub async fn read(mut self, out: &mut BatchBuilder, max_bytes: usize) -> Result<Option<Self>, ConnectorError> {
        let limit = out.byte_len().saturating_add(max_bytes);
        // Waking a thread costs a tenth as much as decoding a batch.
        while self.rows.is_ready() && self.rows.next(out)? {
            if out.byte_len() >= limit || self.rows.has_skipped() {
                return Ok(Some(self));
            }
        }
        let mut rows = std::mem::replace(out, BatchBuilder::new(BatchFlags::default()));
        let result;
        (result, *out) = blocking(move || Ok((self.fill(&mut rows, limit), rows))).await?;
        result
    }

    fn fill(mut self, out: &mut BatchBuilder, limit: usize) -> Result<Option<Self>, ConnectorError> {
        for _ in 0..STEPS_MAX {
            if !self.rows.next(out).or_else(|error| self.input.explain(Err(error)))? {
                return Ok(None);
            }
            // A poll ends at a bad record, so that its task sets it aside in its turn.
            if out.byte_len() >= limit || self.rows.has_skipped() {
                break;
            }
        }
        Ok(Some(self))
    }
}

/// If the path has columns that the file lacks, returns them together with the declared partition fields.
fn with_path_columns(path: &str, lacking: &[String], options: &FileSourceOptions) -> Option<RowType> {
    let columns = options.schema.as_ref()?.fields().iter();
    let mut fields: Vec<_> = columns
        .filter(|field| lacking.contains(&field.name) && folder_value(path, &field.name, None).is_some())
        .collect();
    if fields.is_empty() {
        return None;
    }

    fields.extend(options.partitions.iter().flat_map(RowType::fields));
    RowType::new(fields.into_iter().map(|field| (field.name.clone(), field.of.clone()))).ok()
}

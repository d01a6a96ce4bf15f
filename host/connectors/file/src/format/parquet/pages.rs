//! Fetches the pages of one column of a row group, one after the other, and limits what they may claim to hold.

use std::io::{self, Read};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use parquet::basic::Compression;
use parquet::column::page::{Page, PageMetadata, PageReader};
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::ColumnChunkMetaData;
use parquet::file::reader::{ChunkReader, Length};
use parquet::file::serialized_reader::SerializedPageReader;
use parquet::schema::types::ColumnDescPtr;

use super::footer::{Fault, stated_page_bytes};
use super::page_limits::{PAGE_BYTES_MAX, check_counts, damaged, decompress, holds_bytes, is_unbounded};
use crate::format::interface::Piece;
use crate::format::window::Window;

/// Maximum length of the current pages and dictionaries of all columns, in bytes. The pages that a batch has passed,
/// and the entries of the dictionaries, may each take as much again.
const HELD_BYTES_MAX: u64 = 512 * 1024 * 1024;

/// Maximum number of values in the pages of lists and maps that one batch of rows begins, in all columns. A few bytes
/// can stand for billions of values in one row.
const REPEATED_VALUES_MAX: u64 = 64_000_000;

/// The usual and the maximum length of a page's header, which may have its least and greatest value, in bytes.
const HEADER_BYTES: usize = 256;
const HEADER_BYTES_MAX: usize = 40 * 1024 * 1024;

/// Returns where a column begins in its file, and its length.
pub fn place_of(column: &ColumnChunkMetaData) -> Result<(u64, u64), Fault> {
    // Some writers state 0 for a dictionary that does not exist.
    let start = column.dictionary_page_offset().filter(|offset| *offset > 0).unwrap_or(column.data_page_offset());
    Ok((start.try_into()?, column.compressed_size().try_into()?))
}

/// What the columns of a row group have in memory together.
#[derive(Default)]
pub struct Held {
    /// The values of repeated columns in the batch.
    repeated: AtomicU64,
    bytes: AtomicU64,
    /// The earlier pages that the batch's values may still refer to, in bytes.
    passed: AtomicU64,
    /// The decoded entries of dictionaries, in bytes.
    entries: AtomicU64,
    windows: Mutex<Vec<Arc<Mutex<Window>>>>,
}

impl Held {
    /// Returns whether the rest of the row group is in memory.
    pub fn has_read_all(&self) -> bool {
        self.windows.lock().is_ok_and(|windows| windows.iter().all(|window| locked(window).has_read_all()))
    }

    pub fn begin_batch(&self) {
        self.repeated.store(0, Ordering::Relaxed);
        self.passed.store(0, Ordering::Relaxed);
    }
}

fn hold(held: &AtomicU64, bytes: u64) -> Result<()> {
    if held.fetch_add(bytes, Ordering::Relaxed) + bytes <= HELD_BYTES_MAX {
        return Ok(());
    }
    let reason = format!("the current pages of the selected columns exceed {HELD_BYTES_MAX} bytes; read fewer columns");
    Err(ParquetError::General(reason))
}

pub struct Pages {
    pages: SerializedPageReader<Chunk>,
    pub column: ColumnDescPtr,
    /// The pages that were put back, the next one last.
    unread: Vec<Page>,
    /// The codec, if the library is not left to decompress.
    compression: Option<Compression>,
    held: Arc<Held>,
    /// The length of the last page of data.
    page_bytes: u64,
}

impl Pages {
    pub fn open(
        piece: &Piece,
        column: &ColumnChunkMetaData,
        rows: usize,
        ahead_bytes: u64,
        held: &Arc<Held>,
    ) -> Result<Self, Fault> {
        if column.file_path().is_some_and(|path| !path.is_empty()) {
            return Err("its column chunks are stored in external files, which is not supported".into());
        }
        let (start, length) = place_of(column)?;
        let chunk = Chunk(Arc::new(Mutex::new(Window::new(piece, start, start + length, ahead_bytes))), piece.bytes);
        held.windows.lock().unwrap_or_else(PoisonError::into_inner).push(Arc::clone(&chunk.0));
        let compression = Some(column.compression()).filter(|codec| is_unbounded(*codec));
        let mut column =
            column.clone().into_builder().set_dictionary_page_offset(None).set_data_page_offset(start as i64);
        if compression.is_some() {
            column = column.set_compression(Compression::UNCOMPRESSED);
        }
        let column = column.build()?;
        let pages = SerializedPageReader::new(Arc::new(chunk), &column, rows, None)?;
        let (column, held) = (column.column_descr_ptr(), Arc::clone(held));
        Ok(Self { pages, column, unread: Vec::new(), compression, held, page_bytes: 0 })
    }

    /// Makes a page the next one. Not for repeated columns, whose reader looks ahead.
    pub fn put_back(&mut self, page: Page) {
        self.unread.push(page);
    }

    /// PyArrow writes data pages without values, and the library takes one for the end of the column.
    fn next_unless_empty(&mut self) -> Result<Option<Page>> {
        loop {
            match self.pages.get_next_page()? {
                Some(page) if page.is_data_page() && page.num_values() == 0 => {}
                next => return Ok(next),
            }
        }
    }
}

impl PageReader for Pages {
    fn get_next_page(&mut self) -> Result<Option<Page>> {
        if let Some(page) = self.unread.pop() {
            return Ok(Some(page));
        }
        let Some(mut page) = self.next_unless_empty()? else { return Ok(None) };
        self.compression.map_or(Ok(()), |codec| decompress(&mut page, codec))?;
        let (values, decoded) = (u64::from(page.num_values()), check_counts(&page, &self.column)?);
        let bytes = page.buffer().len() as u64;
        if page.is_dictionary_page() {
            hold(&self.held.entries, decoded)?;
            hold(&self.held.bytes, bytes)?;
        } else {
            let passed = std::mem::replace(&mut self.page_bytes, bytes + decoded);
            self.held.bytes.fetch_sub(passed, Ordering::Relaxed);
            hold(&self.held.bytes, self.page_bytes)?;
            hold(&self.held.passed, if holds_bytes(&self.column) { passed } else { 0 })?;
        }
        let is_repeated = self.column.max_rep_level() > 0;
        if is_repeated && self.held.repeated.fetch_add(values, Ordering::Relaxed) + values > REPEATED_VALUES_MAX {
            return Err(ParquetError::General(format!("a batch of rows has more than {REPEATED_VALUES_MAX} values")));
        }
        Ok(Some(page))
    }

    fn peek_next_page(&mut self) -> Result<Option<PageMetadata>> {
        self.pages.peek_next_page()
    }

    fn skip_next_page(&mut self) -> Result<()> {
        self.pages.skip_next_page()
    }

    fn at_record_boundary(&mut self) -> Result<bool> {
        // The last row ends with its page, also if empty ones follow.
        while self.pages.peek_next_page()?.is_some_and(|page| page.num_levels == Some(0)) {
            self.pages.skip_next_page()?;
        }
        self.pages.at_record_boundary()
    }
}

impl Iterator for Pages {
    type Item = Result<Page>;

    fn next(&mut self) -> Option<Self::Item> {
        self.get_next_page().transpose()
    }
}

/// A column's part of a file, and the length of the file.
struct Chunk(Arc<Mutex<Window>>, u64);

fn locked(window: &Mutex<Window>) -> MutexGuard<'_, Window> {
    window.lock().unwrap_or_else(PoisonError::into_inner)
}

fn check_page(bytes: u64) -> io::Result<()> {
    if bytes > PAGE_BYTES_MAX { Err(damaged().into()) } else { Ok(()) }
}

impl Length for Chunk {
    fn len(&self) -> u64 {
        self.1
    }
}

impl ChunkReader for Chunk {
    type T = Header;

    fn get_read(&self, start: u64) -> Result<Header> {
        Ok(Header { window: Arc::clone(&self.0), start: Some(start) })
    }

    fn get_bytes(&self, start: u64, length: usize) -> Result<Bytes> {
        check_page(length as u64)?;
        let mut window = locked(&self.0);
        window.seek(start);
        Ok(window.next_bytes(length)?)
    }
}

/// Reads the header of a page. The library also asks for readers that it does not use.
struct Header {
    window: Arc<Mutex<Window>>,
    /// `None` after the first read.
    start: Option<u64>,
}

impl Read for Header {
    fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
        let mut window = locked(&self.window);
        if let Some(start) = self.start.take() {
            window.seek(start);
            let stated = match stated_page_bytes(window.peek(HEADER_BYTES)?) {
                None => stated_page_bytes(window.peek(HEADER_BYTES_MAX)?),
                stated => stated,
            };
            check_page(stated.unwrap_or(u64::MAX))?;
        }
        window.read(target)
    }
}

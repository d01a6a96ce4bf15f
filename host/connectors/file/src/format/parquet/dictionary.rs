//! Reads a column of texts for as long as its pages refer to a dictionary, as most pages do. The library would count a
//! reference for each value, so it gets a dictionary of the places of those texts instead.

use bytes::Buf;
use millrace_formats::typed::{Column, Layout};
use parquet::basic::{Encoding, Type as Physical};
use parquet::column::page::{Page, PageMetadata, PageReader};
use parquet::column::reader::ColumnReaderImpl;
use parquet::data_type::Int64Type;
use parquet::errors::{ParquetError, Result};
use parquet::schema::types::{ColumnDescriptor, Type};
use tokio::sync::mpsc::{Receiver, Sender, channel};

use super::pages::Pages;

/// Hands pages to the library one at a time. It asks again after it has found none.
struct Queue(Receiver<Page>);

fn queue(first: Page) -> (Sender<Page>, Box<Queue>) {
    let (sender, receiver) = channel(1);
    let _cannot_fail = sender.try_send(first);
    (sender, Box::new(Queue(receiver)))
}

pub fn no_pages() -> Box<dyn PageReader> {
    Box::new(Queue(channel(1).1))
}

impl PageReader for Queue {
    fn get_next_page(&mut self) -> Result<Option<Page>> {
        Ok(self.0.try_recv().ok())
    }

    fn peek_next_page(&mut self) -> Result<Option<PageMetadata>> {
        Err(ParquetError::NYI("looking ahead in a queue of pages".to_owned()))
    }

    fn skip_next_page(&mut self) -> Result<()> {
        self.get_next_page().map(drop)
    }
}

impl Iterator for Queue {
    type Item = Result<Page>;

    fn next(&mut self) -> Option<Self::Item> {
        self.get_next_page().transpose()
    }
}

/// A part of the dictionary's page: its start in the upper half, and its length in the lower.
type Span = i64;

pub struct Dictionary {
    /// `None` once a page has another encoding.
    pages: Option<Pages>,
    /// The file's own dictionary.
    page: Page,
    feed: Sender<Page>,
    reader: ColumnReaderImpl<Int64Type>,
    values: Vec<Span>,
}

fn damaged() -> ParquetError {
    ParquetError::General("its dictionary is damaged".to_owned())
}

impl Dictionary {
    /// Returns the pages as they were, unless they are texts outside lists that begin with a dictionary.
    pub fn open(mut pages: Pages) -> Result<Result<Self, Box<Pages>>> {
        let column = pages.column.clone();
        let is_text = column.physical_type() == Physical::BYTE_ARRAY && column.max_rep_level() == 0;
        let Some(page) = is_text.then(|| pages.get_next_page()).transpose()?.flatten() else {
            return Ok(Err(Box::new(pages)));
        };
        if !page.is_dictionary_page() || !matches!(page.encoding(), Encoding::PLAIN | Encoding::PLAIN_DICTIONARY) {
            pages.put_back(page);
            return Ok(Err(Box::new(pages)));
        }
        let (mut rest, mut spans) = (&page.buffer()[..], Vec::new());
        for _ in 0..page.num_values() {
            let length = rest.try_get_u32_le().map_err(|_| damaged())? as usize;
            spans.extend_from_slice(&(((page.buffer().len() - rest.len()) << 32 | length) as Span).to_le_bytes());
            rest = rest.get(length..).ok_or_else(damaged)?;
        }
        let (num_values, encoding) = (page.num_values(), Encoding::PLAIN);
        let (feed, queue) = queue(Page::DictionaryPage { buf: spans.into(), num_values, encoding, is_sorted: false });
        let of = Type::primitive_type_builder("span", Physical::INT64).build()?;
        let described = ColumnDescriptor::new(of.into(), column.max_def_level(), 0, column.path().clone());
        let reader = ColumnReaderImpl::new(described.into(), queue);
        Ok(Ok(Self { pages: Some(pages), page, feed, reader, values: Vec::new() }))
    }

    /// Reads the next rows. Fewer only at the column's end, or at a page of another encoding.
    pub fn load(&mut self, rows: usize, definitions: &mut Vec<i16>) -> Result<usize> {
        self.values.clear();
        let Some(pages) = &mut self.pages else { return Ok(0) };
        let mut loaded = 0;
        loop {
            loaded += self.reader.read_records(rows - loaded, Some(definitions), None, &mut self.values)?.0;
            let Some(page) = (loaded < rows).then(|| pages.get_next_page()).transpose()?.flatten() else {
                return Ok(loaded);
            };
            if !page.is_data_page() || !matches!(page.encoding(), Encoding::RLE_DICTIONARY | Encoding::PLAIN_DICTIONARY)
            {
                pages.put_back(page);
                return Ok(loaded);
            }
            self.feed.try_send(page).map_err(|_| damaged())?;
        }
    }

    pub fn byte_len(&self) -> usize {
        self.values.iter().map(|span| *span as u32 as usize).sum()
    }

    #[inline]
    pub fn values(&self) -> impl Iterator<Item = &[u8]> {
        let texts = &self.page.buffer()[..];
        self.values.iter().map(|span| &texts[(span >> 32) as usize..][..*span as u32 as usize])
    }

    /// Returns the values as a column of text or bytes.
    pub fn column(&self) -> Column {
        // A copy of a fixed length needs no call. The next value overwrites what it has copied too much.
        const SHORT: usize = 16;
        let (texts, mut values, mut end) = (&self.page.buffer()[..], vec![0; self.byte_len() + SHORT], 0);
        let mut column = Column::with_children(Layout::Bytes, Vec::new());
        column.offsets.extend(self.values.iter().map(|span| {
            let (text, length) = (&texts[(span >> 32) as usize..], *span as u32 as usize);
            match text.first_chunk::<SHORT>().filter(|_| length <= SHORT) {
                Some(short) => values[end..end + SHORT].copy_from_slice(short),
                None => values[end..end + length].copy_from_slice(&text[..length]),
            }
            end += length;
            end as u32
        }));
        values.truncate(end);
        Column { len: self.values.len(), values, ..column }
    }

    /// Returns the unread pages. A later one may refer to the dictionary again.
    pub fn take_pages(&mut self) -> Option<Pages> {
        let mut pages = self.pages.take()?;
        pages.put_back(self.page.clone());
        Some(pages)
    }
}

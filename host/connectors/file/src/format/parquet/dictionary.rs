//! Reads a scalar field of the rows for as long as its pages refer to a dictionary, as most pages do. Each entry is
//! converted to JSON once, and the library gets a dictionary of the places of those texts.

use parquet::basic::{Encoding, Type as Physical};
use parquet::column::page::{Page, PageMetadata, PageReader};
use parquet::column::reader::ColumnReaderImpl;
use parquet::data_type::Int64Type;
use parquet::errors::{ParquetError, Result};
use parquet::schema::types::{ColumnDescriptor, Type};
use tokio::sync::mpsc::{Receiver, Sender, channel};

use super::column::{Column, DAMAGED};
use super::pages::Pages;
use super::rendered::{Rendered, Span, span};
use super::scalar::Meaning;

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

/// The texts of a dictionary.
pub struct Entries {
    page: Page,
    spans: Vec<Span>,
    null: Span,
}

impl Entries {
    /// Renders a column's dictionary. Returns `None`, and leaves the pages as they were, if there is none, if it needs
    /// more than `bytes_max`, or if an entry is invalid, which is an error only for a row that has it.
    pub fn render(
        pages: &mut Pages,
        meaning: Meaning,
        label: &[u8],
        bytes_max: usize,
        rendered: &mut Rendered,
    ) -> Result<Option<Self>> {
        let Some(page) = pages.get_next_page()? else { return Ok(None) };
        let (count, text) = (page.num_values() as usize, &mut rendered.text);
        let (first, least_bytes) = (text.len(), page.buffer().len() + count * (label.len() + size_of::<Span>()));
        let is_plain = matches!(page.encoding(), Encoding::PLAIN | Encoding::PLAIN_DICTIONARY);
        if !page.is_dictionary_page() || !is_plain || least_bytes > bytes_max {
            pages.put_back(page);
            return Ok(None);
        }
        // A dictionary is encoded as the values of a column without nulls are.
        let values = Page::DataPage {
            buf: page.buffer().clone(),
            num_values: page.num_values(),
            encoding: Encoding::PLAIN,
            def_level_encoding: Encoding::RLE,
            rep_level_encoding: Encoding::RLE,
            statistics: None,
        };
        let required = ColumnDescriptor::new(pages.column.self_type_ptr(), 0, 0, pages.column.path().clone());
        let mut column = Column::new(required.into(), meaning, queue(values).1);
        column.load(count)?;
        let mut spans = Vec::with_capacity(count);
        for _ in 0..count {
            let start = text.len();
            text.extend_from_slice(label);
            if column.put(text).is_err() || text.len() - first > bytes_max {
                text.truncate(first);
                pages.put_back(page);
                return Ok(None);
            }
            spans.push(span(start, text.len()));
        }
        let start = text.len();
        text.extend([label, b"null"].concat());
        let null = span(start, text.len());
        rendered.end_field();
        Ok(Some(Self { page, spans, null }))
    }
}

pub struct Dictionary {
    pages: Pages,
    /// The file's own dictionary.
    page: Page,
    null: Span,
    feed: Sender<Page>,
    reader: ColumnReaderImpl<Int64Type>,
    definitions: Vec<i16>,
    values: Vec<Span>,
    with_nulls: Vec<Span>,
}

impl Dictionary {
    pub fn new(pages: Pages, Entries { page, spans, null }: Entries) -> Result<Self> {
        let (feed, queue) = queue(Page::DictionaryPage {
            buf: spans.iter().flat_map(|span| span.to_le_bytes()).collect(),
            num_values: page.num_values(),
            encoding: Encoding::PLAIN,
            is_sorted: false,
        });
        let of = Type::primitive_type_builder("span", Physical::INT64).build()?;
        let described = ColumnDescriptor::new(of.into(), pages.column.max_def_level(), 0, pages.column.path().clone());
        let reader = ColumnReaderImpl::new(described.into(), queue);
        let (definitions, values, with_nulls) = Default::default();
        Ok(Self { pages, page, null, feed, reader, definitions, values, with_nulls })
    }

    /// Returns the field of the next rows. Of fewer rows only at the column's end, or at a page of another encoding.
    pub fn load(&mut self, rows: usize) -> Result<&[Span]> {
        let Self { reader, definitions, values, with_nulls, .. } = self;
        definitions.clear();
        values.clear();
        let mut loaded = 0;
        loop {
            loaded += reader.read_records(rows - loaded, Some(definitions), None, values)?.0;
            let Some(page) = (loaded < rows).then(|| self.pages.get_next_page()).transpose()?.flatten() else { break };
            if !page.is_data_page() || !matches!(page.encoding(), Encoding::RLE_DICTIONARY | Encoding::PLAIN_DICTIONARY)
            {
                self.pages.put_back(page);
                break;
            }
            self.feed.try_send(page).map_err(|_| ParquetError::General(DAMAGED.to_owned()))?;
        }
        if values.len() == loaded {
            return Ok(values);
        }
        if definitions.iter().filter(|level| **level == 0).count() + values.len() != loaded {
            return Err(ParquetError::General(DAMAGED.to_owned()));
        }
        let (mut values, null) = (values.iter().copied(), self.null);
        with_nulls.clear();
        with_nulls
            .extend(definitions.iter().map(|level| if *level == 0 { null } else { values.next().unwrap_or(null) }));
        Ok(with_nulls)
    }

    /// Returns the unread pages. A later one may refer to the dictionary again.
    pub fn into_pages(mut self) -> Pages {
        self.pages.put_back(self.page);
        self.pages
    }
}

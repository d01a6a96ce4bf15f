//! What a connector can do with a table. An error in it is shown only if a statement uses the table that way.

use crate::encoder;
use crate::layout::Layout;
use crate::metadata::{self, Direction};
use crate::native::Native;
use crate::options::Options;
use crate::payload::{Codec, PLAIN_FORMATS, Payload};
use crate::table::{ChangelogMode, Endpoint, Remote, Sink, Source, Table, TableError};

type Lookup = Box<dyn FnOnce(&Table, &[usize], &[usize]) -> Result<Remote, TableError>>;

pub struct Access {
    pub source: Result<Source, TableError>,
    pub sink: Result<Sink, TableError>,
    pub lookup: Option<Lookup>,
}

impl Access {
    pub fn none(options: &Options<'_>) -> Self {
        let connector = options.text("connector").unwrap_or_default();
        let refuse = |action: &str, other: &str| {
            let name = &options.table.name;
            TableError::at(
                "connector",
                format!("the table `{name}` cannot be {action}: '{connector}' is only for {other}"),
            )
        };
        Self { source: Err(refuse("read", "INSERT INTO")), sink: Err(refuse("written", "reading")), lookup: None }
    }
}

/// Returns the payload of a connector whose records are messages, which are JSON by default.
pub fn message_payload(options: &Options<'_>) -> Result<Payload, TableError> {
    let format = options.choice("format", &PLAIN_FORMATS)?.unwrap_or("json");
    Payload::without(options.table, Codec::from_options(options, "", format)?, &[])
}

/// Returns the changes that a source of this format gives. Plain records are inserts, unless an option makes them upserts.
pub fn source_mode(options: &Options<'_>, codec: &Codec) -> Result<ChangelogMode, TableError> {
    if codec.has_changes() || options.choice("changelog-mode", &["upsert"])?.is_none() {
        return Ok(codec.source_mode());
    }
    if options.table.primary_key.is_empty() {
        return Err(TableError::at("changelog-mode", "'changelog-mode' = 'upsert' needs PRIMARY KEY (…) NOT ENFORCED"));
    }
    Ok(ChangelogMode::Upsert)
}

/// Returns a sink without metadata. One subtask writes changes, so that readers get them in order.
pub fn plain_sink(table: &Table, native: &Native, data: &str, payload: Payload) -> Result<Sink, TableError> {
    metadata::refuse_all(table, Direction::Write)?;
    let codec = &payload.codec;
    let endpoint = native.endpoint(codec.edge_format(), codec.sink_mode(), data);
    Ok(encoder::sink(table, Endpoint { is_single: codec.has_changes(), ..endpoint }, Layout::plain(payload)))
}

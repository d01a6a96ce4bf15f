//! The `nexmark` table: the people, auctions and bids of the Nexmark benchmark, made from the numbers of `datagen`.

mod events;
mod random;

use std::rc::Rc;

use millrace::batch::Rows;
use millrace::graph::{Format, NativeConnector};
use millrace::{Error, Result};
use sql_scalar::{Change, ChunkBuilder, Type};

use crate::options::Options;
use crate::scanner::sequence_number;
use crate::table::{ChangelogMode, Decoder, Endpoint, Source, Table, TableError};
use events::Generator;

/// The default number of events in a second of event time.
const RATE: u64 = 10_000;

/// Keeps the arithmetic of times within 64 bits.
const NUMBER_MAX: u64 = 1 << 50;

/// The types of the columns. Names are the user's choice.
const TYPES: [&str; 4] = [
    "INT",
    "ROW<BIGINT, STRING, STRING, STRING, STRING, STRING, TIMESTAMP(3), STRING>",
    "ROW<BIGINT, STRING, STRING, BIGINT, BIGINT, TIMESTAMP(3), TIMESTAMP(3), BIGINT, BIGINT, STRING>",
    "ROW<BIGINT, BIGINT, BIGINT, STRING, STRING, TIMESTAMP(3), STRING>",
];

pub(crate) fn source(table: &Table) -> Result<Source, TableError> {
    let options = Options::new(table);
    options.text("connector");
    let events = options.number::<u64>("events.num")?.filter(|events| *events > 0);
    let rate = options.number::<u64>("first-event.rate")?.unwrap_or(RATE);
    if rate == 0 {
        return Err(TableError::at("first-event.rate", "'first-event.rate' must be at least 1"));
    }
    for (key, only) in
        [("next-event.rate", rate), ("person.proportion", 1), ("auction.proportion", 3), ("bid.proportion", 46)]
    {
        if options.number::<u64>(key)?.is_some_and(|given| given != only) {
            return Err(TableError::at(key, format!("'{key}' can only be {only}; leave it out")));
        }
    }
    options.finish()?;
    let physical = table.columns.iter().map(|column| column.metadata.is_none().then(|| without_names(&column.ty)));
    if !physical.eq(TYPES.map(|ty| Some(ty.to_owned()))) {
        let message =
            format!("a nexmark table needs the columns event type, person, auction and bid: {}", TYPES.join("; "));
        return Err(TableError::at("connector", message));
    }
    let options = events.map_or_else(|| "{}".to_owned(), |rows| format!(r#"{{"rows":{rows}}}"#));
    Ok(Source {
        projection: None,
        sharing: None,
        endpoint: Endpoint {
            connector: NativeConnector { connector: "datagen".to_owned(), options },
            format: Format::Raw,
            mode: ChangelogMode::Append,
            identity: format!("nexmark {rate}"),
            // A bounded sequence is split into ranges, whose event times would be far apart.
            is_single: events.is_some(),
            is_at_least_once: false,
            is_unchecked: false,
        },
        is_bounded: events.is_some(),
        // Whole events are made whatever the query reads, as in the benchmark's own generator.
        decoder: Rc::new(move |_| Box::new(Generator::new(rate))),
    })
}

fn without_names(ty: &Type) -> String {
    match ty {
        Type::Row(fields) => {
            format!("ROW<{}>", fields.iter().map(|field| field.ty.to_string()).collect::<Vec<_>>().join(", "))
        }
        _ => ty.to_string(),
    }
}

impl Decoder for Generator {
    fn fill(&mut self, records: &mut Rows<'_>, chunk: &mut ChunkBuilder) {
        let rows = chunk.rows..chunk.rows + chunk.room();
        let Some(columns) = chunk.columns(TYPES.len()).first_chunk_mut() else { return };
        self.share_texts(columns);
        let numbers =
            records.clone().map_while(|record| sequence_number(&record).filter(|number| *number < NUMBER_MAX));
        let count = rows.zip(numbers).map(|(row, number)| self.event(number as i64, columns, row)).count();
        chunk.rows += count;
        records.take(count).for_each(drop);
    }

    fn decode(&mut self, _timestamp: i64, _payload: &[u8]) -> Result<Change<'_>> {
        Err(Error::msg("not the number of a Nexmark event"))
    }
}

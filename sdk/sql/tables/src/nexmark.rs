//! The `nexmark` table: the people, auctions and bids of the Nexmark benchmark, made from the numbers of `datagen`.

mod events;
mod random;

use std::rc::Rc;

use millrace::graph::{Format, NativeConnector};
use millrace::{Error, Result};
use sql_scalar::{Change, Type, Value};

use crate::options::Options;
use crate::table::{ChangelogMode, Decoder, Endpoint, Source, Table, TableError};
use events::Generator;

/// The default number of events in a second of event time.
const RATE: u64 = 10_000;

/// Keeps the arithmetic of times within 64 bits.
const NUMBER_MAX: u64 = 1 << 50;

/// More rows than a chunk holds, so that each is free when its turn comes again.
const SPARE_BIDS: usize = 260;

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
        decoder: Rc::new(move |_| {
            Box::new(Events {
                generator: Generator::new(rate),
                row: Default::default(),
                bids: (0..SPARE_BIDS).map(|_| Rc::default()).collect(),
            })
        }),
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

struct Events {
    generator: Generator,
    row: [Value; 4],
    bids: Vec<Rc<[Value; 7]>>,
}

impl Decoder for Events {
    fn decode(&mut self, _timestamp: i64, payload: &[u8]) -> Result<Change<'_>> {
        let append = |number: u64, digit: &u8| {
            (digit.is_ascii_digit() && number < NUMBER_MAX / 10).then(|| number * 10 + u64::from(digit - b'0'))
        };
        let number =
            payload.iter().try_fold(0, append).ok_or_else(|| Error::msg("not the number of a Nexmark event"))?;
        let (kind, event) = self.generator.event(number as i64, &mut self.bids[number as usize % SPARE_BIDS]);
        if self.row[1 + kind].is_null() {
            self.row = [Value::Int(kind as i64), Value::Null, Value::Null, Value::Null];
        }
        self.row[1 + kind].set_list(event);
        Ok(Change::insert(&self.row))
    }
}

//! Chooses a table's connector.

mod access;
mod console;
mod datagen;
mod filesystem;
mod http;
mod iceberg;
mod kafka;
mod kafka_formats;
mod kafka_positions;
mod lake;
mod lookup;
mod messaging;
mod postgres;
mod random;
mod stored;
mod upserts;

use sql_scalar::Settings;

use self::access::Access;
pub use self::stored::STORED;
use crate::notation;
use crate::options::Options;
use crate::payload::converts_via_text;
use crate::table::{ChangelogMode, Remote, Sink, Source, Table, TableError};

type Open = fn(&Options<'_>, &Settings) -> Result<Access, TableError>;

const CONNECTORS: &[(&str, Open)] = &[
    ("blackhole", console::blackhole),
    ("datagen", datagen::open),
    ("filesystem", filesystem::open),
    ("guest", messaging::guest),
    ("http", http::lookup),
    ("http-poll", http::poll),
    ("iceberg", iceberg::open),
    ("jdbc", postgres::jdbc),
    ("kafka", kafka::plain),
    ("mqtt", messaging::mqtt),
    ("nats", messaging::nats),
    ("nexmark", nexmark),
    ("postgres-cdc", postgres::cdc),
    ("print", console::print),
    ("stream", messaging::stream),
    (STORED, stored::open),
    ("upsert-kafka", kafka::upsert),
    ("webhook", http::webhook),
];

fn nexmark(options: &Options<'_>, _: &Settings) -> Result<Access, TableError> {
    // The generator checks its options itself.
    options.below("");
    Ok(Access { source: Ok(crate::nexmark::source(options.table)?), ..Access::none(options) })
}

fn open(table: &Table, settings: &Settings) -> Result<Access, TableError> {
    let options = Options::new(table);
    let names: Vec<_> = CONNECTORS.iter().map(|(name, _)| *name).collect();
    let chosen = options.choice("connector", &names)?;
    let (name, open) =
        CONNECTORS.iter().find(|(name, _)| Some(*name) == chosen).ok_or_else(|| options.missing("connector"))?;
    if !table.partition_keys.is_empty() && !matches!(*name, "filesystem" | "iceberg" | "blackhole" | "print") {
        return Err(TableError::at("connector", format!("a '{name}' table has no partitions; remove PARTITIONED BY")));
    }
    let mut access = open(&options, settings)?;
    if let (Some(1), Ok(source)) = (options.number::<u64>("scan.parallelism")?, &mut access.source) {
        source.endpoint.is_single = true;
    }
    if let (Some(1), Ok(sink)) = (options.number::<u64>("sink.parallelism")?, &mut access.sink) {
        sink.endpoint.is_single = true;
    }
    converts_via_text(&options)?;
    options.finish()?;
    Ok(access)
}

fn has_connector(table: &Table, names: &[&str]) -> bool {
    table.option("connector").is_some_and(|connector| names.iter().any(|name| name.eq_ignore_ascii_case(connector)))
}

/// Returns whether a table has a primary key, although nothing keeps it from having several rows with one key.
pub fn ignores_key(table: &Table) -> bool {
    !table.primary_key.is_empty()
        && has_connector(table, &["filesystem", "guest", "http-poll", "mqtt", "nats", "stream"])
        && source(table, &Settings::default()).is_ok_and(|source| source.endpoint.mode == ChangelogMode::Append)
}

/// Returns whether a table's values may get their declared types before its decoder can count the rounded ones.
pub fn has_typed_input(table: &Table) -> bool {
    let is_text =
        |format: &str| ["csv", "json", "json-confluent", "raw"].iter().any(|it| it.eq_ignore_ascii_case(format));
    let mut formats = ["format", "key.format", "value.format"].into_iter().filter_map(|key| table.option(key));
    has_connector(table, &["iceberg", "jdbc", "postgres-cdc"]) || !formats.all(is_text)
}

/// Checks what has to be right however the table is used.
pub fn check(table: &Table) -> Result<(), TableError> {
    open(table, &Settings::default()).map(drop)
}

pub fn source(table: &Table, settings: &Settings) -> Result<Source, TableError> {
    open(table, settings)?.source
}

pub fn sink(table: &Table, settings: &Settings) -> Result<Sink, TableError> {
    notation::check_writable(table)?;
    open(table, settings)?.sink
}

/// Returns the node that finds rows by the columns `keys`, if the connector can be asked for rows. Columns that are not
/// `needed` are null.
pub fn lookup(
    table: &Table,
    keys: &[usize],
    needed: &[usize],
    settings: &Settings,
) -> Result<Option<Remote>, TableError> {
    open(table, settings)?.lookup.map(|lookup| lookup(table, keys, needed)).transpose()
}

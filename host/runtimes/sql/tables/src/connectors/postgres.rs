//! The connectors `postgres-cdc` and `jdbc`.

use millrace::graph::Format;
use sql_scalar::{Settings, Type};

use super::access::{Access, plain_sink};
use super::lookup::{self, Service};
use super::upserts;
use crate::dialect::Dialect;
use crate::layout::Layout;
use crate::metadata::{self, Direction, INSTANT, Origin};
use crate::native::{FAIL_OR_SKIP, Kind, Mapping, Native};
use crate::options::Options;
use crate::payload::{Codec, Debezium, Payload, names_at, trims_char};
use crate::table::{ChangelogMode, Endpoint, Source, Table, TableError};
use crate::{chunks, decoder, shared_slot};

const DEFAULT_PORT: u16 = 5432;

const CDC: &[Mapping<'_>] = &[
    ("slot.name", "slot", Kind::Text),
    ("debezium.publication.name", "publication", Kind::Text),
    ("scan.lsn-commit.checkpoints-num-delay", "retained-checkpoints", Kind::Number),
    ("scan.schema-changes", "schema-changes", Kind::Choice(&["follow", "fail"])),
    ("scan.gaps", "gaps", Kind::Choice(&["fail", "ignore"])),
];

const CDC_IGNORED: &[&str] = &[
    "decoding.plugin.name",
    "heartbeat.interval.ms",
    "connect.timeout",
    "connect.max-retries",
    "connection.pool.size",
    "scan.snapshot.fetch.size",
    "scan.incremental.snapshot.enabled",
    "scan.incremental.snapshot.chunk.size",
];

const SINK: &[Mapping<'_>] = &[
    ("sink.delivery-guarantee", "guarantee", Kind::Choice(&["exactly-once", "at-least-once"])),
    ("sink.rejected", "rejected", FAIL_OR_SKIP),
    ("sink.staging-schema", "staging-schema", Kind::Text),
];

const LOOKUP: &[Mapping<'_>] = &[
    ("lookup.cache.ttl", "cache-ttl", Kind::Duration),
    ("lookup.partial-cache.expire-after-write", "cache-ttl", Kind::Duration),
    ("lookup.partial-cache.max-size", "cache-size", Kind::Size),
    ("lookup.capacity", "capacity", Kind::Number),
    ("lookup.timeout", "timeout", Kind::Duration),
];

const JDBC_IGNORED: &[&str] = &[
    "driver",
    "connection.max-retry-timeout",
    "scan.fetch-size",
    "scan.auto-commit",
    "sink.buffer-flush.max-rows",
    "sink.buffer-flush.interval",
    "sink.max-retries",
    "lookup.max-retries",
    "lookup.cache.max-rows",
    "lookup.partial-cache.max-rows",
];

fn connection(options: &Options<'_>, url: String) -> Result<Native, TableError> {
    let mut native = Native::new("postgres");
    native.set("url", url);
    native.copy(options, &[("password", "password", Kind::Secret)])?;
    native.copy_tls(options, "tls")?;
    Ok(native)
}

fn percent_encoded(text: &str) -> String {
    let encode = |byte: u8| if byte.is_ascii_alphanumeric() { char::from(byte).into() } else { format!("%{byte:02X}") };
    text.bytes().map(encode).collect()
}

pub fn cdc(options: &Options<'_>, settings: &Settings) -> Result<Access, TableError> {
    let table = options.table;
    options.ignore(CDC_IGNORED);
    let database = options.required("database-name")?;
    let mut url = format!(
        "postgres://{}@{}:{}/{}",
        percent_encoded(options.required("username")?),
        options.required("hostname")?,
        options.number("port")?.unwrap_or(DEFAULT_PORT),
        percent_encoded(database),
    );
    let ssl_modes = ["disable", "prefer", "require", "verify-ca", "verify-full"];
    if let Some(mode) = options.choice("debezium.database.sslmode", &ssl_modes)? {
        url.extend(["?sslmode=", mode]);
    }
    let names = (options.text("schema-name").unwrap_or("public"), options.required("table-name")?);
    let name = format!("{}.{}", names.0, names.1);
    let slot = options.text("slot.name").map(|slot| format!("{url} {slot}"));
    let snapshot =
        match options.choice("scan.startup.mode", &["initial", "latest-offset", "committed-offset", "snapshot"])? {
            None | Some("initial") => "initial",
            Some("snapshot") => "initial-only",
            Some(_) => "never",
        };
    let is_bounded = snapshot == "initial-only";
    let has_old_rows = snapshot != "never";
    let mut debezium = Debezium { has_old_rows, ..Debezium::from_options(options, Dialect::POSTGRES)? };
    // The host trims instead. It knows the stored types, and how a restored job has read them.
    debezium.dialect.trims_char = false;
    let codec = Codec::Debezium(debezium);
    let mode = if is_bounded { ChangelogMode::Append } else { codec.source_mode() };

    let mut native = connection(options, url)?;
    native.set("tables", vec![name.as_str()]);
    native.set("snapshot", snapshot);
    native.set("trim-char", trims_char(options)?);
    if is_bounded {
        // A snapshot needs no slot, but Flink demands its name.
        options.ignore(&["slot.name"]);
    } else {
        native.copy(options, CDC)?;
        native.set("full-rows", options.choice("changelog-mode", &["all", "upsert"])? != Some("upsert"));
    }
    let offers = [
        ("database_name", Type::STRING, Origin::Event(&["source", "db"])),
        ("schema_name", Type::STRING, Origin::Event(&["source", "schema"])),
        ("table_name", Type::STRING, Origin::Event(&["source", "table"])),
        ("op_ts", INSTANT, Origin::CommitTime),
    ];
    let metadata = metadata::resolve(table, &offers, Direction::Read, settings)?;
    let layout = Layout { metadata, ..Layout::plain(Payload::without(table, codec, &[])?) };
    let endpoint = Endpoint { is_single: true, ..native.endpoint(Format::Json, mode, &format!("{database}.{name}")) };
    let source = typed_source(table, native, endpoint, is_bounded, layout)?;
    let sharing = slot.filter(|_| !is_bounded).map(|slot| shared_slot::sharing(slot, names, source.decoder.clone()));
    Ok(Access { source: Ok(Source { sharing, ..source }), ..Access::none(options) })
}

fn typed_source(
    table: &Table,
    native: Native,
    endpoint: Endpoint,
    is_bounded: bool,
    layout: Layout,
) -> Result<Source, TableError> {
    let row = layout.payload.clone();
    let source = decoder::source(table, endpoint, is_bounded, layout)?;
    Ok(source.projected(native, move |native, needed, _| native.set("row-type", row.schema(needed))))
}

pub fn jdbc(options: &Options<'_>, _: &Settings) -> Result<Access, TableError> {
    let table = options.table;
    options.ignore(JDBC_IGNORED);
    metadata::refuse_all(table, Direction::Read)?;
    let mut url = options.required("url")?.to_owned();
    if !url.trim_start_matches("jdbc:").starts_with("postgres") {
        options.refuse("url", "has to be 'jdbc:postgresql://HOST:PORT/DATABASE': only PostgreSQL is supported")?;
    }
    let name = options.required("table-name")?;
    let data =
        format!("{}.{name}", url.split('?').next().and_then(|base| base.splitn(4, '/').nth(3)).unwrap_or_default());
    if let Some(user) = options.text("username") {
        url.extend([if url.contains('?') { "&user=" } else { "?user=" }, &percent_encoded(user)]);
    }
    let mut source = connection(options, url)?;
    let mut sink = source.clone();
    sink.set("table", name);
    let mut asker = sink.renamed("postgres-lookup");
    sink.copy(options, SINK)?;
    asker.copy(options, LOOKUP)?;
    check_cache(options)?;
    for reader in [&mut source, &mut asker] {
        reader.set("trim-char", trims_char(options)?);
    }
    source.set("tables", vec![name]);
    source.set("snapshot", "initial-only");
    source.set("inherited", true);

    let row = Payload::without(table, Codec::Json(Dialect::POSTGRES), &[])?;
    sink.set("row-type", row.schema(&[]));
    source.set("chunks", true);
    let endpoint = source.endpoint(Format::Raw, ChangelogMode::Append, &data);
    Ok(Access {
        source: typed_source(table, source, endpoint, true, Layout::plain(row.clone()))
            .and_then(|source| chunks::source(table, source, row.clone())),
        sink: match table.primary_key.is_empty() {
            true => plain_sink(table, &sink, &data, row.clone()),
            false => upserts::sink(table, sink, &data, &row),
        },
        lookup: Some(Box::new(move |table, keys, needed| {
            asker.set("key", names_at(table, keys));
            asker.set("columns", names_at(table, needed));
            let is_read: Vec<_> =
                (0..table.columns.len()).map(|at| needed.contains(&at) || keys.contains(&at)).collect();
            asker.set("row-type", row.schema(&is_read));
            Ok(lookup::remote(table, keys, needed, row, &asker, Service::Postgres))
        })),
    })
}

fn check_cache(options: &Options<'_>) -> Result<(), TableError> {
    const EXPIRY: &str = "lookup.partial-cache.expire-after-write";
    options.choice("lookup.partial-cache.cache-missing-key", &["true"])?;
    match options.choice("lookup.cache", &["NONE", "PARTIAL"])? {
        Some("PARTIAL") => options.required(EXPIRY).map(drop),
        _ => options.refuse(EXPIRY, "needs 'lookup.cache' = 'PARTIAL'"),
    }
}

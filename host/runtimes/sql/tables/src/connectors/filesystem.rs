//! The connector `filesystem`. The host converts Parquet and Avro. It also finds the records of text files, whose values
//! are converted here.

use crate::schema::schema;
use millrace::graph::Format;
use sql_scalar::{Column, Field, Row, Settings, Type, Value};

use super::access::{Access, source_mode};
use super::lake;
use crate::csv::{Csv, EXTRA_FIELDS, SHORT_ROWS};
use crate::dialect::Dialect;
use crate::filter::filter;
use crate::layout::{Envelope, Layout};
use crate::metadata::{self, Direction, Metadata, Origin};
use crate::native::{FAIL_OR_SKIP, Kind, Mapping, Native};
use crate::options::Options;
use crate::payload::{Codec, Payload, fields_at, names_at};
use crate::printer::Printer;
use crate::table::{ChangelogMode, Endpoint, Sink, Source, Table, TableError};
use crate::{chunk_sink, chunks, decoder, encoder, text, units};

const FORMATS: [&str; 6] = ["csv", "json", "debezium-json", "raw", "parquet", "avro"];

/// The host's field for a line, beside the fields of its partition.
const LINE: &str = "@line";

const SOURCE: &[Mapping<'_>] = &[
    ("source.monitor-interval", "monitor-interval", Kind::Duration),
    ("source.last-line-timeout", "last-line-timeout", Kind::Duration),
    ("partition.default-name", "partition-null", Kind::Text),
    ("source.lost-files", "lost-files", FAIL_OR_SKIP),
];

/// The options that leave out lines of a CSV file. A table that has one could not read back what it writes.
const SKIPPED_LINES: &[Mapping<'_>] = &[
    ("csv.skip-lines", "skip-lines", Kind::Number),
    ("csv.skip-lines-after-header", "skip-lines-after-header", Kind::Number),
    ("csv.skip-prefix", "skip-prefix", Kind::Text),
];

/// The options for CSV records and headers that do not have the table's columns.
const UNEVEN_CSV: &[Mapping<'_>] = &[
    ("csv.short-rows", "short-rows", Kind::Choice(&SHORT_ROWS)),
    ("csv.extra-fields", "extra-fields", Kind::Choice(&EXTRA_FIELDS)),
    ("csv.missing-columns", "missing-columns", Kind::Choice(&["fail", "null"])),
];

const SINK: &[Mapping<'_>] = &[
    ("sink.rolling-policy.file-size", "roll-size", Kind::Size),
    ("sink.rolling-policy.rollover-interval", "roll-interval", Kind::Duration),
];

const IGNORED: &[&str] = &[
    "source.report-statistics",
    "sink.rolling-policy.check-interval",
    "sink.rolling-policy.inactivity-interval",
    "sink.shuffle-by-partition.enable",
    "sink.partition-commit.watermark-time-zone",
    "partition.time-extractor.timestamp-pattern",
    "partition.time-extractor.timestamp-formatter",
];

/// The host's source and sink for one table.
struct Files {
    source: Native,
    sink: Native,
    reading: (Format, Layout),
    writing: (Format, Layout),
}

pub fn open(options: &Options<'_>, _: &Settings) -> Result<Access, TableError> {
    let table = options.table;
    metadata::refuse_all(table, Direction::Read)?;
    check_partitions(table)?;
    let path = host_path(options)?;
    let format = options.choice("format", &FORMATS)?.ok_or_else(|| options.missing("format"))?;
    options.ignore(IGNORED);
    options.choice("auto-compaction", &["false"])?;

    let mut source = Native::new("file");
    lake::copy_s3(options, &mut source)?;
    let mut sink = source.clone();
    source.set("paths", vec![path.as_str()]);
    source.copy(options, SOURCE)?;
    sink.set("path", path.as_str());
    sink.copy(options, SINK)?;
    // A glob or a prefix in S3 that finds nothing is more likely a mistake than an empty table.
    if !path.starts_with("s3://") && !path.contains(['*', '?', '[', '{']) {
        source.set("may-be-empty", true);
    }
    let warning = copy_success_file(options, &mut sink)?;
    if !table.partition_keys.is_empty() {
        sink.set("partition-by", names_at(table, &table.partition_keys));
        source.set("partitions", schema(&fields_at(table, &table.partition_keys)));
        sink.copy(options, &[("partition.default-name", "partition-null", Kind::Text)])?;
    }
    let is_typed = matches!(format, "parquet" | "avro");
    let is_bounded = options.text("source.monitor-interval").is_none();
    if !is_typed && !is_bounded && !path.starts_with("s3://") {
        source.set("follow", true);
    }
    let configure = if is_typed { typed_files } else { text_files };
    let Files { source, sink, reading, writing: (edge, layout) } = configure(options, format, source, sink)?;

    // Subtasks would share a file in pieces, and write a file each.
    let mode = source_mode(options, &layout.payload.codec)?;
    let is_single = mode != ChangelogMode::Append;
    let endpoint = Endpoint { is_single, ..source.endpoint(reading.0, mode, &path) };
    let source = decoder::source(table, endpoint, is_bounded, reading.1).and_then(|opened| match is_typed {
        true => chunks::source(table, projected(table, opened, source, true)?, layout.payload.clone()),
        false => projected(table, opened, source, false),
    });
    let endpoint = Endpoint { is_single, ..sink.endpoint(edge, layout.payload.codec.sink_mode(), &path) };
    let sink = match read_only_option(options, format) {
        Some(key) => Err(TableError::at(
            &key,
            format!("'{key}' applies only to reading; remove it from the WITH options of a table that is written"),
        )),
        None if is_typed => chunk_sink::sink(table, endpoint, layout.payload),
        None if !table.partition_keys.is_empty() => chunk_sink::lines_sink(table, endpoint, &layout.payload, LINE),
        None => Ok(encoder::sink(table, endpoint, layout)),
    };
    Ok(Access { source, sink: sink.map(|sink| Sink { warning, ..sink }), lookup: None })
}

/// Returns an option that describes files which the sink cannot write.
fn read_only_option(options: &Options<'_>, format: &str) -> Option<String> {
    let is_read_only = |(key, value): &&(String, String)| {
        let is_utf8 = value.replace('-', "").eq_ignore_ascii_case("UTF8");
        let skips_lines = SKIPPED_LINES.iter().any(|(own, ..)| own == key) && value != "0";
        skips_lines || *key == format!("{format}.charset") && !is_utf8
    };
    options.table.options.iter().find(is_read_only).map(|(key, _)| key.clone())
}

/// Lets the host leave out the partitions, row groups and columns that no query uses.
fn projected(table: &Table, source: Source, native: Native, is_typed: bool) -> Result<Source, TableError> {
    let (stored, table) = (Payload::without(table, Codec::Json(Dialect::TYPED), &table.partition_keys)?, table.clone());
    Ok(source.projected(native, move |native, needed, uses| {
        if is_typed && !stored.is_via_text {
            native.set("schema", stored.schema(needed).unwrap_or_else(|| format!("`{}` BOOLEAN", chunks::NO_FIELD)));
        }
        if native.text("format") == Some("json") {
            let used: Vec<usize> =
                stored.positions.iter().copied().filter(|at| needed.get(*at) != Some(&false)).collect();
            if !used.is_empty() {
                native.set("columns", names_at(&table, &used));
            }
        }
        if is_typed || !table.partition_keys.is_empty() {
            filter(&table, uses).into_iter().for_each(|filter| native.set("filter", filter));
        }
    }))
}

/// Returns a warning if the file is asked for at a time that the sink does not know.
fn copy_success_file(options: &Options<'_>, sink: &mut Native) -> Result<Option<String>, TableError> {
    let key = |name| format!("sink.partition-commit.{name}");
    let name = options.text(&key("success-file.name")).unwrap_or("_SUCCESS");
    let is_by_time = options.text(&key("trigger")).is_some_and(|trigger| !trigger.eq_ignore_ascii_case("process-time"));
    let is_delayed = options.text(&key("delay")).is_some_and(|delay| units::duration_ms(delay) != Ok(0));
    if options.choice(&key("policy.kind"), &["success-file"])?.is_none() {
        return Ok(None);
    }
    if is_by_time || is_delayed {
        let table = &options.table.name;
        return Ok(Some(format!(
            "the table '{table}' gets no {name} files, because the sink does not support committing partitions by \
             partition time or after a delay"
        )));
    }
    sink.set("success-file", name);
    Ok(None)
}

fn host_path(options: &Options<'_>) -> Result<String, TableError> {
    let path = options.required("path")?;
    match path.split_once("://") {
        None => Ok(path.strip_prefix("file:").unwrap_or(path).to_owned()),
        Some(("file", local)) => Ok(local.to_owned()),
        Some(("files", _)) => Ok(path.to_owned()),
        Some(("s3" | "s3a" | "s3p", object)) => Ok(format!("s3://{object}")),
        Some(_) => Err(options.invalid("path", "a local path, or begin with file://, files:// or s3://")),
    }
}

fn check_partitions(table: &Table) -> Result<(), TableError> {
    for Field { name, ty } in fields_at(table, &table.partition_keys) {
        if text::is_nested(&ty) {
            return Err(TableError::at(
                &name,
                format!("the column `{name}` is {ty}, which cannot be used in the name of a partition directory"),
            ));
        }
        if table.partition_keys.len() == table.columns.len() {
            return Err(TableError::at(&name, "the table needs at least one column that is not in PARTITIONED BY"));
        }
    }
    Ok(())
}

fn typed_files(options: &Options<'_>, format: &str, mut source: Native, mut sink: Native) -> Result<Files, TableError> {
    let table = options.table;
    let payload = Payload::without(table, Codec::from_options(options, "", format)?, &[])?;
    for native in [&mut source, &mut sink] {
        native.set("format", format);
        native.set("chunks", true);
    }
    sink.set("schema", schema(&payload.fields));
    if format == "parquet" {
        options.choice("parquet.utc-timezone", &["true"])?;
        options.choice("parquet.write.int64.timestamp", &["true"])?;
    }
    lake::copy_compression(options, if format == "parquet" { "parquet.compression" } else { "avro.codec" }, &mut sink)?;
    let mut reading = (Format::Raw, Layout::plain(payload.clone()));
    // Upserts are decoded row by row.
    if payload.is_via_text || source_mode(options, &payload.codec)? == ChangelogMode::Upsert {
        source.set("chunks", false);
        reading.0 = Format::Json;
    }
    Ok(Files { source, sink, reading, writing: (Format::Raw, Layout::plain(payload)) })
}

fn text_files(options: &Options<'_>, format: &str, mut source: Native, mut sink: Native) -> Result<Files, TableError> {
    let table = options.table;
    let mut codec = Codec::from_options(options, "", format)?;
    if let Codec::Csv(csv) = &mut codec {
        csv.is_file = true;
        let has_header = options.is_on("csv.header")? || options.is_on("csv.ignore-first-line")?;
        csv.skips_empty_rows = options.choice("csv.empty-rows", &["skip", "keep"])? != Some("keep") && has_header;
        // Without a header, a sink escapes line breaks if it can, so that other programs can read line by line.
        let quotes_line_breaks = options.flag("csv.multiline")?.unwrap_or(has_header || !csv.has_escapes());
        csv.has_lines = csv.quote.is_none() || !quotes_line_breaks;
    }
    let mut layout = Layout::plain(Payload::without(table, codec.clone(), &table.partition_keys)?);
    let suffix = match &codec {
        Codec::Raw(_) if !layout.payload.fields[0].ty.is_string() => {
            return Err(TableError::at(
                "format",
                "files in the format 'raw' contain lines of text; declare the column as STRING",
            ));
        }
        Codec::Raw(_) => ".txt",
        Codec::Csv(_) => ".csv",
        _ => ".json",
    };
    sink.set("suffix", suffix);
    let is_inferred = options.choice(&format!("{format}.inferred"), &["true"])?.is_some();
    // Only the host sees the header of a CSV file. The decoder notices new fields in JSON.
    if is_inferred && matches!(codec, Codec::Csv(_)) {
        source.set("inferred", true);
    }
    for native in [&mut source, &mut sink] {
        native.set("format", "lines");
        native.copy(options, &[("compression", "compression", Kind::Choice(&["none", "gzip", "zstd"]))])?;
    }
    source.copy(options, &[(&format!("{format}.charset"), "charset", Kind::Text)])?;
    if codec.ignores_errors() {
        source.set("undecodable", "skip");
    }

    let mut edge = Format::Raw;
    if !table.partition_keys.is_empty() {
        let mut fields = fields_at(table, &table.partition_keys);
        for (field, &position) in fields.iter().zip(&table.partition_keys) {
            let origin = Origin::Envelope(field.name.clone());
            layout.metadata.push(Metadata { position, ty: field.ty.clone(), origin, cast: None });
        }
        fields.insert(0, Field { name: LINE.to_owned(), ty: Type::STRING });
        sink.set("schema", schema(&fields));
        sink.set("chunks", true);
        layout.envelope = Envelope::Json(LINE);
        edge = Format::Json;
    }
    let mut files = Files { source, sink, reading: (edge, layout.clone()), writing: (Format::Raw, layout.clone()) };
    match codec {
        Codec::Csv(csv) => files.configure_csv(options, csv, layout.payload)?,
        // As in Flink, a stray byte does not stop a log.
        Codec::Raw(_) => files.source.set("replace-invalid", true),
        _ => files.configure_json(options, format, &codec)?,
    }
    Ok(files)
}

impl Files {
    fn configure_json(&mut self, options: &Options<'_>, format: &str, codec: &Codec) -> Result<(), TableError> {
        self.source.set("format", "json");
        self.source.set("change-events", codec.has_changes());
        self.source.copy(options, &[(&format!("{format}.multiline"), "multiline", Kind::Flag)])?;

        // The decoder validates each record anyway. Only a strict table also rejects what Flink's parser tolerates: in the
        // decoder if its fast path spares most records that check, and otherwise in the host.
        let is_strict = options.table.partition_keys.is_empty() && !codec.ignores_errors();
        self.source.set("unchecked", !(is_strict && codec.has_changes()));
        self.reading.0 = Format::Json;
        self.reading.1.is_unchecked_json = is_strict && !codec.has_changes();
        Ok(())
    }

    /// Lets the host split the records: only it knows where a file begins, and sees more than one line.
    fn configure_csv(&mut self, options: &Options<'_>, mut csv: Csv, payload: Payload) -> Result<(), TableError> {
        let is_by_name = options.is_on("csv.header")?;
        let has_header = options.is_on("csv.ignore-first-line")? || is_by_name;
        let multiline = options.flag("csv.multiline")?;
        csv.has_header = has_header;
        self.source.copy(options, SKIPPED_LINES)?;
        self.source.copy(options, UNEVEN_CSV)?;
        if !has_header {
            options.refuse("csv.skip-lines-after-header", "needs 'csv.header' = 'true'")?;
            options.choice("csv.empty-rows", &["keep"])?;
        } else {
            let names: Vec<_> =
                payload.fields.iter().map(|field| Column::of(&[Value::Str(field.name.as_str().into())])).collect();
            let positions: Vec<_> = (0..names.len()).collect();
            let mut header = Vec::new();
            csv.write(
                &payload.fields,
                &positions,
                Row { columns: &names, position: 0 },
                &mut Printer::new(csv.dialect),
                &mut header,
            )
            .map_err(|reason| TableError::at("csv.header", reason))?;
            self.sink.set("header", String::from_utf8_lossy(&header));
        }

        self.source.set("format", "csv");
        self.source.set("table", true);
        self.source.set("columns", payload.names());
        self.source.set("header", has_header);
        self.source.set("by-position", !is_by_name);
        self.source.set("multiline", multiline.unwrap_or(csv.quote.is_some()));
        self.source.set("skip-empty-rows", csv.skips_empty_rows);
        self.source.copy(options, &[("csv.trim-spaces", "trim-spaces", Kind::Flag)])?;
        // Otherwise the host may detect another delimiter from the header.
        if options.text("csv.field-delimiter").is_some() {
            self.source.set("delimiter", char::from(csv.delimiter).to_string());
        }
        csv.configure(&mut self.source);

        let mut metadata = std::mem::take(&mut self.reading.1.metadata);
        csv.partitions = metadata.len();
        (1..).zip(metadata.iter_mut().rev()).for_each(|(from_end, it)| it.origin = Origin::Partition(from_end));
        let layout = Layout { metadata, ..Layout::plain(Payload { codec: Codec::Fields(csv), ..payload }) };
        self.reading = (Format::Fields, layout);
        Ok(())
    }
}

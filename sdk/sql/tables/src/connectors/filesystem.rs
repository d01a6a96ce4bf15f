//! The connector `filesystem`. The host converts Parquet and Avro; text is converted here.

use crate::schema::schema;
use millrace::graph::Format;
use sql_scalar::{Column, Field, Row, Settings, Type, Value};

use super::access::Access;
use super::lake;
use crate::csv::Csv;
use crate::dialect::Dialect;
use crate::filter::filter;
use crate::layout::{Envelope, Layout};
use crate::metadata::{self, Direction, Metadata, Origin};
use crate::native::{FAIL_OR_SKIP, Kind, Mapping, Native};
use crate::options::Options;
use crate::payload::{Codec, Payload, fields_at, names_at};
use crate::printer::Printer;
use crate::table::{Endpoint, Sink, Source, Table, TableError};
use crate::{chunk_sink, chunks, decoder, encoder, text, units};

const FORMATS: [&str; 6] = ["csv", "json", "debezium-json", "raw", "parquet", "avro"];

/// The host's field for a line, beside the fields of its partition.
const LINE: &str = "@line";

const SOURCE: &[Mapping<'_>] = &[
    ("source.monitor-interval", "monitor-interval", Kind::Duration),
    ("source.last-line-timeout", "last-line-timeout", Kind::Duration),
    ("source.lost-files", "lost-files", FAIL_OR_SKIP),
];

const SINK: &[Mapping<'_>] = &[
    ("sink.rolling-policy.file-size", "roll-size", Kind::Size),
    ("sink.rolling-policy.rollover-interval", "roll-interval", Kind::Duration),
];

const IGNORED: &[&str] = &[
    "partition.default-name",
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
        for native in [&mut source, &mut sink] {
            native.copy(options, &[("partition.default-name", "partition-null", Kind::Text)])?;
        }
    }
    let is_typed = matches!(format, "parquet" | "avro");
    let configure = if is_typed { typed_files } else { text_files };
    let Files { source, sink, reading, writing: (edge, layout) } = configure(options, format, source, sink)?;

    // Subtasks would share a file in pieces, and write a file each.
    let is_single = layout.payload.codec.has_changes();
    let is_bounded = options.text("source.monitor-interval").is_none();
    let endpoint = Endpoint { is_single, ..source.endpoint(reading.0, layout.payload.codec.source_mode(), &path) };
    let source = decoder::source(table, endpoint, is_bounded, reading.1).and_then(|opened| match is_typed {
        true => chunks::source(table, projected(table, opened, source, true)?, layout.payload.clone()),
        false if table.partition_keys.is_empty() => Ok(opened),
        false => projected(table, opened, source, false),
    });
    let endpoint = Endpoint { is_single, ..sink.endpoint(edge, layout.payload.codec.sink_mode(), &path) };
    let sink = match (format == "csv").then(|| options.text("csv.skip-lines")).flatten().filter(|lines| *lines != "0") {
        Some(_) => Err(TableError::at(
            "csv.skip-lines",
            "'csv.skip-lines' applies only to reading; remove it from the WITH options of a table that is written",
        )),
        None if is_typed => chunk_sink::sink(table, endpoint, layout.payload),
        None if !table.partition_keys.is_empty() => chunk_sink::lines_sink(table, endpoint, &layout.payload, LINE),
        None => Ok(encoder::sink(table, endpoint, layout)),
    };
    Ok(Access { source, sink: sink.map(|sink| Sink { warning, ..sink }), lookup: None })
}

/// Lets the host leave out the partitions, row groups and columns that no query uses.
fn projected(table: &Table, source: Source, native: Native, is_typed: bool) -> Result<Source, TableError> {
    let (stored, table) = (Payload::without(table, Codec::Json(Dialect::TYPED), &table.partition_keys)?, table.clone());
    Ok(source.projected(native, move |native, needed, uses| {
        if is_typed {
            native.set("schema", stored.schema(needed).unwrap_or_else(|| format!("`{}` BOOLEAN", chunks::NO_FIELD)));
        }
        filter(&table, uses).into_iter().for_each(|filter| native.set("filter", filter));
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
    let writing = (Format::Raw, Layout::plain(payload));
    Ok(Files { source, sink, reading: writing.clone(), writing })
}

fn text_files(options: &Options<'_>, format: &str, mut source: Native, mut sink: Native) -> Result<Files, TableError> {
    let table = options.table;
    let mut codec = Codec::from_options(options, "", format)?;
    if let Codec::Csv(csv) = &mut codec {
        csv.is_file = true;
        csv.skips_empty_rows = options.choice("csv.empty-rows", &["skip", "keep"])? != Some("keep")
            && (options.is_on("csv.header")? || options.is_on("csv.ignore-first-line")?);
        csv.has_lines = !is_split_by_host(options, csv)? || options.flag("csv.multiline")? == Some(false);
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
    for native in [&mut source, &mut sink] {
        native.set("format", "lines");
        native.copy(options, &[("compression", "compression", Kind::Choice(&["none", "gzip", "zstd"]))])?;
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
    if let Codec::Csv(csv) = codec {
        files.configure_csv(options, csv, layout.payload)?;
    } else if edge == Format::Raw && codec.edge_format() == Format::Json && !codec.ignores_errors() {
        // The host then need not wait for the line end after the last object of a monitored file.
        files.source.set("format", "json-lines");
        // Events of Debezium have no fast decoder that would spare the check.
        let is_unchecked_json = !codec.has_changes();
        if is_unchecked_json {
            files.source.set("unchecked", true);
        }
        files.reading = (Format::Json, Layout { is_unchecked_json, ..layout });
    }
    Ok(files)
}

fn is_split_by_host(options: &Options<'_>, csv: &Csv) -> Result<bool, TableError> {
    let is_plain = csv.is_standard() && options.table.partition_keys.is_empty() && !csv.dialect.ignores_errors;
    Ok(is_plain
        || options.is_on("csv.header")?
        || options.is_on("csv.ignore-first-line")?
        || options.is_on("csv.multiline")?)
}

impl Files {
    /// Lets the host split the records where it can: only it knows where a file begins, and sees more than one line.
    fn configure_csv(&mut self, options: &Options<'_>, mut csv: Csv, payload: Payload) -> Result<(), TableError> {
        let is_by_name = options.is_on("csv.header")?;
        let has_header = options.is_on("csv.ignore-first-line")? || is_by_name;
        let multiline = options.flag("csv.multiline")?;
        if !has_header {
            options.refuse("csv.skip-lines", "needs 'csv.header' = 'true'")?;
            options.choice("csv.empty-rows", &["keep"])?;
        } else {
            self.source.copy(options, &[("csv.skip-lines", "skip-lines", Kind::Number)])?;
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
        if is_split_by_host(options, &csv)? {
            self.source.set("format", "csv");
            self.source.set("header", has_header);
            self.source.set("multiline", multiline.unwrap_or(true));
            csv.configure(&mut self.source);
            if csv.skips_empty_rows {
                self.source.set("skip-empty-rows", true);
            }
            if is_by_name {
                self.source.set("columns", payload.names());
            }
            let mut metadata = std::mem::take(&mut self.reading.1.metadata);
            csv.partitions = metadata.len();
            (1..).zip(metadata.iter_mut().rev()).for_each(|(from_end, it)| it.origin = Origin::Partition(from_end));
            let layout = Layout { metadata, ..Layout::plain(Payload { codec: Codec::Fields(csv), ..payload }) };
            self.reading = (Format::Fields, layout);
        }
        Ok(())
    }
}

//! Declares tables, and passes records through them.

use millrace::batch::{BatchReader, BatchWriter};
use sql_scalar::{Change, Field, Row, Settings, Type};
use sql_tables::{Column, Sink, Table};

/// `options` are `KEY=VALUE`, separated by blanks. A column `key` is the primary key.
pub fn table(columns: &[(&str, Type)], options: &str) -> Table {
    let column = |(name, ty): &(&str, Type)| Column { name: (*name).into(), ty: ty.clone(), metadata: None };
    let options = options.split_whitespace().map(|option| option.split_once('=').unwrap());
    Table {
        name: "t".into(),
        columns: columns.iter().map(column).collect(),
        primary_key: columns.iter().position(|(name, _)| *name == "key").into_iter().collect(),
        partition_keys: Vec::new(),
        required: Vec::new(),
        with_required_parts: Vec::new(),
        options: options.map(|(key, value)| (key.into(), value.into())).collect(),
    }
}

pub fn stream(columns: &[(&str, Type)], options: &str) -> Table {
    table(columns, &format!("connector=stream stream=s {options}"))
}

fn pass(from: &Table, record: &[u8], sink: &Sink) -> Result<String, String> {
    let mut decoder =
        (sql_tables::source(from, &Settings::default()).unwrap().decoder)(&vec![true; from.columns.len()]);
    let mut out = BatchWriter::new(false, false);
    let open = sink.encoder.as_ref().ok_or("the sink has no encoder")?;
    let mut write = |change: Change<'_>| {
        let columns = [change.before, change.after]
            .map(|row| Some(row?.chunks(1).map(sql_scalar::Column::of).collect::<Vec<_>>()));
        let rows = columns.each_ref().map(|columns| Some(Row { columns: columns.as_ref()?, position: 0 }));
        let is_empty = change.before.or(change.after).is_none();
        if is_empty { Ok(()) } else { open().encode(rows, &mut out).map_err(|error| error.to_string()) }
    };
    write(decoder.decode(0, record).map_err(|error| error.to_string())?)?;
    while let Some(change) = decoder.more() {
        write(change)?;
    }
    Ok(BatchReader::new(out.finish()).unwrap().rows().map(|row| String::from_utf8_lossy(row.payload)).collect())
}

/// Returns what a client gets for a record.
pub fn select(from: &Table, record: impl AsRef<[u8]>) -> Result<String, String> {
    let fields: Vec<_> = from.columns.iter().map(|it| Field { name: it.name.clone(), ty: it.ty.clone() }).collect();
    pass(from, record.as_ref(), &sql_tables::results(&fields, false))
}

pub fn copy(from: &Table, record: impl AsRef<[u8]>, to: &Table) -> Result<String, String> {
    pass(from, record.as_ref(), &sql_tables::sink(to, &Settings::default()).unwrap())
}

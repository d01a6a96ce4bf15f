//! A table as one statement uses it: with the options of its hint, and with absolute paths.

use millrace::graph::WatermarkAlignment;
use sql_scalar::Expr;
use sql_syntax::ast::{ColumnKind, Name, Options, TableDefinition};
use sql_syntax::{Position, Result};
use sql_tables::{ChangelogMode, Column, STORED, Table, TableError, duration_ms};

use crate::error::unknown;

const PATHS: [&str; 2] = ["path", "connector.path"];
const ALIGNMENT_INTERVAL_MS: u64 = 1_000;

#[derive(Clone)]
pub(crate) struct ResolvedTable {
    pub table: Table,
    /// Whether the cluster stores its rows.
    pub is_stored: bool,
    pub hint: Vec<(String, String)>,
    pub idle_timeout_ms: Option<u64>,
    pub alignment: Option<WatermarkAlignment>,
    /// Where the table, its options and its columns are declared.
    pub at: Position,
    places: Vec<Name>,
}

pub(crate) struct Scan {
    pub table: ResolvedTable,
    pub mode: ChangelogMode,
    /// Whether its old rows may be incomplete.
    pub is_unchecked: bool,
    pub watermark: Option<Watermark>,
}

pub(crate) struct Watermark {
    pub name: String,
    /// The event time. Unless it is a stored column, the scan appends it to them.
    pub time: Expr,
    /// On the scan's columns.
    pub value: Expr,
}

impl ResolvedTable {
    pub fn new(definition: &TableDefinition, hint: &Options, folder: Option<&str>, is_sink: bool) -> Result<Self> {
        // The key of a stored table may be null, as that of a group.
        let is_stored =
            definition.options.iter().any(|(key, it)| key.text == "connector" && it.eq_ignore_ascii_case(STORED));
        let mut columns = Vec::new();
        let mut required = Vec::new();
        let mut with_required_parts = Vec::new();
        for (name, kind) in &definition.columns {
            if let ColumnKind::Stored { ty, is_required, has_required_parts, metadata, is_virtual } = kind
                && !(is_sink && *is_virtual)
            {
                if *is_required || (!is_stored && definition.primary_key.iter().any(|key| key.text == name.text)) {
                    required.push(columns.len());
                }
                with_required_parts.extend(has_required_parts.then_some(columns.len()));
                columns.push(Column { name: name.text.clone(), ty: ty.clone(), metadata: metadata.clone() });
            }
        }
        let position = |key: &Name| {
            let names = columns.iter().map(|column| column.name.as_str());
            names
                .clone()
                .position(|name| name == key.text)
                .ok_or_else(|| key.at.error(unknown("stored column", &key.text, names)))
        };
        let own = definition.options.iter().filter(|(key, _)| hint.iter().all(|(other, _)| other.text != key.text));
        let mut options: Options = own.chain(hint).cloned().collect();
        for (key, value) in &mut options {
            resolve_value(key, value, folder)?;
        }
        let mut take =
            |key: &str| options.iter().position(|(known, _)| known.text == key).map(|found| options.remove(found));
        // A watermark follows each batch.
        take("scan.watermark.emit.strategy");
        let duration = |(key, value): (Name, String)| key.at.locate(duration_ms(&value));
        let idle_timeout_ms = take("scan.watermark.idle-timeout").map(duration).transpose()?;
        let alignment = take("scan.watermark.alignment.group").map(|(key, group)| {
            let drift = take("scan.watermark.alignment.max-drift");
            let max_drift_ms = drift.map_or_else(
                || {
                    key.at.fail(
                        "watermark alignment needs a maximum drift; add 'scan.watermark.alignment.max-drift' to the \
                     table's WITH options",
                    )
                },
                duration,
            )?;
            let interval = take("scan.watermark.alignment.update-interval");
            Ok(WatermarkAlignment {
                group,
                max_drift_ms,
                update_interval_ms: interval.map_or(Ok(ALIGNMENT_INTERVAL_MS), duration)?,
            })
        });
        let texts = |options: &Options| options.iter().map(|(key, value)| (key.text.clone(), value.clone())).collect();
        let places = options.iter().map(|(key, _)| key).chain(definition.columns.iter().map(|(name, _)| name));
        Ok(Self {
            table: Table {
                name: definition.name.text.clone(),
                primary_key: definition.primary_key.iter().map(position).collect::<Result<_>>()?,
                partition_keys: definition.partition_keys.iter().map(position).collect::<Result<_>>()?,
                columns,
                required,
                with_required_parts,
                options: texts(&options),
            },
            is_stored,
            hint: texts(hint),
            idle_timeout_ms,
            alignment: alignment.transpose()?,
            at: definition.name.at,
            places: places.cloned().collect(),
        })
    }

    /// Shows an error at the option or column that it is about.
    pub fn locate<T>(&self, result: std::result::Result<T, TableError>) -> Result<T> {
        result.map_err(|error| {
            let place = self.places.iter().find(|place| Some(&place.text) == error.subject.as_ref());
            place.map_or(self.at, |place| place.at).error(error.message)
        })
    }

    pub fn is_same(&self, other: &Self) -> bool {
        self.at == other.at && self.hint == other.hint
    }

    pub fn path(&self) -> Option<String> {
        self.table.options.iter().find(|(key, _)| PATHS.contains(&key.as_str())).map(|(_, path)| path.clone())
    }
}

/// Makes the paths of a table absolute, for readers in other folders.
pub(crate) fn resolve_paths(table: &mut TableDefinition, folder: Option<&str>) -> Result<()> {
    for (key, value) in &mut table.options {
        resolve_value(key, value, folder)?;
        if is_relative_path(key, value) {
            return key.at.fail("a table in the catalog needs an absolute path, or one that begins with files://");
        }
    }
    Ok(())
}

fn is_relative_path(key: &Name, value: &str) -> bool {
    PATHS.contains(&key.text.as_str())
        && !(value.starts_with('/') || value.starts_with("file:") || value.contains("://"))
}

fn resolve_value(key: &Name, value: &mut String, folder: Option<&str>) -> Result<()> {
    let mut variables = value.split("${").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
    if let Some(name) = variables.find(|name| !name.starts_with("secret:")) {
        return key.at.fail(format!(
            "the variable '{name}' has no value; pass --var {name}=VALUE to `millrace sql`, or -- --{name} VALUE to \
             `millrace run`"
        ));
    }
    if let Some(folder) = folder.filter(|_| is_relative_path(key, value)) {
        *value = format!("{}/{}", folder.trim_end_matches('/'), value.trim_start_matches("./"));
    }
    Ok(())
}

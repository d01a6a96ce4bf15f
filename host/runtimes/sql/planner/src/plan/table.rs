//! Resolves a table's definition for one use: applies the `OPTIONS` hint, and makes paths absolute.

use millrace::graph::WatermarkAlignment;
use sql_scalar::Expr;
use sql_syntax::ast::{ColumnKind, Name, Options, TableDefinition};
use sql_syntax::{Position, Result};
use sql_tables::{ChangelogMode, Column, STORED, Table, TableError, duration_ms};

use crate::error::position_of;

const PATH_OPTIONS: [&str; 2] = ["path", "connector.path"];
const ALIGNMENT_INTERVAL_MS_DEFAULT: u64 = 1_000;

/// Ends the definition of a column of numbers for which inference has found no type but `STRING`. Being a comment, it is
/// stored and copied with the column, and affects no uid.
pub(crate) const TEXT_NUMBER_COMMENT: &str = " COMMENT 'numeric, read as text'";

/// A table as one statement reads or writes it.
#[derive(Clone)]
pub(crate) struct ResolvedTable {
    /// What the connector sees. It has no computed columns and no watermark options.
    pub table: Table,
    /// Whether the cluster stores its rows.
    pub is_stored: bool,
    /// The options of the `OPTIONS` hint, which `table` already includes.
    pub hint: Vec<(String, String)>,
    /// The columns whose type has a `DECIMAL` without a precision.
    pub bare_decimals: Vec<usize>,
    /// The columns that have the [`TEXT_NUMBER_COMMENT`].
    pub text_numbers: Vec<usize>,
    pub idle_timeout_ms: Option<u64>,
    pub alignment: Option<WatermarkAlignment>,
    /// Where the table is declared. This also identifies it, since a name can be dropped and reused.
    pub at: Position,
    /// The names of its options and columns, for the positions of errors.
    places: Vec<Name>,
}

/// A read of a table.
pub(crate) struct Scan {
    pub table: ResolvedTable,
    pub mode: ChangelogMode,
    /// Whether the old row of an update or a delete may be incomplete.
    pub is_unchecked: bool,
    pub watermark: Option<Watermark>,
}

/// `WATERMARK FOR name AS value`.
pub(crate) struct Watermark {
    pub name: String,
    /// The event time, over the stored columns. If it is computed, the scan appends it as a column.
    pub time: Expr,
    /// The watermark, over the scan's output columns.
    pub value: Expr,
}

impl ResolvedTable {
    /// Resolves a definition, with relative paths starting at `folder`. A sink has no `VIRTUAL` columns.
    pub fn new(definition: &TableDefinition, hint: &Options, folder: Option<&str>, is_sink: bool) -> Result<Self> {
        let is_stored =
            definition.options.iter().any(|(key, value)| key.text == "connector" && value.eq_ignore_ascii_case(STORED));

        let mut columns = Vec::new();
        let mut required = Vec::new();
        let mut with_required_parts = Vec::new();
        let mut bare_decimals = Vec::new();
        let mut text_numbers = Vec::new();
        for (name, kind) in &definition.columns {
            let ColumnKind::Stored { ty, is_required, has_required_parts, has_bare_decimal, metadata, is_virtual } =
                kind
            else {
                continue;
            };
            if is_sink && *is_virtual {
                continue;
            }

            // A primary key implies NOT NULL, except in a stored table, whose key may come from a GROUP BY.
            let is_key = definition.primary_key.iter().any(|key| key.text == name.text);
            if *is_required || (is_key && !is_stored) {
                required.push(columns.len());
            }
            if *has_required_parts {
                with_required_parts.push(columns.len());
            }
            if *has_bare_decimal {
                bare_decimals.push(columns.len());
            }
            if definition.column_texts.get(&name.text).is_some_and(|text| text.ends_with(TEXT_NUMBER_COMMENT)) {
                text_numbers.push(columns.len());
            }
            columns.push(Column { name: name.text.clone(), ty: ty.clone(), metadata: metadata.clone() });
        }

        let mut options = definition.options.clone();
        options.retain(|(key, _)| hint.iter().all(|(overridden, _)| overridden.text != key.text));
        options.extend_from_slice(hint);
        for (key, value) in &mut options {
            resolve_value(key, value, folder)?;
        }

        // The emit strategy has no effect, because a watermark follows every batch.
        take_option(&mut options, "scan.watermark.emit.strategy");
        let idle_timeout_ms = take_duration_ms(&mut options, "scan.watermark.idle-timeout")?;
        let primary_key = column_positions(&columns, &definition.primary_key)?;
        let partition_keys = column_positions(&columns, &definition.partition_keys)?;
        let alignment = take_alignment(&mut options)?;

        let option_names = options.iter().map(|(key, _)| key);
        let column_names = definition.columns.iter().map(|(name, _)| name);
        let places = option_names.chain(column_names).cloned().collect();

        let table = Table {
            name: definition.name.text.clone(),
            primary_key,
            partition_keys,
            columns,
            required,
            with_required_parts,
            options: without_positions(&options),
        };
        let hint = without_positions(hint);
        Ok(Self {
            table,
            is_stored,
            hint,
            bare_decimals,
            text_numbers,
            idle_timeout_ms,
            alignment,
            at: definition.name.at,
            places,
        })
    }

    /// Gives a connector's error the position of the option or column that it is about.
    pub fn locate<T>(&self, result: std::result::Result<T, TableError>) -> Result<T> {
        result.map_err(|error| {
            let place = self.places.iter().find(|place| Some(&place.text) == error.subject.as_ref());
            place.map_or(self.at, |place| place.at).error(error.message)
        })
    }

    /// Returns whether both come from the same declaration, with the same hint.
    pub fn is_same(&self, other: &Self) -> bool {
        self.at == other.at && self.hint == other.hint
    }

    /// Returns the table's path, if it has one.
    pub fn path(&self) -> Option<String> {
        self.table.options.iter().find(|(key, _)| PATH_OPTIONS.contains(&key.as_str())).map(|(_, path)| path.clone())
    }
}

/// Makes a table's paths absolute before it is saved in the catalog, where scripts in other directories use it.
pub(crate) fn resolve_paths(table: &mut TableDefinition, folder: Option<&str>) -> Result<()> {
    for (key, value) in &mut table.options {
        resolve_value(key, value, folder)?;
        if is_relative_path(key, value) {
            return key.at.fail("a table in the catalog needs an absolute path, or one that begins with files://");
        }
    }
    Ok(())
}

fn column_positions(columns: &[Column], wanted: &[Name]) -> Result<Vec<usize>> {
    let names = columns.iter().map(|column| column.name.as_str());
    wanted.iter().map(|name| position_of("stored column", name, names.clone())).collect()
}

fn without_positions(options: &Options) -> Vec<(String, String)> {
    options.iter().map(|(key, value)| (key.text.clone(), value.clone())).collect()
}

/// Removes an option that the planner handles itself, and that the connector would reject as unknown.
fn take_option(options: &mut Options, key: &str) -> Option<(Name, String)> {
    let position = options.iter().position(|(name, _)| name.text == key)?;
    Some(options.remove(position))
}

fn take_duration_ms(options: &mut Options, key: &str) -> Result<Option<u64>> {
    let Some((key, value)) = take_option(options, key) else { return Ok(None) };
    key.at.locate(duration_ms(&value)).map(Some)
}

fn take_alignment(options: &mut Options) -> Result<Option<WatermarkAlignment>> {
    let Some((key, group)) = take_option(options, "scan.watermark.alignment.group") else { return Ok(None) };
    let Some(max_drift_ms) = take_duration_ms(options, "scan.watermark.alignment.max-drift")? else {
        return key.at.fail(
            "watermark alignment needs a maximum drift; add 'scan.watermark.alignment.max-drift' to the table's WITH \
             options",
        );
    };

    let interval_ms = take_duration_ms(options, "scan.watermark.alignment.update-interval")?;
    let update_interval_ms = interval_ms.unwrap_or(ALIGNMENT_INTERVAL_MS_DEFAULT);
    Ok(Some(WatermarkAlignment { group, max_drift_ms, update_interval_ms }))
}

fn is_relative_path(key: &Name, value: &str) -> bool {
    let is_absolute = value.starts_with('/') || value.starts_with("file:") || value.contains("://");
    PATH_OPTIONS.contains(&key.text.as_str()) && !is_absolute
}

/// Rejects an option's value if it has an undefined variable, and prefixes a relative path with `folder`.
fn resolve_value(key: &Name, value: &mut String, folder: Option<&str>) -> Result<()> {
    // The parser has replaced all variables that have values. Secrets are resolved later, by the host.
    let mut variables = value.split("${").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
    if let Some(name) = variables.find(|name| !name.starts_with("secret:")) {
        return key.at.fail(format!(
            "the variable '{name}' has no value; pass --var {name}=VALUE to `millrace sql`, or -- --{name} VALUE to \
             `millrace run`"
        ));
    }

    if let Some(folder) = folder
        && is_relative_path(key, value)
    {
        *value = format!("{}/{}", folder.trim_end_matches('/'), value.trim_start_matches("./"));
    }
    Ok(())
}

//! A table that the sink writes to, and the conversion of JSON objects to its rows.

use std::collections::HashMap;
use std::sync::Arc;

use millrace_connector_api::change_events::is_unavailable;
use millrace_formats::numbers::parse_scaled;
use millrace_formats::typed::RowType;
use tokio::time::Instant;

use super::options::{Options, RecordFormat, Rejected};
use super::repairs::{self, MATCH_SOURCE};
use super::validity::is_certainly_valid;
use crate::catalog::{Column, Table, TableName};
use crate::client::Connection;
use crate::error::{Error, Result, shortened};
use crate::from_json::{Name, Object, Text, json_to_text};
use crate::oids;
use crate::types::{FIRST_OWN_OID, Kind, Kinds};

/// The modifier of these types is their length and a header.
const LIMITED_TEXTS: [u32; 2] = [oids::CHARACTER, oids::VARCHAR];
const HEADER_BYTES: i32 = 4;

pub struct Target {
    /// The name in staged changes. It differs from that of `table` if that is a snapshot table.
    pub name: TableName,
    pub table: Table,
    /// Whether values have to be checked before they are staged, since a failed commit would block the job.
    pub checks_values: bool,
    /// The positions of the key's columns; empty if rows are appended.
    pub key: Vec<usize>,
    /// Whether only the last of a key's upserts has to be applied. Triggers and further constraints could tell.
    pub merges: bool,
    /// Whether the sink has an owner.
    pub is_mirrored: bool,
    pub described: Instant,
    ignores_unknown_fields: bool,
    is_utf8: bool,
    row_type: Option<Arc<RowType>>,
}

/// The columns that a record has, by their positions, with their values as text.
#[derive(Debug, Clone, Default)]
pub struct Values<'a> {
    pub columns: Vec<usize>,
    pub texts: Vec<Text<'a>>,
    /// Whether a value was left out since the record only says that it has not changed.
    pub is_partial: bool,
}

impl<'a> Values<'a> {
    fn get(&self, column: usize) -> Option<&Text<'a>> {
        self.texts.get(self.columns.iter().position(|other| *other == column)?)
    }
}

impl Target {
    /// Finds the table of the options, or else the one with this name.
    pub async fn find(
        connection: &mut Connection,
        kinds: &mut Kinds,
        name: &TableName,
        options: &Options,
    ) -> Result<Self> {
        let table = match &options.table {
            Some(name) => Table::find(connection, kinds, name).await?,
            None => Table::find_exactly(connection, kinds, name).await?,
        };
        let key = match options.key.0.as_slice() {
            [] if options.format == RecordFormat::DebeziumJson => table.primary_key().unwrap_or_default(),
            key => key,
        };
        let positions: Vec<usize> = key.iter().map(|name| table.position(name)).collect::<Result<_>>()?;
        if !key.is_empty() && !table.has_unique_index_on(key) {
            let message = format!("the table {} has no unique index on exactly {}", table.name, key.join(", "));
            return Err(Error::unusable(message, "add a primary key or a unique constraint that is not deferrable"));
        }
        let may_insert = "SELECT has_any_column_privilege($1::oid, 'INSERT')";
        if !connection.query_one(may_insert, &[&table.oid.to_string()]).await?.is(0) {
            let remedy = "run GRANT SELECT, INSERT, UPDATE, DELETE on it";
            return Err(Error::unusable(format!("the user lacks the INSERT privilege on {}", table.name), remedy));
        }
        // A partition may have triggers of its own. And a skipped upsert must leave the one before it in place.
        let is_plain = table.kind == 'r' && !table.has_triggers && table.indexes.len() == 1;
        Ok(Self {
            merges: is_plain && options.rejected == Rejected::Fail,
            key: positions,
            name: table.name.clone(),
            checks_values: !options.pause_tables,
            table,
            is_mirrored: options.owner.is_some(),
            described: Instant::now(),
            row_type: options.row_type.clone(),
            ignores_unknown_fields: options.ignore_unknown_fields,
            is_utf8: connection.is_utf8,
        })
    }

    pub fn is_snapshot(&self) -> bool {
        self.name != self.table.name
    }

    /// Checks that values which were converted for this table still fit it.
    fn check_types(&self, now: &Table) -> Result<()> {
        let has_changed = |old: &&Column| now.columns.iter().any(|new| new.name == old.name && new.kind != old.kind);
        match self.table.columns.iter().find(has_changed) {
            Some(column) => Err(Error::unusable(
                format!("the type of the column \"{}\" of {} has just changed", column.name, now.name),
                "the job converts its records to the new type when it restarts",
            )),
            None => Ok(()),
        }
    }

    pub fn names(&self, columns: &[usize]) -> Vec<String> {
        columns.iter().map(|at| self.table.columns[*at].name.clone()).collect()
    }

    /// Converts the fields of an object. The server computes generated columns itself.
    pub fn values<'a>(&self, object: &Object<'a>, may_be_partial: bool) -> Result<Values<'a>> {
        let columns = Vec::with_capacity(object.len());
        let texts = Vec::with_capacity(object.len());
        let mut values = Values { columns, texts, is_partial: false };
        for (Name(name), value) in object {
            if self.ignores_unknown_fields && !self.table.columns.iter().any(|column| column.name == *name) {
                continue;
            }
            let at = self.table.position(name)?;
            let column = &self.table.columns[at];
            if may_be_partial && is_unavailable(value.get().as_bytes()) {
                values.is_partial = true;
            } else if !column.is_generated {
                let text = self
                    .text(at, value.get())
                    .map_err(|reason| self.misfit(name, &format!("cannot be {}: {reason}", shortened(value.get()))))?;
                values.columns.push(at);
                values.texts.push(text);
            }
        }
        Ok(values)
    }

    /// Converts the JSON of one value for the column at this position.
    pub fn text<'a>(&self, at: usize, json: &'a str) -> Result<Text<'a>, String> {
        let column = &self.table.columns[at];
        let declared = self.row_type.as_ref().and_then(|row| row.kind_of(&column.name));
        let text = check_length(column, json_to_text(&column.kind, declared, json)?)?;
        if self.key.contains(&at) { check_key(column, text) } else { Ok(text) }
    }

    /// Returns whether the server is certain to parse the values of these columns.
    pub fn are_certainly_valid(&self, columns: impl Iterator<Item = usize>, texts: &[Text<'_>]) -> bool {
        let is_valid = |at: usize, text| is_certainly_valid(self.table.columns[at].type_oid, text, self.is_utf8);
        // A domain may refuse a null.
        let takes_null = |at: usize| self.table.columns[at].type_oid < FIRST_OWN_OID;
        columns.zip(texts).all(|(at, text)| text.as_deref().map_or(takes_null(at), |text| is_valid(at, text)))
    }

    /// Returns the values of the key.
    pub fn key_of<'a>(&self, values: &Values<'a>) -> Result<Vec<Text<'a>>> {
        let value =
            |at: &usize| match values.get(*at) {
                Some(text @ Some(_)) => Ok(text.clone()),
                _ => Err(self
                    .misfit(&self.table.columns[*at].name, "is part of the key, but the record has no value for it")),
            };
        self.key.iter().map(value).collect()
    }

    /// Checks a new row or an update against `NOT NULL`. The server would say so only at the commit, when a checkpoint has the row.
    pub fn check_complete(&self, values: &Values<'_>, is_new: bool) -> Result<()> {
        let required =
            self.table.columns.iter().enumerate().filter(|(_, column)| column.is_not_null && !column.is_generated);
        // A trigger may fill them in.
        for (at, column) in required.filter(|_| !self.table.has_triggers) {
            if values.get(at).map_or(is_new && !column.has_default, Option::is_none) {
                let error = self.misfit(&column.name, "is NOT NULL, but the record has no value for it");
                if self.is_mirrored {
                    return Err(repairs::advise(&error.to_string(), &repairs::drop_not_null(&self.name, &column.name)));
                }
                return Err(error);
            }
        }
        Ok(())
    }

    fn misfit(&self, column: &str, fault: &str) -> Error {
        let remedy = if self.is_mirrored { MATCH_SOURCE } else { MISFIT };
        Error::unusable(format!("the column \"{column}\" of {} {fault}", self.name), remedy)
    }
}

pub fn check_types(targets: &HashMap<TableName, Target>, tables: &HashMap<&TableName, Table>) -> Result<()> {
    targets.values().try_for_each(|target| tables.get(&target.table.name).map_or(Ok(()), |now| target.check_types(now)))
}

/// What to do about a record that does not fit.
pub const MISFIT: &str = "correct the record or the table, or set rejected = \"skip\" (SQL: 'sink.rejected' = 'skip')";

fn check_key<'a>(column: &Column, text: Text<'a>) -> Result<Text<'a>, String> {
    if column.kind != Kind::Integer && text.as_ref().is_some_and(|text| is_rounded(column, text)) {
        return Err("the server would round the value, so distinct keys could collide".to_owned());
    }
    Ok(text)
}

fn is_rounded(Column { kind, base_modifier, .. }: &Column, text: &str) -> bool {
    let fraction = text.split_once('.').and_then(|(_, rest)| rest.split(|it: char| !it.is_ascii_digit()).next());
    let digits = fraction.map_or(0, |digits| digits.trim_end_matches('0').len());
    let exceeds = |scale: i32| {
        let scaled = parse_scaled(text, scale.clamp(0, u8::MAX.into()) as u8);
        scaled.is_some_and(|it| !it.is_exact || it.truncated % 10i128.pow((-scale).clamp(0, 38) as u32) != 0)
    };
    let shown = |number: f32| number.to_string().parse().unwrap_or(f64::NAN);
    match kind {
        // The scale is a signed number of 11 bits.
        Kind::Numeric => *base_modifier >= 0 && exceeds((base_modifier - HEADER_BYTES) << 21 >> 21),
        Kind::Money(money) => exceeds(money.digits.into()),
        // A float is exact if it is the number, or is shown as it.
        Kind::Real => {
            text.parse().is_ok_and(|it: f64| it.is_finite() && ![(it as f32).into(), shown(it as f32)].contains(&it))
        }
        Kind::Float => text.parse().is_ok_and(|it: i128| it as f64 as i128 != it && (it as f64).to_string() != text),
        Kind::Date => text.split_once(['T', ' ']).is_some_and(|(_, time)| time.contains(|it| matches!(it, '1'..='9'))),
        // The upper half of an interval's modifier names its fields.
        _ => kind.is_time() && digits > usize::from(*base_modifier as u16).min(6),
    }
}

fn check_length<'a>(column: &Column, text: Text<'a>) -> Result<Text<'a>, String> {
    let limit =
        usize::try_from(column.type_modifier - HEADER_BYTES).ok().filter(|_| LIMITED_TEXTS.contains(&column.type_oid));
    match limit.zip(text.as_deref()) {
        Some((limit, text)) if text.len() > limit && text.trim_end_matches(' ').chars().count() > limit => {
            Err(format!("the column allows at most {limit} characters"))
        }
        _ => Ok(text),
    }
}

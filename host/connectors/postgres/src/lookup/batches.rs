//! Answers all look-ups that wait with one query.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use millrace_connector_api::ConnectorError;
use millrace_formats::time::unit_ns;
use millrace_formats::typed::{self, RowType};
use serde_json::value::RawValue;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::cache::Cache;
use crate::catalog::{Column, Table};
use crate::client::{Connection, Encoding, Session, fields, identifier};
use crate::error::{Error, Result, shortened};
use crate::from_json::{text_array, to_text};
use crate::to_json::{Member, write_row};
use crate::types::{Kind, Kinds, numeric_digits};

/// Maximum number of keys in a query.
const KEYS_MAX: usize = 1_000;

/// Maximum size of a query's result as JSON, in bytes.
const RESULT_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The table is looked up again after this time, since it may have other columns.
const PLAN_AGE_MAX: Duration = Duration::from_secs(5);

pub const INVALID_KEY: &str = "correct \"fields\", or set \"ignore-invalid-keys\"";

/// The JSON of each of a key's values.
pub type Key = Vec<String>;

pub struct Request {
    pub key: Key,
    /// Takes the rows as JSON objects, separated by commas.
    pub answer: oneshot::Sender<Result<Bytes, ConnectorError>>,
}

pub struct Query {
    pub table: String,
    pub key: Vec<String>,
    pub columns: Option<Vec<String>>,
    pub row_type: Option<RowType>,
    pub trims_char: bool,
    pub ignores_invalid_keys: bool,
}

/// A query whose names were looked up.
struct Plan {
    sql: String,
    /// Only parses the keys.
    check_sql: String,
    key: Vec<Kind>,
    members: Vec<Member>,
    made: Instant,
}

pub struct Batches {
    session: Session,
    query: Query,
    plan: Option<Plan>,
    cache: Option<Cache>,
}

impl Batches {
    pub fn new(session: Session, query: Query, cache: Option<Cache>) -> Self {
        Self { session, query, plan: None, cache }
    }

    /// Checks the names and the user's rights.
    pub async fn probe(mut self) -> Result<()> {
        self.ask(&[]).await.map(drop)
    }

    pub async fn run(mut self, mut requests: mpsc::Receiver<Request>) {
        let mut received = Vec::new();
        while requests.recv_many(&mut received, KEYS_MAX).await > 0 {
            let mut waiting: BTreeMap<Key, Vec<_>> = BTreeMap::new();
            for Request { key, answer } in received.drain(..) {
                match self.cache.as_mut().and_then(|cache| cache.get(&key)) {
                    Some(rows) => drop(answer.send(Ok(rows))),
                    None => waiting.entry(key).or_default().push(answer),
                }
            }
            if waiting.is_empty() {
                continue;
            }
            let asked = Instant::now();
            match self.ask_leniently(&waiting.keys().collect::<Vec<_>>()).await {
                Ok(results) => {
                    for ((key, answers), rows) in waiting.into_iter().zip(results.into_iter().map(Bytes::from)) {
                        answers.into_iter().for_each(|answer| drop(answer.send(Ok(rows.clone()))));
                        self.cache.iter_mut().for_each(|cache| cache.put(key.clone(), rows.clone(), asked));
                    }
                }
                Err(error) => {
                    let first = waiting.values_mut().find_map(Vec::pop);
                    let _timed_out = first.map(|answer| answer.send(Err(error.at(self.session.url()))));
                    // That fails the task. If the others were dropped, their errors might be reported instead.
                    return std::future::pending().await;
                }
            }
        }
    }

    /// As [`Self::ask`]. An invalid key fails the whole query, so the keys are then asked for one by one.
    async fn ask_leniently(&mut self, keys: &[&Key]) -> Result<Vec<Vec<u8>>> {
        let ignores = self.query.ignores_invalid_keys;
        let is_ignored = |error: &Error| ignores && matches!(error, Error::Unusable { remedy: INVALID_KEY, .. });
        match self.ask(keys).await {
            Err(error) if is_ignored(&error) => {}
            results => return results,
        }
        let mut results = Vec::new();
        for key in keys {
            match self.ask(&[key]).await {
                Err(error) if is_ignored(&error) => results.push(Vec::new()),
                rows => results.extend(rows?),
            }
        }
        Ok(results)
    }

    /// Returns the rows of each key.
    async fn ask(&mut self, keys: &[&Key]) -> Result<Vec<Vec<u8>>> {
        let connection = self.session.connection().await?;
        self.plan.take_if(|plan| plan.made.elapsed() > PLAN_AGE_MAX);
        let plan = match &self.plan {
            Some(plan) => plan,
            None => self.plan.insert(plan(connection, &self.query).await?),
        };
        let mut parameters = Vec::new();
        for (at, kind) in plan.key.iter().enumerate() {
            let declared = self.query.row_type.as_ref().and_then(|row| row.kind_of(&self.query.key[at]));
            let texts: Vec<_> = keys.iter().map(|key| key_text(kind, declared, &key[at])).collect::<Result<_>>()?;
            parameters.push(Some(text_array(texts.iter().map(Option::as_deref))));
        }
        // Apart from the query, whose errors may also be about the table's data.
        connection.start(&plan.check_sql, &parameters, Encoding::Text).await?;
        while connection.next_row().await.map_err(of_key)?.is_some() {}
        connection.start(&plan.sql, &parameters, Encoding::Text).await?;
        let (mut results, mut bytes) = (vec![Vec::new(); keys.len()], 0);
        while let Some(row) = connection.next_row().await? {
            let values = fields(&row)?;
            if values.first() == Some(&None) {
                let message = format!("a column of {} has changed its type", self.query.table);
                return Err(Error::unusable(message, "the job uses the new type when it restarts"));
            }
            let number = values.first().and_then(|number| std::str::from_utf8((*number)?).ok()?.parse::<usize>().ok());
            let out = number
                .and_then(|number| results.get_mut(number))
                .ok_or(Error::Protocol("a returned row matches none of the requested keys"))?;
            let before = out.len();
            out.extend((before > 0).then_some(b','));
            write_row(&plan.members, &values[1..], out)?;
            bytes += out.len() - before;
            if bytes > RESULT_BYTES_MAX {
                let message = format!("the rows of {} keys have more than {RESULT_BYTES_MAX} bytes", keys.len());
                return Err(Error::unusable(
                    message,
                    "lower \"capacity\" (SQL: 'lookup.capacity'), look up fewer columns, or use a more selective key",
                ));
            }
        }
        Ok(results)
    }
}

fn of_key(error: Error) -> Error {
    match error {
        Error::Server(error) if error.code.starts_with("22") => {
            Error::unusable(format!("a key is invalid: {error}"), INVALID_KEY)
        }
        other => other,
    }
}

fn key_text(kind: &Kind, declared: Option<&typed::Kind>, json: &str) -> Result<Option<String>> {
    let text = serde_json::from_str::<&RawValue>(json)
        .map_err(|error| error.to_string())
        .and_then(|value| to_text(kind, declared, value))
        .map(|text| text.map(String::from));
    text.map_err(|reason| Error::unusable(format!("{} cannot be a key: {reason}", shortened(json)), INVALID_KEY))
}

/// A time or a decimal that is declared with fewer digits stands for all that are read as it.
fn condition(column: &Column, key: &str, query: &Query) -> String {
    let name = identifier(&column.name);
    match query.row_type.as_ref().and_then(|row| row.kind_of(&column.name)) {
        Some(
            typed::Kind::Time(digits @ ..6)
            | typed::Kind::Timestamp(digits @ ..6)
            | typed::Kind::TimestampLtz(digits @ ..6),
        ) if column.kind.is_time() => {
            format!("t.{name} BETWEEN {key} AND {key} + interval '{} microseconds'", unit_ns(*digits) / 1_000 - 1)
        }
        Some(typed::Kind::Decimal { scale, .. }) if has_more_digits(column, *scale) => {
            // The range lets the server use an index. A scan rounds the text of a float, so this does too.
            let rounded = |number: &str| format!("round({number}::text::numeric, {scale})");
            let range = format!("t.{name} BETWEEN {key} - 1e-{scale} AND {key} + 1e-{scale}");
            format!("{range} AND {} = {}", rounded(&format!("t.{name}")), rounded(key))
        }
        _ => format!("t.{name} {} {key}", column.operator("=")),
    }
}

/// Returns whether a column's numbers may have more than `scale` digits after the point.
fn has_more_digits(column: &Column, scale: u8) -> bool {
    match column.kind {
        Kind::Real | Kind::Float => true,
        Kind::Numeric => numeric_digits(column.type_modifier).is_none_or(|(_, stored)| stored > scale.into()),
        _ => false,
    }
}

async fn plan(connection: &mut Connection, query: &Query) -> Result<Plan> {
    let table = Table::find(connection, &mut Kinds::default(), &query.table).await?;
    let find = |names: &[String]| {
        names.iter().map(|name| Ok(&table.columns[table.position(name)?])).collect::<Result<Vec<_>>>()
    };
    query.row_type.iter().try_for_each(|row| table.check_declared(row))?;
    let key = find(&query.key)?;
    let columns = query.columns.as_deref().map_or_else(|| Ok(table.columns.iter().collect()), find)?;
    let each = |separator, item: &dyn Fn(usize) -> String| (0..key.len()).map(item).collect::<Vec<_>>().join(separator);
    // A row has no number if a column has got another type, whose text would be converted wrongly.
    let has_its_type =
        |column: &&Column| format!(" AND pg_typeof(t.{})::oid = {}", identifier(&column.name), column.type_oid);
    let sql = format!(
        "SELECT CASE WHEN true{} THEN k.number - 1 END{} FROM unnest({}) WITH ORDINALITY k({}, number) JOIN {} t ON {}",
        key.iter().chain(&columns).map(has_its_type).collect::<String>(),
        columns.iter().map(|column| format!(", t.{}", identifier(&column.name))).collect::<String>(),
        each(", ", &|at| format!("${}::text[]", at + 1)),
        each(", ", &|at| format!("k{at}")),
        table.name.quoted(),
        each(" AND ", &|at| condition(key[at], &format!("k.k{at}::{}", key[at].type_name), query)),
    );
    let parse = |at: usize| format!("(SELECT count(k::{}) FROM unnest(${}::text[]) k)", key[at].type_name, at + 1);
    let check_sql = format!("SELECT {}", each(", ", &parse));
    let members = columns
        .iter()
        .map(|column| Member::new(&column.name, column.kind.as_read(query.trims_char), query.row_type.as_ref()))
        .collect();
    Ok(Plan {
        sql,
        check_sql,
        key: key.iter().map(|column| column.kind.clone()).collect(),
        members,
        made: Instant::now(),
    })
}

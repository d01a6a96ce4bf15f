//! Columns that come from outside a record's payload, and the casts between their declared and their own types.

use std::rc::Rc;

use sql_scalar::{Evaluator, Expr, ExprKind, Settings, Type, Value, cast};

use crate::options::did_you_mean;
use crate::table::{Table, TableError};

pub const INSTANT: Type = Type::TimestampLtz(3);

#[derive(Clone)]
pub enum Origin {
    /// The timestamp that the host gives the record.
    Timestamp,
    /// One of the `fields` of a Kafka record.
    Kafka(&'static str),
    /// A member of the JSON object around the payload.
    Envelope(String),
    /// One of the last fields of a record that the host has split, counted from its end.
    Partition(usize),
    /// A path into Debezium's event.
    Event(&'static [&'static str]),
    /// When PostgreSQL has committed a change. As in Flink, a row of the snapshot has been valid since 1970.
    CommitTime,
}

/// A key that a connector offers, its type, and where its value is.
pub type Offer = (&'static str, Type, Origin);

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    Read,
    Write,
}

#[derive(Clone)]
pub struct Metadata {
    pub position: usize,
    /// The type that the connector has.
    pub ty: Type,
    pub origin: Origin,
    pub cast: Option<Rc<Evaluator>>,
}

impl Metadata {
    pub fn convert(&self, value: Value) -> Result<Value, String> {
        match &self.cast {
            Some(cast) => cast.eval(&[value]).map_err(|error| error.to_string()),
            None => Ok(value),
        }
    }
}

/// Finds each metadata column of a table among the offers.
pub fn resolve(
    table: &Table,
    offers: &[Offer],
    direction: Direction,
    settings: &Settings,
) -> Result<Vec<Metadata>, TableError> {
    let mut resolved = Vec::new();
    for (position, column) in table.columns.iter().enumerate() {
        let Some(key) = &column.metadata else { continue };
        let refuse = |reason: String| TableError::at(&column.name, format!("the metadata '{key}' {reason}"));
        let Some((_, ty, origin)) = offers.iter().find(|(name, ..)| name == key) else {
            let keys: Vec<_> = offers.iter().map(|(name, ..)| *name).collect();
            return Err(refuse(match direction {
                Direction::Write => "cannot be written; declare the column VIRTUAL".to_owned(),
                Direction::Read if keys.is_empty() => "does not exist: this connector has none".to_owned(),
                Direction::Read => format!("is not one of '{}'{}", keys.join("', '"), did_you_mean(key, &keys)),
            }));
        };
        // No cast leads from a time to a number, so a BIGINT column gets the milliseconds.
        let ty = if *ty == INSTANT && column.ty == Type::BigInt { &column.ty } else { ty };
        let (from, to) = if direction == Direction::Read { (ty, &column.ty) } else { (&column.ty, ty) };
        let cast = cast(Expr { kind: ExprKind::Column(0), ty: from.clone() }, to)
            .and_then(|expr| Evaluator::new(&expr, settings).map_err(|error| error.to_string()))
            .map_err(|reason| refuse(format!("has the type {ty}: {reason}")))?;
        let cast = (from != to).then(|| Rc::new(cast));
        resolved.push(Metadata { position, ty: ty.clone(), origin: origin.clone(), cast });
    }
    Ok(resolved)
}

pub fn refuse_all(table: &Table, direction: Direction) -> Result<(), TableError> {
    resolve(table, &[], direction, &Settings::default()).map(drop)
}

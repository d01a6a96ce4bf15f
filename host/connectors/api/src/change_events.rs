//! Change events in Debezium's JSON, and the events that describe a table ahead of its rows.

use std::borrow::Cow;

use millrace_formats::typed::RowType;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// What Debezium writes in place of a large value that an update has left as it was.
pub const UNAVAILABLE: &str = "__debezium_unavailable_value";

/// The field of a row that has its kind of change, in Flink's notation.
pub const KIND: &str = "@kind";

/// The `op` of a [`Description`].
pub const DESCRIBES: char = 's';

/// What an event does. Rows are JSON objects.
#[derive(Debug)]
pub enum Change<'a> {
    Insert(&'a str),
    Update { before: Option<&'a str>, after: &'a str },
    Delete(&'a str),
    Truncate,
    Describe(Description),
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Source<'a> {
    #[serde(borrow)]
    pub schema: Cow<'a, str>,
    #[serde(borrow)]
    pub table: Cow<'a, str>,
}

#[derive(Debug)]
pub struct Event<'a> {
    /// Its names are empty if the event lacks them.
    pub source: Source<'a>,
    pub change: Change<'a>,
}

/// The columns of a table's next events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    pub columns: Vec<DescribedColumn>,
    /// Empty if rows are told apart only by all their values.
    pub key: Vec<String>,
    /// Whether the table's first snapshot follows, so that its copy has to be empty.
    #[serde(default)]
    pub first: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescribedColumn {
    pub name: String,
    /// A type that every PostgreSQL server has.
    #[serde(rename = "type")]
    pub stored: String,
    /// Its type in typed rows.
    pub typed: String,
}

impl DescribedColumn {
    fn kind(&self) -> Result<millrace_formats::typed::Type, String> {
        let row: RowType = format!("field {}", self.typed).parse()?;
        Ok(row.fields()[0].of.clone())
    }
}

impl Description {
    /// Returns the columns as typed rows. Only those of the key are never null.
    pub fn row_type(&self) -> Result<RowType, String> {
        let field = |column: &DescribedColumn| {
            let mut of = column.kind().map_err(|reason| format!("the type of {:?}: {reason}", column.name))?;
            of.is_nullable = !self.key.contains(&column.name);
            Ok((column.name.clone(), of))
        };
        RowType::new(self.columns.iter().map(field).collect::<Result<Vec<_>, String>>()?)
    }
}

impl<'a> Event<'a> {
    /// Returns `None` for a record that changes no table: a tombstone, or a message.
    pub fn parse(record: &'a [u8]) -> Result<Option<Self>, String> {
        #[derive(Deserialize)]
        struct Fields<'a> {
            op: char,
            #[serde(borrow)]
            before: Option<&'a RawValue>,
            #[serde(borrow)]
            after: Option<&'a RawValue>,
            #[serde(borrow)]
            source: Option<Source<'a>>,
        }
        let wrong = |error| format!("it is not a change event: {error}");
        let Some(Fields { op, before, after, source }) = serde_json::from_slice(record).map_err(wrong)? else {
            return Ok(None);
        };
        let change = match (op, before.map(RawValue::get), after.map(RawValue::get)) {
            ('c' | 'r', _, Some(after)) => Change::Insert(after),
            ('u', before, Some(after)) => Change::Update { before, after },
            ('d', Some(before), _) => Change::Delete(before),
            ('t', ..) => Change::Truncate,
            (DESCRIBES, ..) => Change::Describe(serde_json::from_slice(record).map_err(wrong)?),
            ('m', ..) => return Ok(None),
            _ => return Err("it has an unknown \"op\", or lacks its row".to_owned()),
        };
        Ok(Some(Self { source: source.unwrap_or_default(), change }))
    }
}

//! Change events in Debezium's JSON, and the events that describe a table ahead of its rows.

use std::borrow::Cow;
use std::collections::BTreeMap;

use millrace_formats::typed::{Chunk, RowType};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// By default, a mirror's replication slot is named with this prefix and the mirror's name.
pub const MIRROR_SLOT_PREFIX: &str = "millrace_mirror_";

/// What Debezium writes in place of a large value that an update has left as it was.
pub const UNAVAILABLE: &str = "__debezium_unavailable_value";

/// [`UNAVAILABLE`] as Debezium writes it for a text, for bytes, and for the only item of an array of texts or UUIDs.
const UNAVAILABLE_TEXTS: [&str; 3] =
    [UNAVAILABLE, "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==", "b68a35a7-17ad-35b3-af2a-ae46edb4545a"];

/// Its JSON for arrays of integers and of floats, and for an `hstore` as an object and as a string.
const UNAVAILABLE_VALUES: [&str; 4] = [
    "[95,95,100,101,98,101,122,105,117,109,95,117,110,97,118,97,105,108,97,98,108,101,95,118,97,108,117,101]",
    "[95.0,95.0,100.0,101.0,98.0,101.0,122.0,105.0,117.0,109.0,95.0,117.0,110.0,97.0,118.0,\
     97.0,105.0,108.0,97.0,98.0,108.0,101.0,95.0,118.0,97.0,108.0,117.0,101.0]",
    r#"{"__debezium_unavailable_value":"__debezium_unavailable_value"}"#,
    r#""{\"__debezium_unavailable_value\":\"__debezium_unavailable_value\"}""#,
];

/// The field of a row that has its kind of change, in Flink's notation.
pub const KIND: &str = "@kind";

/// The `op` of a [`Description`].
pub const DESCRIBES: char = 's';

/// The `op` of [`Change::SnapshotEnd`].
pub const ENDS_SNAPSHOT: char = 'e';

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RecordFormat {
    /// JSON objects with one field per column
    #[default]
    Json,
    /// Debezium change events, such as those from the `postgres` source
    DebeziumJson,
}

/// What an event does. Rows are JSON objects.
#[derive(Debug)]
pub enum Change<'a> {
    Insert(&'a str),
    Update {
        before: Option<&'a str>,
        after: &'a str,
    },
    Delete(&'a str),
    Truncate,
    Describe(Description),
    /// The rows since [`SnapshotPhase::Begins`] are complete, and replace the table's earlier rows.
    SnapshotEnd,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Source<'a> {
    #[serde(borrow)]
    pub db: Option<&'a RawValue>,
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
    /// Whether the source has sent rows that it will not send again, so that a copy that is created now would lack them.
    #[serde(default)]
    pub continues: bool,
    /// Tells the table from all others on running servers, so that a sink does not write to it.
    #[serde(default)]
    pub origin: String,
    #[serde(default, skip_serializing_if = "SnapshotPhase::is_none")]
    pub snapshot: SnapshotPhase,
}

/// Whether a table's next events build new contents, which readers should not see before [`Change::SnapshotEnd`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SnapshotPhase {
    /// They change the visible rows.
    #[default]
    None,
    /// The new contents start empty. An unfinished earlier snapshot is discarded.
    Begins,
    /// They add to the snapshot that has begun last.
    Continues,
}

impl SnapshotPhase {
    pub fn is_none(&self) -> bool {
        *self == Self::None
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescribedColumn {
    pub name: String,
    /// A type that every PostgreSQL server has.
    #[serde(rename = "type")]
    pub stored: String,
    /// Its type in typed rows.
    pub typed: String,
    /// Whether the source has sent values that it will not send again, so that a column that is added now would lack them.
    #[serde(default)]
    pub continues: bool,
    /// For a column that was just added with a constant default: the JSON of its value in all rows sent so far.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fill: Option<String>,
}

/// What to do if the copy of a table or a column that [continues](Description::continues) is missing.
pub const COPY_AGAIN: &str = "take a new snapshot of the table. For a mirror, run `millrace mirror resync`";

impl DescribedColumn {
    fn kind(&self) -> Result<millrace_formats::typed::Type, String> {
        let row: RowType = format!("field {}", self.typed).parse()?;
        Ok(row.fields()[0].of.clone())
    }
}

impl Description {
    /// Fails if the copy of the table has lost a column with values that the source will not send again.
    pub fn check_kept(&self, copy: &str, has_column: impl Fn(&str) -> bool) -> Result<(), String> {
        match self.columns.iter().find(|column| column.continues && !has_column(&column.name)) {
            Some(DescribedColumn { name, .. }) => Err(format!(
                "{copy} lacks the column {name:?}; adding it now would miss the values that the source has already sent"
            )),
            None => Ok(()),
        }
    }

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
            (ENDS_SNAPSHOT, ..) => Change::SnapshotEnd,
            ('m', ..) => return Ok(None),
            _ => return Err("the change event has an unknown \"op\" or no row".to_owned()),
        };
        Ok(Some(Self { source: source.unwrap_or_default(), change }))
    }
}

/// Returns a row without its kind of change, and whether that deletes it.
pub fn without_kind(record: &[u8]) -> Result<(Cow<'_, [u8]>, bool), String> {
    if Chunk::rows_of(record).is_some() || memchr::memmem::find(record, KIND.as_bytes()).is_none() {
        return Ok((record.into(), false));
    }
    let mut members: BTreeMap<String, &RawValue> = serde_json::from_slice(record).map_err(|error| error.to_string())?;
    let is_delete = match members.remove(KIND).map(RawValue::get) {
        None | Some(r#""+I""# | r#""+U""#) => false,
        Some(r#""-U""# | r#""-D""#) => true,
        Some(_) => return Err("its \"@kind\" is not +I, -U, +U or -D".to_owned()),
    };
    Ok((serde_json::to_vec(&members).map_err(|error| error.to_string())?.into(), is_delete))
}

/// Returns whether the JSON of a value is a placeholder.
pub fn is_unavailable(json: &[u8]) -> bool {
    if json.len() < UNAVAILABLE.len() {
        return false;
    }
    let item = json.strip_prefix(b"[").and_then(|items| items.strip_suffix(b"]")).map_or(json, <[u8]>::trim_ascii);
    let text = item.strip_prefix(b"\"").and_then(|text| text.strip_suffix(b"\""));
    UNAVAILABLE_VALUES.iter().any(|known| json == known.as_bytes())
        || UNAVAILABLE_TEXTS.iter().any(|known| text == Some(known.as_bytes()))
}

/// Returns whether a row has a placeholder.
pub fn has_unavailable(row: &str) -> bool {
    let may_have = UNAVAILABLE_TEXTS.iter().chain(&UNAVAILABLE_VALUES).any(|text| row.contains(text));
    let members = || serde_json::from_str::<BTreeMap<String, &RawValue>>(row).unwrap_or_default();
    may_have && members().values().any(|value| is_unavailable(value.get().as_bytes()))
}

/// Spells the real value in `json[start..]` differently if it equals a placeholder. It stays the same JSON.
pub fn tell_from_unavailable(json: &mut Vec<u8>, start: usize) {
    if !is_unavailable(&json[start..]) {
        return;
    }
    match (start..json.len()).find(|at| json[*at] == b'"') {
        Some(quote) => {
            let escape = format!("\\u{:04x}", json[quote + 1]);
            json.splice(quote + 1..quote + 2, escape.into_bytes());
        }
        None => json.insert(start + 1, b' '),
    }
}

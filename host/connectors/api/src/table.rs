//! A table that the cluster stores, and the form of its rows in keyed state. Its sink, its store and its readers share it.
//!
//! An entry's key is the JSON array of the row's key, or the whole row in a table without a key. From [`DIGEST_BYTES`] on,
//! its SHA-256 stands in. The value is the number of such rows, in eight bytes, and then the row as JSON.
//!
//! If a table without a key has gained columns, the entry's key covers only its original columns. A row that was written with
//! more has all of them as its sub-key. A delete thereby reaches the subtask of its row, whichever columns that row has.
//!
//! Invariant: equal rows have equal bytes, however their JSON was spelled.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_formats::stable_text;
use millrace_formats::typed::{Chunk, Kind, RowType, Type, parse_text};
use serde_json::value::RawValue;
use sha2::{Digest, Sha256};

use crate::change_events::without_kind;

/// The name of the keyed state.
pub const ROWS_STATE: &str = "rows";
/// Maximum length of a table's name, as in PostgreSQL.
const NAME_BYTES_MAX: usize = 63;
/// Maximum length of a row's JSON.
const ROW_BYTES_MAX: usize = 1024 * 1024;
const DIGEST_BYTES: usize = 32;
const FINGERPRINT_PREFIX: &str = "table-1 (";

/// The columns and the key of a table.
#[derive(Debug, Clone, PartialEq)]
pub struct Table {
    pub name: String,
    pub row_type: Arc<RowType>,
    /// Positions of columns. Without any, the table counts equal rows.
    key: Vec<usize>,
    has_maps: bool,
    /// Whether a job that begins without rows may take the place of one that has left some.
    pub may_overwrite: bool,
}

/// Checks the name of a table. After a dot, it may have a version of a materialized table.
pub fn check_name(name: &str) -> Result<(), String> {
    let is_word = |word: &str| {
        (1..=NAME_BYTES_MAX).contains(&word.len())
            && word.chars().all(|letter| letter.is_ascii_alphanumeric() || matches!(letter, '_' | '-'))
    };
    if name.splitn(2, '.').all(is_word) && !name.starts_with(|first: char| first.is_ascii_digit() || first == '-') {
        return Ok(());
    }
    Err(format!(
        "\"{name:.80}\" is not a valid table name: use up to {NAME_BYTES_MAX} letters, digits, _ and -, and begin \
         with a letter"
    ))
}

/// Returns the number of rows that a value stands for, and their JSON. In a change, a negative number deletes.
pub fn split_value(value: &[u8]) -> Option<(i64, &[u8])> {
    value.split_first_chunk().map(|(count, row)| (i64::from_le_bytes(*count), row))
}

/// The reverse of [`split_value`].
pub fn value_of(count: i64, row: &[u8]) -> Vec<u8> {
    [&count.to_le_bytes(), row].concat()
}

fn shortened(key: Vec<u8>) -> Vec<u8> {
    if key.len() < DIGEST_BYTES { key } else { Sha256::digest(key).to_vec() }
}

impl Table {
    /// # Errors
    /// What is wrong with the key.
    pub fn new(name: &str, row_type: RowType, key: &[String]) -> Result<Self, String> {
        let mut positions = Vec::new();
        for column in key {
            let at = row_type.position(column).ok_or_else(|| format!("the schema has no column {column:?}"))?;
            let kind = &row_type.fields()[at].of.kind;
            // Zero has two signs, and NaN equals nothing.
            if !kind.is_scalar() || matches!(kind, Kind::Float | Kind::Double) {
                return Err(format!("the column {column:?} is a {kind}, which cannot be part of a key"));
            }
            if positions.contains(&at) {
                return Err(format!("it has the column {column:?} twice"));
            }
            positions.push(at);
        }
        let has_maps = row_type.fields().iter().any(|field| has_map(&field.of));
        Ok(Self { name: name.to_owned(), row_type: Arc::new(row_type), key: positions, has_maps, may_overwrite: false })
    }

    /// Returns the names of the key's columns.
    pub fn key(&self) -> Vec<String> {
        self.key.iter().map(|at| self.row_type.fields()[*at].name.clone()).collect()
    }

    /// Returns the fingerprint of the keyed state.
    pub fn fingerprint(&self) -> String {
        let key: Vec<String> = self.key().iter().map(|name| stable_text::quoted(name)).collect();
        format!("{FINGERPRINT_PREFIX}{}) by [{}].", self.row_type.text(), key.join(", "))
    }

    /// Checks that the table can take over the rows of one with this fingerprint. It may only add nullable columns.
    ///
    /// # Errors
    /// What has changed, and what the user can do.
    pub fn check_continues(&self, fingerprint: &str) -> Result<(), String> {
        let Some(change) = self.incompatible_change(fingerprint) else { return Ok(()) };
        Err(format!(
            "the table \"{}\" cannot keep its rows, because {change}. A stored table can only gain nullable columns. \
             To discard its rows, give the sink another uid, set its option \"overwrite\", and pass \
             --allow-non-restored-state",
            self.name
        ))
    }

    /// Returns the table with the columns of an earlier fingerprint; `None` if it had another key.
    pub fn as_of(&self, fingerprint: &str) -> Option<Self> {
        let own = self.fingerprint();
        let key_part = &own[FINGERPRINT_PREFIX.len() + self.row_type.text().len()..];
        let schema = fingerprint.strip_prefix(FINGERPRINT_PREFIX)?.strip_suffix(key_part)?;
        Self::new(&self.name, schema.parse().ok()?, &self.key()).ok()
    }

    fn incompatible_change(&self, fingerprint: &str) -> Option<String> {
        let Some(Self { row_type: earlier, .. }) = self.as_of(fingerprint) else {
            return Some("its key has changed".to_owned());
        };

        let (kept, added): (Vec<_>, Vec<_>) =
            self.row_type.fields().iter().partition(|field| earlier.position(&field.name).is_some());
        for (at, old) in earlier.fields().iter().enumerate() {
            if kept.get(at).is_none_or(|new| new.name != old.name || new.of != old.of) {
                return Some(format!("the column {:?} was removed, moved or given another type", old.name));
            }
        }
        let required = added.iter().find(|field| !field.of.is_nullable)?;
        Some(format!("the new column {:?} is NOT NULL", required.name))
    }

    /// Returns a value with exactly this table's columns, with nulls for those that it lacks; `None` if it is damaged.
    pub fn with_all_columns(&self, value: &[u8]) -> Option<Vec<u8>> {
        let (count, json) = split_value(value)?;
        let members: BTreeMap<String, &RawValue> = serde_json::from_slice(json).ok()?;

        let mut complete = value_of(count, &[]);
        for (at, field) in self.row_type.fields().iter().enumerate() {
            complete.push(if at == 0 { b'{' } else { b',' });
            complete.extend(&field.label);
            complete.extend(members.get(&field.name).map_or("null", |member| member.get()).as_bytes());
        }
        complete.push(b'}');
        Some(complete)
    }

    /// Returns what identifies a row in a table without a key. The value must have exactly this table's columns.
    pub fn row_identity(&self, value: &[u8]) -> Option<Vec<u8>> {
        let (_, json) = split_value(value)?;
        if !self.has_maps {
            return Some(shortened(json.to_vec()));
        }
        let sorted = serde_json::from_slice(json).and_then(with_sorted_members).ok()?;
        Some(shortened(sorted.get().into()))
    }

    /// Returns the entry's key for the values of the key's columns, each as text. `None` is null.
    ///
    /// # Errors
    /// If they are not values of those columns.
    pub fn entry_key(&self, texts: &[Option<&str>]) -> Result<Vec<u8>, String> {
        if self.key.is_empty() {
            return Err("the table has no key".to_owned());
        }
        if texts.len() != self.key.len() {
            return Err(format!(
                "a key needs one value for each of the columns {:?}, but got {}",
                self.key(),
                texts.len()
            ));
        }
        let mut row = Chunk::new(Arc::clone(&self.row_type));
        for (at, text) in self.key.iter().zip(texts) {
            let field = &self.row_type.fields()[*at];
            let column = &mut row.rows.children[*at];
            match text {
                Some(text) => parse_text(&field.of.kind, text, &mut Vec::new())
                    .and_then(|cell| column.push(cell))
                    .map_err(|reason| format!("the column {:?}: {reason}", field.name))?,
                None => column.push_null(),
            }
        }
        Ok(self.key_in(&row))
    }

    fn key_in(&self, row: &Chunk) -> Vec<u8> {
        let mut key = Vec::new();
        for at in &self.key {
            key.push(if key.is_empty() { b'[' } else { b',' });
            row.get(*at, 0).put_json(&self.row_type.fields()[*at].of.kind, &mut key);
        }
        key.push(b']');
        shortened(key)
    }
}

/// Turns records into changes of a table's entries.
pub struct ChangeEncoder {
    table: Table,
    row: Chunk,
    /// For a delete by key, which may lack all other columns.
    partial_row: Chunk,
    /// The original columns of a table without a key that has gained some.
    original: Option<Table>,
}

impl ChangeEncoder {
    pub fn new(table: Table) -> Self {
        let fields = table.row_type.fields();
        let optional = |(at, field): (usize, &millrace_formats::typed::Field)| {
            let is_nullable = field.of.is_nullable || !table.key.contains(&at);
            (field.name.clone(), Type { is_nullable, ..field.of.clone() })
        };
        let partial = RowType::new(fields.iter().enumerate().map(optional));
        Self {
            row: Chunk::new(Arc::clone(&table.row_type)),
            partial_row: Chunk::new(partial.map_or_else(|_| Arc::clone(&table.row_type), Arc::new)),
            original: None,
            table,
        }
    }

    /// Makes the changes match restored rows, whose state has this fingerprint.
    pub fn continue_from(&mut self, fingerprint: &str) {
        if self.table.key.is_empty() && fingerprint != self.table.fingerprint() {
            self.original = self.table.as_of(fingerprint);
        }
    }

    /// Returns the key and the value of a record's change.
    ///
    /// # Errors
    /// What does not fit the table.
    pub fn encode(&mut self, record: &[u8]) -> Result<(Vec<u8>, Vec<u8>), String> {
        let (json, is_delete) = without_kind(record)?;
        let is_keyed = !self.table.key.is_empty();
        let row = if is_delete && is_keyed { &mut self.partial_row } else { &mut self.row };
        row.rows.truncate(0);
        row.push_json(&json)?;
        let mut value = value_of(if is_delete { -1 } else { 1 }, &[]);
        let start = value.len();
        row.put_json(0, &mut value);
        let json = &value[start..];
        if json.len() > ROW_BYTES_MAX {
            return Err(format!("it has {} bytes, but the limit is {ROW_BYTES_MAX}", json.len()));
        }
        if is_keyed {
            return Ok((self.table.key_in(row), value));
        }

        let key = match &self.original {
            Some(original) => original.with_all_columns(&value).and_then(|value| original.row_identity(&value)),
            None => self.table.row_identity(&value),
        };
        Ok((key.ok_or("it cannot be stored as JSON")?, value))
    }
}

fn has_map(of: &Type) -> bool {
    matches!(of.kind, Kind::Map(..)) || of.kind.parts().into_iter().any(has_map)
}

/// Recurses as deep as the schema is nested, which is limited.
fn with_sorted_members(json: &RawValue) -> serde_json::Result<Box<RawValue>> {
    match json.get().as_bytes().first() {
        Some(b'{') => {
            let members: BTreeMap<String, &RawValue> = serde_json::from_str(json.get())?;
            let sorted = members.into_iter().map(|(name, value)| Ok((name, with_sorted_members(value)?)));
            serde_json::value::to_raw_value(&sorted.collect::<serde_json::Result<BTreeMap<_, _>>>()?)
        }
        Some(b'[') => {
            let items: Vec<&RawValue> = serde_json::from_str(json.get())?;
            serde_json::value::to_raw_value(&items.into_iter().map(with_sorted_members).collect::<Result<Vec<_>, _>>()?)
        }
        _ => Ok(json.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn table(schema: &str, key: &[&str]) -> Result<Table, String> {
        Table::new("t", schema.parse().unwrap(), &key.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn every_spelling_of_a_key_finds_its_row() {
        let table = table("d DECIMAL(5, 2), s STRING, v INT NOT NULL", &["s", "d"]).unwrap();
        let mut encoder = ChangeEncoder::new(table.clone());
        for text in ["A", &"A".repeat(100)] {
            let (key, _) = encoder.encode(format!(r#"{{"d":"1.50","s":"{text}","v":1}}"#).as_bytes()).unwrap();
            let escaped = text.replace('A', "\\u0041");
            let delete = encoder.encode(format!(r#"{{"@kind":"-D", "s":"{escaped}","d":1.5}}"#).as_bytes()).unwrap();
            assert_eq!((&delete.0, split_value(&delete.1).unwrap().0), (&key, -1));
            assert_eq!(table.entry_key(&[Some(text), Some("1.5")]).unwrap(), key);
            assert_ne!(table.entry_key(&[Some(text), None]).unwrap(), key);
        }
        assert!(table.entry_key(&[Some("A"), Some("1.501")]).unwrap_err().contains("\"d\""));
        assert!(encoder.encode(br#"{"s":"A"}"#).unwrap_err().contains("NOT NULL"));
    }

    #[test]
    fn rows_without_a_key_are_equal_in_any_order_of_their_maps() {
        let mut encoder = ChangeEncoder::new(table("m ARRAY<MAP<STRING, INT>>", &[]).unwrap());
        let mut key = |json: &str| encoder.encode(json.as_bytes()).unwrap().0;
        assert_eq!(key(r#"{"m":[{"a":1,"b":2}]}"#), key(r#"{"m":[{"b":2,"a":1}],"@kind":"-U"}"#));
        assert_ne!(key(r#"{"m":[{"a":1,"b":2}]}"#), key(r#"{"m":[{"a":2,"b":1}]}"#));
    }

    #[test]
    fn a_table_can_only_gain_nullable_columns() {
        let earlier = table("k INT, v INT", &["k"]).unwrap().fingerprint();
        let wider = table("k INT, s STRING, v INT", &["k"]).unwrap();
        assert_eq!(wider.check_continues(&earlier), Ok(()));
        let completed = wider.with_all_columns(&value_of(1, br#"{"k":1,"v":2}"#));
        assert_eq!(completed, Some(value_of(1, br#"{"k":1,"s":null,"v":2}"#)));

        for schema in ["k INT", "k INT, v STRING", "v INT, k INT", "k INT, v INT, s STRING NOT NULL"] {
            assert!(table(schema, &["k"]).unwrap().check_continues(&earlier).is_err(), "{schema}");
        }
        assert!(table("k INT, v INT", &["v"]).unwrap().check_continues(&earlier).is_err());
    }

    #[test]
    fn a_row_without_a_key_keeps_its_entry_key_when_the_table_gains_columns() {
        for (kind, value) in
            [("INT", "null"), ("STRING", r#""é\u001f""#), ("MAP<STRING, DOUBLE>", r#"{"b":1e30,"a":2}"#)]
        {
            let earlier = table(&format!("w INT, v {kind}"), &[]).unwrap();
            let wider = table(&format!("w INT, m MAP<STRING, INT>, v {kind}"), &[]).unwrap();
            assert_eq!(wider.check_continues(&earlier.fingerprint()), Ok(()));

            let mut encoder = ChangeEncoder::new(wider);
            encoder.continue_from(&earlier.fingerprint());
            let (new_key, _) = encoder.encode(format!(r#"{{"v":{value},"m":{{"a":1}}}}"#).as_bytes()).unwrap();
            let (old_key, _) = ChangeEncoder::new(earlier).encode(format!(r#"{{"v":{value}}}"#).as_bytes()).unwrap();
            assert_eq!(new_key, old_key, "{kind}");
        }
    }

    #[test]
    fn keys_and_names_that_cannot_work_are_refused() {
        for key in [&["f"][..], &["a"], &["i", "i"], &["I"]] {
            assert!(table("f DOUBLE, a ARRAY<INT>, i INT", key).is_err(), "{key:?}");
        }
        for name in ["", "1a", "a/b", "a..b", "a.", "é", &"a".repeat(64)] {
            assert!(check_name(name).is_err(), "{name}");
        }
    }
}

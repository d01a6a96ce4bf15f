//! The types of an Avro schema. They refer to each other by index, so a type may contain itself.

use std::collections::HashMap;
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64;

use crate::json::Json;
use crate::typed::Kind;

/// The index of a type in its schema.
pub type Place = usize;

#[derive(Debug, Clone)]
pub enum Type {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Fixed(usize),
    Decimal(DecimalType),
    Enum(Vec<String>),
    Array(Place),
    Map(Place),
    Union(Union),
    Record(Record),
    /// The type of a field that only a newer schema has. It takes no bytes, and is always this default.
    Constant(Constant),
}

#[derive(Debug, Clone)]
pub struct Constant {
    pub json: Vec<u8>,
    /// The same in Avro, and its type in the newer schema.
    pub value: Vec<u8>,
    pub of: Place,
    pub types: Arc<Types>,
}

#[derive(Debug, Clone, Copy)]
pub struct DecimalType {
    /// `None` if each value has a length prefix.
    pub length: Option<usize>,
    pub precision: Option<usize>,
    pub scale: i64,
}

#[derive(Debug, Clone, Default)]
pub struct Union {
    pub branches: Vec<Place>,
    /// Whether more than one branch is not `null`.
    pub has_choice: bool,
    /// For each branch: whether the JSON of some of its values might be taken for another branch.
    pub is_contested: Vec<bool>,
}

#[derive(Debug, Clone, Default)]
pub struct Record {
    pub fields: Vec<Field>,
    /// The index of each field, by its name and by its aliases.
    pub by_name: HashMap<String, usize>,
    /// Former full names of the record.
    pub aliases: Vec<String>,
    /// Whether it is Debezium's `VariableScaleDecimal`: a scale and the bytes of an integer.
    pub is_decimal: bool,
}

#[derive(Debug, Clone)]
pub struct Field {
    pub name: String,
    /// `"NAME":`
    pub label: String,
    pub aliases: Vec<String>,
    /// The name in a newer schema. The JSON has the value under both names.
    pub new_name: Option<String>,
    pub of: Place,
    pub default: Option<Json<'static>>,
}

impl Field {
    pub fn new(name: &str, of: Place) -> Self {
        let label = format!("{}:", serde_json::Value::from(name));
        Self { name: name.to_owned(), label, aliases: Vec::new(), new_name: None, of, default: None }
    }
}

impl Record {
    /// Returns the keys of its JSON.
    pub fn keys(&self) -> impl Iterator<Item = &String> {
        self.fields.iter().flat_map(|field| std::iter::once(&field.name).chain(&field.new_name))
    }
}

/// Types, each with the name that selects it in a union: its full name, or else its kind, such as `long` or `map`.
#[derive(Debug, Clone, Default)]
pub struct Types {
    all: Vec<(String, Type)>,
    /// The numbers that stand for dates and times.
    pub times: HashMap<Place, Kind>,
    /// Those that only Kafka Connect's names show.
    pub connect_times: HashMap<Place, Kind>,
    pub uuids: std::collections::HashSet<Place>,
    /// Whether they are in JSON as text. In a topic they are numbers.
    pub has_times_as_text: bool,
}

impl Types {
    pub fn push(&mut self, name: &str, found: Type) -> Place {
        self.all.push((name.to_owned(), found));
        self.all.len() - 1
    }

    pub fn get(&self, place: Place) -> &Type {
        &self.all[place].1
    }

    /// Returns what a number stands for, if it is to be read as text.
    pub fn time(&self, place: Place) -> Option<&Kind> {
        if self.has_times_as_text { self.times.get(&place) } else { None }
    }

    /// Returns the type of a number, for a column of the declared one.
    pub fn number(&self, place: Place, declared: &Kind) -> Kind {
        let is_topic = !self.has_times_as_text;
        if !declared.is_temporal() && (is_topic || *declared != Kind::String) {
            return if is_topic { Kind::BigInt } else { self.times.get(&place).cloned().unwrap_or(Kind::BigInt) };
        }
        match self.times.get(&place).or(self.connect_times.get(&place).filter(|_| declared.is_temporal())) {
            // Flink's `avro` takes either kind of timestamp for the other, in UTC.
            Some(Kind::Timestamp(digits)) if is_topic => Kind::TimestampLtz(*digits),
            Some(stated) => stated.clone(),
            // As in Flink, a bare number in a topic has the unit of the declared precision.
            None if is_topic && matches!(declared, Kind::Time(_)) => Kind::Time(3),
            None if is_topic => declared.clone(),
            None => Kind::BigInt,
        }
    }

    pub fn set(&mut self, place: Place, found: Type) {
        self.all[place].1 = found;
    }

    pub fn name(&self, place: Place) -> &str {
        &self.all[place].0
    }

    pub fn records(&self) -> impl Iterator<Item = (Place, &Record)> {
        self.all.iter().enumerate().filter_map(|(place, (_, found))| match found {
            Type::Record(record) => Some((place, record)),
            _ => None,
        })
    }

    /// Finds the contested branches of all unions, so that the reader checks no others. Call it after any change.
    pub fn mark_unions(&mut self) {
        let shape = |record: &Record| record.keys().fold(0, |shape, key| shape ^ xxh3_64(key.as_bytes()));
        let shapes: HashMap<Place, u64> = self.records().map(|(place, record)| (place, shape(record))).collect();
        for place in 0..self.all.len() {
            let Type::Union(Union { branches, .. }) = self.get(place) else { continue };
            let mut counts = HashMap::<u64, usize>::new();
            for shape in branches.iter().filter_map(|branch| shapes.get(branch)) {
                *counts.entry(*shape).or_default() += 1;
            }
            let has_choice = branches.iter().filter(|branch| !matches!(self.get(**branch), Type::Null)).count() > 1;
            let is_contested = |branch: &Place| match self.get(*branch) {
                Type::Null | Type::Boolean | Type::Array(_) | Type::Union(_) => false,
                Type::Record(record) if !record.is_decimal => counts[&shapes[branch]] > 1,
                _ => has_choice,
            };
            let is_contested = branches.iter().map(is_contested).collect();
            self.set(place, Type::Union(Union { branches: branches.clone(), has_choice, is_contested }));
        }
    }
}

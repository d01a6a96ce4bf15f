//! Turns the schema of a file into the shape of its rows, for the wanted columns. Lists and maps may be in any of the
//! forms that Parquet's specification asks readers to know.

use std::collections::HashSet;
use std::ops::Range;

use millrace_formats::typed::{label, put_front};
use parquet::basic::{ConvertedType, Repetition};
use parquet::schema::types::{SchemaDescriptor, Type};

use super::scalar::Meaning;

/// Maximum number of column names in an error.
const NAMES_SHOWN_MAX: usize = 50;

/// The text before a field: `{"NAME":` or `,"NAME":`.
pub struct Label {
    pub text: Vec<u8>,
    /// The text with zeros after it, if it is short.
    block: Option<[u8; 32]>,
}

impl Label {
    fn new(text: Vec<u8>) -> Self {
        let block = std::array::from_fn(|at| text.get(at).copied().unwrap_or(0));
        Self { block: Some(block).filter(|block| text.len() <= block.len()), text }
    }

    #[inline]
    pub fn put(&self, out: &mut Vec<u8>) {
        match &self.block {
            Some(block) => put_front(out, block, self.text.len()),
            None => out.extend_from_slice(&self.text),
        }
    }
}

pub struct Node {
    /// The value is null below this definition level.
    pub defined: i16,
    /// The columns of its values, as positions in [`Plan::columns`]. Never empty.
    pub columns: Range<usize>,
    pub shape: Shape,
}

pub enum Shape {
    Scalar,
    Record(Vec<(Label, Node)>),
    /// A list, or a map if it has keys. It has items above the node's definition level, and further ones have this
    /// repetition level.
    Repeated {
        level: i16,
        key: Option<Box<Node>>,
        item: Box<Node>,
    },
}

pub struct Plan {
    pub fields: Vec<(Label, Node)>,
    /// The columns to read, each with its number in the file.
    pub columns: Vec<(usize, Meaning)>,
}

/// The definition level and the repetition level.
type Levels = (i16, i16);

impl Plan {
    pub fn new(schema: &SchemaDescriptor, wanted: Option<&[String]>) -> Result<Self, String> {
        let all = schema.root_schema().get_fields();
        let find = |name: &String| {
            all.iter().position(|field| field.name() == name).ok_or_else(|| {
                let names: Vec<_> = all.iter().take(NAMES_SHOWN_MAX).map(|field| field.name()).collect();
                format!("it has no column {name:?}; its columns are {names:?}")
            })
        };
        let chosen: Vec<usize> =
            wanted.map_or(Ok((0..all.len()).collect()), |names| names.iter().map(find).collect())?;
        let roots: Vec<usize> = (0..schema.num_columns()).map(|column| schema.get_column_root_idx(column)).collect();
        let mut planner = Planner { next: 0, columns: Vec::new() };
        let mut nodes = Vec::new();
        for root in chosen {
            planner.next = roots.partition_point(|other| *other < root);
            nodes.push((all[root].name(), planner.field(&all[root], (0, 0))?));
        }
        Ok(Self { fields: labelled(nodes)?, columns: planner.columns })
    }
}

fn labelled(nodes: Vec<(&str, Node)>) -> Result<Vec<(Label, Node)>, String> {
    let mut names = HashSet::new();
    if let Some((name, _)) = nodes.iter().find(|(name, _)| !names.insert(*name)) {
        return Err(format!("the field {name:?} is there twice"));
    }
    if nodes.is_empty() {
        return Err("a group has no columns".to_owned());
    }
    let before = std::iter::once(b"{").chain(std::iter::repeat(b","));
    Ok(before.zip(nodes).map(|(sign, (name, node))| (Label::new([&sign[..], &label(name)].concat()), node)).collect())
}

fn is_repeated(field: &Type) -> bool {
    field.get_basic_info().repetition() == Repetition::REPEATED
}

struct Planner {
    /// The number of the next column in the file.
    next: usize,
    columns: Vec<(usize, Meaning)>,
}

impl Planner {
    fn field(&mut self, field: &Type, (defined, repeated): Levels) -> Result<Node, String> {
        if !is_repeated(field) {
            return self.value(field, (defined + i16::from(field.is_optional()), repeated));
        }
        let item = Box::new(self.value(field, (defined + 1, repeated + 1))?);
        Ok(Node {
            defined,
            columns: item.columns.clone(),
            shape: Shape::Repeated { level: repeated + 1, key: None, item },
        })
    }

    /// Plans a field whose own repetition is part of the levels.
    fn value(&mut self, field: &Type, levels: Levels) -> Result<Node, String> {
        let first = self.columns.len();
        let shape = if field.is_primitive() {
            self.columns.push((self.next, Meaning::of(field)?));
            self.next += 1;
            Shape::Scalar
        } else {
            self.group(field, levels)?
        };
        Ok(Node { defined: levels.0, columns: first..self.columns.len(), shape })
    }

    fn group(&mut self, group: &Type, levels: Levels) -> Result<Shape, String> {
        let annotation = group.get_basic_info().converted_type();
        let is_map = matches!(annotation, ConvertedType::MAP | ConvertedType::MAP_KEY_VALUE);
        let entry = match group.get_fields() {
            [entry] if is_repeated(entry) && (is_map || annotation == ConvertedType::LIST) => entry,
            fields => {
                let nodes = fields.iter().map(|field| Ok((field.name(), self.field(field, levels)?)));
                return labelled(nodes.collect::<Result<_, String>>()?).map(Shape::Record);
            }
        };
        let inner = (levels.0 + 1, levels.1 + 1);
        let is_item = entry.name() == "array" || entry.name().strip_suffix("_tuple") == Some(group.name());
        let (key, item) = match if entry.is_group() { entry.get_fields() } else { &[] } {
            [key, value] if is_map && key.is_primitive() && !is_repeated(key) => {
                (Some(self.field(key, inner)?), self.field(value, inner)?)
            }
            [item] if !is_item && !is_repeated(item) => (None, self.field(item, inner)?),
            // The repeated field is the item itself. For a map whose keys are nested, it has a key and a value.
            _ => (None, self.value(entry, inner)?),
        };
        Ok(Shape::Repeated { level: inner.1, key: key.map(Box::new), item: Box::new(item) })
    }
}

//! Turns the schema of a file into the shape of its rows, for the wanted columns. Lists and maps may be in any of the
//! forms that Parquet's specification asks readers to know.

use std::ops::Range;
use std::sync::Arc;

use millrace_formats::typed::{self, Kind, RowType};
use parquet::basic::{ConvertedType, Repetition};
use parquet::schema::types::{SchemaDescriptor, Type};

use super::scalar::Stored;
use crate::format::emitter::{Wanted, no_fields};

/// Maximum number of column names in an error.
const NAMES_SHOWN_MAX: usize = 50;

pub struct Node {
    /// The value is null below this definition level.
    pub defined: i16,
    /// The columns of its values, as positions in [`Plan::columns`]. Never empty.
    pub columns: Range<usize>,
    pub shape: Shape,
    pub kind: Kind,
}

pub enum Shape {
    Scalar,
    Record(Vec<Node>),
    /// A list, or a map if it has two parts. It has items above the node's definition level, and further ones have this
    /// repetition level.
    Repeated {
        level: i16,
        parts: Vec<Node>,
    },
}

pub struct Plan {
    /// The types of the fields in the file.
    pub schema: Arc<RowType>,
    pub fields: Vec<Node>,
    /// The columns to read, each with its number in the file.
    pub columns: Vec<(usize, Stored)>,
}

/// The definition level and the repetition level.
pub type Levels = (i16, i16);

impl Plan {
    pub fn new(schema: &SchemaDescriptor, wanted: &Wanted) -> Result<Self, String> {
        let all = schema.root_schema().get_fields();
        let find = |name: &String| {
            all.iter().position(|field| field.name() == name).ok_or_else(|| {
                let names: Vec<_> = all.iter().take(NAMES_SHOWN_MAX).map(|field| field.name()).collect();
                format!("it has no column {name:?}; its columns are {names:?}")
            })
        };
        let chosen: Vec<usize> = match (wanted.in_file(), &wanted.columns) {
            (Some(declared), _) => {
                let is_declared =
                    |name: &str| declared.fields().iter().any(|field| field.name.eq_ignore_ascii_case(name));
                (0..all.len()).filter(|at| is_declared(all[*at].name())).collect()
            }
            (None, Some(names)) => names.iter().map(find).collect::<Result<_, _>>()?,
            (None, None) => (0..all.len()).collect(),
        };
        let roots: Vec<usize> = (0..schema.num_columns()).map(|column| schema.get_column_root_idx(column)).collect();
        let mut planner = Planner { next: 0, wants_instants: false, columns: Vec::new() };
        let (mut nodes, declared) = (Vec::new(), wanted.in_file());
        for root in chosen {
            planner.next = roots.partition_point(|other| *other < root);
            let own =
                declared.iter().flat_map(|it| it.fields()).find(|it| it.name.eq_ignore_ascii_case(all[root].name()));
            planner.wants_instants = own.is_some_and(|field| has_instants(&field.of.kind));
            nodes.push((all[root].name(), planner.field(&all[root], (0, 0))?));
        }
        let (schema, fields) = match no_fields().filter(|_| nodes.is_empty() && wanted.schema.is_some()) {
            Some(schema) => (schema, Vec::new()),
            None => row_of(nodes).map(|(schema, fields)| (Arc::new(schema), fields))?,
        };
        Ok(Self { schema, fields, columns: planner.columns })
    }
}

/// Replaces the one type that only files have.
pub fn declarable(row: &RowType) -> Result<RowType, String> {
    fn of(stored: &typed::Type) -> Result<typed::Type, String> {
        let kind = match &stored.kind {
            Kind::Unsigned => Kind::Decimal { precision: 20, scale: 0 },
            Kind::Array(item) => Kind::Array(of(item)?.into()),
            Kind::Map(key, value) => Kind::Map(of(key)?.into(), of(value)?.into()),
            Kind::Row(row) => Kind::Row(declarable(row)?),
            other => other.clone(),
        };
        Ok(typed::Type { kind, ..*stored })
    }
    let fields = row.fields().iter().map(|field| Ok((field.name.clone(), of(&field.of)?)));
    RowType::new(fields.collect::<Result<Vec<_>, String>>()?)
}

fn row_of(nodes: Vec<(&str, Node)>) -> Result<(RowType, Vec<Node>), String> {
    let schema = RowType::new(nodes.iter().map(|(name, node)| ((*name).to_owned(), node.kind.clone().nullable())))?;
    Ok((schema, nodes.into_iter().map(|(_, node)| node).collect()))
}

fn list_of(level: i16, key: Option<Node>, item: Node) -> (Shape, Kind) {
    let of = Box::new(item.kind.clone().nullable());
    let kind = match &key {
        Some(key) => Kind::Map(Box::new(typed::Type { is_nullable: false, ..key.kind.clone().nullable() }), of),
        None => Kind::Array(of),
    };
    (Shape::Repeated { level, parts: key.into_iter().chain([item]).collect() }, kind)
}

fn has_instants(kind: &Kind) -> bool {
    matches!(kind, Kind::TimestampLtz(_)) || kind.parts().iter().any(|of| has_instants(&of.kind))
}

fn is_repeated(field: &Type) -> bool {
    field.get_basic_info().repetition() == Repetition::REPEATED
}

struct Planner {
    /// The number of the next column in the file.
    next: usize,
    /// Whether the field is declared with a `TIMESTAMP_LTZ`.
    wants_instants: bool,
    columns: Vec<(usize, Stored)>,
}

impl Planner {
    fn field(&mut self, field: &Type, (defined, repeated): Levels) -> Result<Node, String> {
        if !is_repeated(field) {
            return self.value(field, (defined + i16::from(field.is_optional()), repeated));
        }
        let item = self.value(field, (defined + 1, repeated + 1))?;
        let (columns, (shape, kind)) = (item.columns.clone(), list_of(repeated + 1, None, item));
        Ok(Node { defined, columns, shape, kind })
    }

    /// Plans a field whose own repetition is part of the levels.
    fn value(&mut self, field: &Type, levels: Levels) -> Result<Node, String> {
        let first = self.columns.len();
        let (shape, kind) = if field.is_primitive() {
            let mut stored = Stored::of(field)?;
            // Spark and Flink store both kinds of timestamps in it.
            if self.wants_instants && field.get_physical_type() == parquet::basic::Type::INT96 {
                stored.kind = Kind::TimestampLtz(9);
            }
            self.columns.push((self.next, stored.clone()));
            self.next += 1;
            (Shape::Scalar, stored.kind)
        } else {
            self.group(field, levels)?
        };
        Ok(Node { defined: levels.0, columns: first..self.columns.len(), shape, kind })
    }

    fn group(&mut self, group: &Type, levels: Levels) -> Result<(Shape, Kind), String> {
        let annotation = group.get_basic_info().converted_type();
        let is_map = matches!(annotation, ConvertedType::MAP | ConvertedType::MAP_KEY_VALUE);
        let entry = match group.get_fields() {
            [entry] if is_repeated(entry) && (is_map || annotation == ConvertedType::LIST) => entry,
            fields => {
                let nodes = fields.iter().map(|field| Ok((field.name(), self.field(field, levels)?)));
                let (schema, fields) = row_of(nodes.collect::<Result<_, String>>()?)?;
                return Ok((Shape::Record(fields), Kind::Row(schema)));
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
        Ok(list_of(inner.1, key, item))
    }
}

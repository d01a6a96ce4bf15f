//! Steps that replace a row's last column with any number of other values, each time in a row of its own.

use millrace::Result;
use sql_scalar::{Change, Evaluator, Expr, Settings, Type, Value};

use super::changes::{Changes, End, Receiver};
use super::output::Output;
use crate::codec::{ChangeBuffer, int, list};
use crate::time::{Windows, millis, window_columns};

#[derive(Clone)]
pub enum Explode {
    /// The column is a collection. Each element gives its fields, and then its position from 1.
    Unnest(Type),
    /// The column says how often the row is repeated.
    Repeat,
    /// The column is a time. Each of its windows gives its start, end and time.
    Windows(Windows, Settings),
}

impl Explode {
    /// Returns the types of the new columns, without a window's.
    pub fn unnested(collection: &Type) -> Vec<Type> {
        let mut types = match collection {
            Type::Array(element) | Type::Multiset(element) => match &**element {
                Type::Row(fields) => fields.iter().map(|field| field.ty.clone()).collect(),
                element => vec![element.clone()],
            },
            Type::Map(key, value) => vec![Type::clone(key), Type::clone(value)],
            _ => Vec::new(),
        };
        types.push(Type::Int);
        types
    }

    fn parts<'a>(&'a self, value: &'a Value) -> Result<Box<dyn Iterator<Item = Vec<Value>> + 'a>> {
        let collection = match self {
            Self::Repeat => return Ok(Box::new((0..int(value)).map(|_| Vec::new()))),
            Self::Windows(windows, zone) => {
                let ends = windows.ends(zone.to_local(millis(value)?));
                return Ok(Box::new(ends.map(|end| window_columns(windows.start_of(end), end, zone).into())));
            }
            Self::Unnest(collection) => collection,
        };
        // As in Flink, a row that is null gives nothing.
        let fields = |element: &Type, value: &Value| match element {
            Type::Row(_) => (!value.is_null()).then(|| list(value).to_vec()),
            _ => Some(vec![value.clone()]),
        };
        let pairs = list(value).chunks_exact(2);
        let parts: Box<dyn Iterator<Item = Option<Vec<Value>>>> = match collection {
            Type::Array(element) => Box::new(list(value).iter().map(move |value| fields(element, value))),
            Type::Multiset(element) => {
                Box::new(pairs.flat_map(move |pair| (0..int(&pair[1])).map(move |_| fields(element, &pair[0]))))
            }
            _ => Box::new(pairs.map(|pair| Some(pair.to_vec()))),
        };
        Ok(Box::new(parts.zip(1..).filter_map(|(mut part, position)| {
            part.as_mut()?.push(Value::Int(position));
            part
        })))
    }
}

pub(super) struct Exploder {
    explode: Explode,
    /// For a left join: its condition, and the number of nulls for a row that meets it with no part.
    outer: Option<(Evaluator, usize)>,
    rows: ChangeBuffer,
    output: Output,
}

impl Exploder {
    pub fn new(explode: &Explode, outer: Option<&Expr>, settings: &Settings, output: Output) -> Result<Self> {
        let outer = match (outer, explode) {
            (Some(on), Explode::Unnest(ty)) => Some((Evaluator::new(on, settings)?, Explode::unnested(ty).len())),
            _ => None,
        };
        Ok(Self { explode: explode.clone(), outer, rows: ChangeBuffer::default(), output })
    }
}

/// The rows that one row becomes.
struct Rows<'a> {
    kept: &'a [Value],
    parts: Box<dyn Iterator<Item = Vec<Value>> + 'a>,
    has_any: bool,
}

impl<'a> Rows<'a> {
    fn of(explode: &'a Explode, row: Option<&'a [Value]>) -> Result<Self> {
        Ok(match row.and_then(<[Value]>::split_last) {
            Some((last, kept)) => Self { kept, parts: explode.parts(last)?, has_any: false },
            None => Self { kept: &[], parts: Box::new(std::iter::empty()), has_any: true },
        })
    }

    fn next(&mut self, outer: Option<&(Evaluator, usize)>, row: &mut Vec<Value>) -> Result<bool> {
        row.clear();
        row.extend_from_slice(self.kept);
        for part in &mut self.parts {
            row.extend(part);
            if outer.map_or(Ok(true), |(on, _)| on.is_true(row))? {
                self.has_any = true;
                return Ok(true);
            }
            row.truncate(self.kept.len());
        }
        let Some((_, nulls)) = outer.filter(|_| !self.has_any) else { return Ok(false) };
        row.resize(row.len() + nulls, Value::Null);
        self.has_any = true;
        Ok(true)
    }
}

impl Exploder {
    fn push(&mut self, change: Change<'_>) -> Result<()> {
        if let Change { before: None, after: Some([kept @ .., array]) } = change
            && self.unnests_plain_array()
        {
            return self.insert_elements(kept, list(array));
        }

        let mut before = Rows::of(&self.explode, change.before)?;
        let mut after = Rows::of(&self.explode, change.after)?;
        loop {
            let has_before = before.next(self.outer.as_ref(), &mut self.rows.before)?;
            let has_after = after.next(self.outer.as_ref(), &mut self.rows.after)?;
            if !has_before && !has_after {
                return Ok(());
            }
            self.output.push(self.rows.change(has_before, has_after))?;
        }
    }

    /// Returns whether each element of an array gives exactly one row, in which it is one column.
    fn unnests_plain_array(&self) -> bool {
        let Explode::Unnest(Type::Array(element)) = &self.explode else { return false };
        self.outer.is_none() && !matches!(**element, Type::Row(_))
    }

    /// The usual case writes its rows straight into the columns, since allocating each row took longer than all else.
    fn insert_elements(&mut self, kept: &[Value], elements: &[Value]) -> Result<()> {
        for (element, position) in elements.iter().zip(1..) {
            self.output.push_with([None, Some(element)], |element, out| {
                let is_repeated = position > 1 && out.repeat(1, kept.len());
                if !is_repeated {
                    out.values(kept);
                }
                out.value(element);
                out.value(&Value::Int(position));
                Ok(())
            })?;
        }
        Ok(())
    }
}

impl Receiver for Exploder {
    fn receive(&mut self, changes: Changes<'_>) -> Result<()> {
        let mut buffer = ChangeBuffer::default();
        changes.iter().try_for_each(|rows| self.push(buffer.gather(changes.chunk.columns, rows)))?;
        self.output.send()
    }

    fn end(&mut self, end: End) {
        self.output.end(end);
    }
}

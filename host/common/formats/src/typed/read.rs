//! Appends a JSON object to a [`Chunk`] in one pass, and checks it against the schema.
//!
//! Invariant: the recursion follows the schema, so no input can make it deeper.

use super::chunk::Chunk;
use super::column::{Cell, Column};
use super::scalar::parse_text;
use super::schema::{Kind, RowType, Type};
use super::validate::IS_NULL;
use crate::form::NOT_FINITE;
use crate::json::{Reader, shortened, within};

/// Maximum number of values in a row, at all depths. Fields that are left out count, too.
const VALUES_MAX: usize = 4_000_000;

impl Chunk {
    /// Appends a row, in which a field that is left out is null. Returns the number of its values.
    ///
    /// # Errors
    /// What does not fit the schema, and in which field. The chunk is then as before.
    pub fn push_json(&mut self, json: &[u8]) -> Result<usize, String> {
        let reader = &mut Reader::strict(str::from_utf8(json).map_err(|_| "it is not UTF-8")?);
        let (rows, mut values) = (self.len(), Values { count: 0, bytes: Vec::new() });
        let read = values.fields(reader, &self.schema, &mut self.rows).and_then(|()| reader.end());
        read.map(|()| values.count).inspect_err(|_| self.rows.truncate(rows))
    }
}

const MISFIT: &[u8] = b"{\"@error\":";

struct Values {
    count: usize,
    /// For a value that is not its own text.
    bytes: Vec<u8>,
}

impl Values {
    fn count(&mut self, more: usize) -> Result<(), String> {
        self.count += more;
        if self.count > VALUES_MAX { Err(format!("the row has more than {VALUES_MAX} values")) } else { Ok(()) }
    }

    fn null(&mut self, column: &mut Column) -> Result<(), String> {
        self.count(column.slots() - 1).map(|()| column.push_null())
    }

    fn fields(&mut self, reader: &mut Reader<'_>, schema: &RowType, rows: &mut Column) -> Result<(), String> {
        let (fields, row, mut next, mut given) = (schema.fields(), rows.len, 0, 0);
        self.count(fields.len())?;
        reader.sequence(*b"{}", &mut |reader| {
            // Most programs write the fields in the order of the schema.
            let position = match fields.get(next).filter(|field| reader.rest().starts_with(&field.label)) {
                Some(field) => {
                    reader.position += field.label.len();
                    next
                }
                None => {
                    let name = reader.string()?;
                    reader.expect(b':')?;
                    schema.position(&name).ok_or_else(|| within(&name, "the schema has no such field"))?
                }
            };
            let (field, column) = (&fields[position], &mut rows.children[position]);
            match column.len > row {
                true if column.is_null(row) => column.truncate(row),
                true => return Err(within(&field.name, "it occurs twice")),
                false => given += 1,
            }
            next = position + 1;
            self.value(reader, &field.of, column).map_err(|error| within(&field.name, &error))
        })?;
        let all = fields.iter().zip(&mut rows.children).take(if given < fields.len() { usize::MAX } else { 0 });
        for (field, column) in all.filter(|(_, column)| column.len == row) {
            if !field.of.is_nullable {
                return Err(within(&field.name, "it is missing, but its type is NOT NULL"));
            }
            self.null(column)?;
        }
        rows.end_row(true);
        Ok(())
    }

    #[inline]
    fn value(&mut self, reader: &mut Reader<'_>, of: &Type, column: &mut Column) -> Result<(), String> {
        match (reader.peek(), &of.kind) {
            (Some(b'n'), _) if reader.eat_null() => {
                if of.is_nullable {
                    self.null(column)
                } else {
                    Err(IS_NULL.to_owned())
                }
            }
            (
                Some(b'-' | b'0'..=b'9'),
                Kind::TinyInt
                | Kind::SmallInt
                | Kind::Int
                | Kind::BigInt
                | Kind::Float
                | Kind::Double
                | Kind::Decimal { .. },
            )
            | (Some(b't' | b'f'), Kind::Boolean) => column.push(parse_text(&of.kind, reader.word()?, &mut self.bytes)?),
            (Some(b'"'), Kind::String) => column.push(Cell::Bytes(reader.string()?.as_bytes())),
            (Some(b'"'), kind) => {
                let text = reader.string()?;
                let fits = match kind {
                    Kind::Float | Kind::Double => NOT_FINITE.contains(&&*text),
                    _ => kind.is_scalar() && *kind != Kind::Boolean && kind.integer_range().is_none(),
                };
                if !fits {
                    return Err(format!("the string {:?} does not fit the type {kind}", shortened(&text)));
                }
                column.push(parse_text(kind, &text, &mut self.bytes)?)
            }
            (Some(b'['), Kind::Array(item)) => self.array(reader, item, column),
            (Some(b'{'), Kind::Map(key, value)) => self.map(reader, key, value, column),
            (Some(b'{'), Kind::Row(schema)) => self.fields(reader, schema, column),
            // So a source marks a value that does not fit its declared type.
            (Some(b'{'), _) if reader.rest().starts_with(MISFIT) => {
                reader.position += MISFIT.len();
                Err(reader.string()?.into_owned())
            }
            (_, kind) => Err(reader.expected(&format!("a value of the type {kind}"))),
        }
    }

    fn array(&mut self, reader: &mut Reader<'_>, item: &Type, column: &mut Column) -> Result<(), String> {
        let (first, items) = (column.children[0].len, &mut column.children[0]);
        reader.elements(&mut |reader| {
            let position = items.len - first;
            self.count(1)?;
            self.value(reader, item, items).map_err(|error| format!("item {position}: {error}"))
        })?;
        column.end_row(true);
        Ok(())
    }

    fn map(&mut self, reader: &mut Reader<'_>, key: &Type, value: &Type, column: &mut Column) -> Result<(), String> {
        reader.members(|reader, name| {
            self.count(2)?;
            column.children[0].push(parse_text(&key.kind, name, &mut self.bytes)?)?;
            self.value(reader, value, &mut column.children[1]).map_err(|error| within(name, &error))
        })?;
        column.end_row(true);
        column.children[0].check_keys(&key.kind, column.range(column.len - 1))
    }
}

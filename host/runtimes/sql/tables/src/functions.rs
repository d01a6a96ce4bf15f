//! Calls users' functions in other components. `docs/sql/user-functions.md` has the protocol.
//!
//! The records are JSON, but their edges are raw: on an edge of JSON, JavaScript's SDK may round long integers.

mod arguments;
mod results;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::rc::Rc;

use millrace::graph::{GuestCode, NodeKind};
use millrace::{Error, Result};
use sql_scalar::{Type, Value};

use crate::json::{Dialect, Reader, write_each};
use crate::table::{Remote, RemoteCodec};
use crate::{maps, text};

/// Returns the node of a function. The result of a table function is an array of rows; neither it nor a row is null.
pub fn function(component: &str, name: &str, arguments: &[Type], result: &Type, is_table: bool) -> Remote {
    let code = GuestCode { component: Some(component.to_owned()), function: name.to_owned(), config: String::new() };
    let codec = Codec {
        name: format!("{component}.{name}"),
        arguments: arguments.to_vec(),
        ending: format!(",[{}]]", arguments.iter().map(arguments::describe).collect::<Vec<_>>().join(",")),
        result: result.clone(),
        is_table,
    };
    Remote { kind: NodeKind::Operator(code), codec: Rc::new(codec) }
}

/// Refuses a type that a function can neither take nor return.
pub fn check_function_type(ty: &Type) -> Result<(), String> {
    match (ty, maps::entry_types(ty)) {
        (_, Some((key, _))) if text::is_nested(key) || matches!(key, Type::Binary(_) | Type::Varbinary(_)) => {
            Err(format!(
                "a user-defined function cannot take or return a map with keys of the type {key}; use an array of rows"
            ))
        }
        (_, Some((_, value))) => check_function_type(value),
        (Type::Array(element), _) => check_function_type(element),
        (Type::Row(fields), _) => fields.iter().try_for_each(|field| check_function_type(&field.ty)),
        _ => Ok(()),
    }
}

struct Codec {
    name: String,
    arguments: Vec<Type>,
    /// What follows the calls in every request.
    ending: String,
    result: Type,
    is_table: bool,
}

impl Codec {
    fn read<'a>(&self, payload: &'a [u8], values: &mut Vec<Value>) -> Result<Cow<'a, str>, String> {
        let mut reader = Reader::new(text::utf8(payload)?, Dialect::TYPED);
        reader.expect(b'[')?;
        let context = reader.string()?;
        reader.expect(b',')?;
        reader.elements(&mut |reader| {
            values.push(match &self.result {
                Type::Array(row) if self.is_table => results::table(reader, row)?,
                ty => results::value(reader, ty)?,
            });
            Ok(())
        })?;
        reader.expect(b']')?;
        reader.end().map(|()| context)
    }
}

impl RemoteCodec for Codec {
    fn request(&self, context: &str, calls: &[&[Value]], out: &mut Vec<u8>) -> Result<()> {
        out.extend_from_slice(b"[\"");
        out.extend_from_slice(context.as_bytes());
        out.extend_from_slice(b"\",");
        write_each(*b"[]", calls, out, |call, out| {
            write_each(*b"[]", call.iter().zip(&self.arguments), out, |(value, ty), out| {
                arguments::write(value, ty, out)
            })
        })
        .map_err(|reason| Error::msg(format_args!("cannot call the function '{}': {reason}", self.name)))?;
        out.extend_from_slice(self.ending.as_bytes());
        Ok(())
    }

    fn response<'a>(&self, payload: &'a [u8], results: &mut Vec<Value>) -> Result<Cow<'a, str>> {
        self.read(payload, results).map_err(|reason| {
            Error::msg(format_args!(
                "the result of the function '{}' does not fit its RETURNS type: {reason}",
                self.name
            ))
        })
    }
}

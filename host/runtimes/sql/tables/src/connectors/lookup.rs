//! Requests and responses of the host's look-up operators, which return each request beside its answer.

use std::borrow::Cow;
use std::rc::Rc;

use millrace::Error;
use millrace::graph::NodeKind;
use sql_scalar::{Field, Value};

use crate::json::{self, Dialect, ReadValues, Reader};
use crate::native::Native;
use crate::payload::{Payload, fields_at};
use crate::table::{Remote, RemoteCodec, Table};
use crate::text::{shown, utf8};

/// The member of a request that has the rest of the asking row.
const CONTEXT: &str = "@context";
/// The member of an HTTP request whose answer does not count, since a key is null.
const NULL_KEY: &str = "@null";

pub enum Service {
    Postgres,
    /// `in_url` has the columns that the URL names.
    Http {
        dialect: Dialect,
        in_url: Vec<usize>,
    },
}

pub fn remote(
    table: &Table,
    keys: &[usize],
    needed: &[usize],
    payload: Payload,
    native: &Native,
    service: Service,
) -> Remote {
    let codec = Codec {
        table: table.name.clone(),
        key_fields: fields_at(table, keys),
        keys: keys.to_vec(),
        needed: needed.to_vec(),
        fields: payload.fields,
        service,
    };
    Remote { kind: NodeKind::NativeOperator(native.connector()), codec: Rc::new(codec) }
}

struct Codec {
    table: String,
    fields: Vec<Field>,
    needed: Vec<usize>,
    keys: Vec<usize>,
    key_fields: Vec<Field>,
    service: Service,
}

impl RemoteCodec for Codec {
    fn request(&self, context: &str, calls: &[&[Value]], out: &mut Vec<u8>) -> millrace::Result<()> {
        let key = calls.first().copied().unwrap_or_default();
        // A URL cannot have null, and every record has to pass the operator to keep its place.
        let has_null = matches!(self.service, Service::Http { .. }) && key.iter().any(Value::is_null);
        let filler = has_null.then(|| Value::Str("null".into()));
        let values = &mut key.iter().map(|value| filler.as_ref().unwrap_or(value));
        json::write_object(&self.key_fields, values, Dialect::TYPED, out).map_err(|reason| self.failed(&reason))?;
        out.pop();
        let separator = if key.is_empty() { "" } else { "," };
        out.extend_from_slice(format!(r#"{separator}"{NULL_KEY}":{has_null},"{CONTEXT}":"{context}"}}"#).as_bytes());
        Ok(())
    }

    fn response<'a>(&self, payload: &'a [u8], results: &mut Vec<Value>) -> millrace::Result<Cow<'a, str>> {
        self.read(payload, results).map_err(|reason| self.failed(&reason))
    }
}

fn required<'a>(object: &'a str, name: &str) -> Result<&'a str, String> {
    json::member(object, name)?.ok_or_else(|| format!("the response has no \"{name}\""))
}

impl Codec {
    fn failed(&self, reason: &str) -> Error {
        Error::msg(format!("a lookup in the table `{}` failed: {reason}", self.table))
    }

    fn read<'a>(&self, payload: &'a [u8], results: &mut Vec<Value>) -> Result<Cow<'a, str>, String> {
        let response = utf8(payload)?;
        let request = required(response, "input")?;
        let rows = match &self.service {
            Service::Postgres => self.rows(required(response, "rows")?, Dialect::POSTGRES)?,
            Service::Http { dialect, in_url } => self.http_rows(request, response, *dialect, in_url)?,
        };
        results.push(Value::List(rows.into_iter().map(|row| Value::List(row.into())).collect()));
        Reader::new(required(request, CONTEXT)?, Dialect::TYPED).string()
    }

    /// Reads an array of objects, one object, or nothing.
    fn rows(&self, text: &str, dialect: Dialect) -> Result<Vec<Vec<Value>>, String> {
        let mut rows = Vec::new();
        let mut read = |reader: &mut Reader<'_>| {
            let mut row = vec![Value::Null; self.fields.len()];
            reader
                .object(&self.fields, &|at| self.needed.contains(&at).then_some(at), &mut row)
                .map(|()| rows.push(row))
        };
        let mut reader = Reader::new(text, dialect);
        match reader.peek() {
            Some(b'[') => reader.elements(&mut read)?,
            Some(_) if !reader.eat_null() => read(&mut reader)?,
            _ => {}
        }
        reader.end().map(|()| rows)
    }

    fn http_rows(
        &self,
        request: &str,
        response: &str,
        dialect: Dialect,
        in_url: &[usize],
    ) -> Result<Vec<Vec<Value>>, String> {
        let status = required(response, "status")?;
        if status == "404" || required(request, NULL_KEY)? == "true" {
            return Ok(Vec::new());
        }
        let body = Reader::new(required(response, "body")?, dialect).string()?;
        if !status.starts_with('2') {
            return Err(format!("the service responded with the status {status}: {}", shown(&body)));
        }
        let mut rows = match self.rows(&body, dialect) {
            Err(_) if dialect.ignores_errors => Vec::new(),
            rows => rows?,
        };
        let mut key = vec![Value::Null; self.keys.len()];
        Reader::new(request, Dialect::TYPED).object(&self.key_fields, &Some, &mut key)?;
        for (&at, value) in self.keys.iter().zip(&key) {
            // A service need not repeat what the URL has asked for, and may return more than that.
            if in_url.contains(&at) {
                rows.iter_mut().filter(|row| row[at].is_null()).for_each(|row| row[at] = value.clone());
            }
            rows.retain(|row| row[at] == *value);
        }
        Ok(rows)
    }
}

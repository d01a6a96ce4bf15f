//! Assembles the JSON of a row from the next values of its columns.
//!
//! Invariant: the first column below a node decides whether it is null, empty or goes on. If another column disagrees,
//! the file is refused.

use millrace_types::RECORD_BYTES_MAX;

use super::column::{Column, DAMAGED};
use super::plan::{Label, Node, Shape};

pub fn check_length(json: &[u8]) -> Result<(), String> {
    let too_long = || format!("as JSON it has more than {RECORD_BYTES_MAX} bytes");
    if json.len() > RECORD_BYTES_MAX as usize { Err(too_long()) } else { Ok(()) }
}

/// Appends a field of a record, with the sign before it.
#[inline]
pub fn put_field(label: &Label, node: &Node, columns: &mut [Column], out: &mut Vec<u8>) -> Result<(), String> {
    label.put(out);
    let column = &mut columns[node.columns.start];
    // Most values are scalars that are not null, and need no call.
    let put = match node.shape {
        Shape::Scalar if column.definition() >= node.defined => column.put(out),
        _ => put(node, columns, out),
    };
    put.map_err(|reason| format!("{} {reason}", String::from_utf8_lossy(&label.text[1..])))
}

#[inline]
fn put(node: &Node, columns: &mut [Column], out: &mut Vec<u8>) -> Result<(), String> {
    let first = &mut columns[node.columns.start];
    match &node.shape {
        _ if first.definition() < node.defined => {
            out.extend_from_slice(b"null");
            columns[node.columns.clone()].iter_mut().try_for_each(|column| column.pass(node.defined))
        }
        Shape::Scalar => first.put(out),
        Shape::Record(fields) => {
            fields.iter().try_for_each(|(label, node)| put_field(label, node, columns, out)).map(|()| out.push(b'}'))
        }
        Shape::Repeated { level, key, item } => put_items(node, *level, key.as_deref(), item, columns, out),
    }
}

fn put_items(
    node: &Node,
    level: i16,
    key: Option<&Node>,
    item: &Node,
    columns: &mut [Column],
    out: &mut Vec<u8>,
) -> Result<(), String> {
    let [open, close] = if key.is_some() { *b"{}" } else { *b"[]" };
    out.push(open);
    if columns[node.columns.start].definition() == node.defined {
        out.push(close);
        return columns[node.columns.clone()].iter_mut().try_for_each(|column| column.pass(node.defined + 1));
    }
    loop {
        if let Some(key) = key {
            put_key(key, columns, out)?;
        }
        put(item, columns, out)?;
        check_length(out)?;
        let next = columns[node.columns.start].repetition();
        if next > level || columns[node.columns.clone()].iter().any(|column| column.repetition() != next) {
            return Err(DAMAGED.to_owned());
        }
        if next < level {
            out.push(close);
            return Ok(());
        }
        out.push(b',');
    }
}

fn put_key(key: &Node, columns: &mut [Column], out: &mut Vec<u8>) -> Result<(), String> {
    let start = out.len();
    put(key, columns, out)?;
    match &out[start..] {
        b"null" => return Err("the key of a map is null".to_owned()),
        [b'"', ..] => {}
        _ => {
            out.insert(start, b'"');
            out.push(b'"');
        }
    }
    out.push(b':');
    Ok(())
}

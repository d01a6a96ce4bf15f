//! The parts of a Kafka record, as the host passes them in the format `fields`.

use std::collections::BTreeMap;

use sql_scalar::Value;

use crate::fields::{self, Fields};
use crate::maps;
use crate::metadata::{Metadata, Origin};

/// The parts before the metadata.
pub const FIRST_PARTS: [&str; 3] = ["key", "value", "null"];

/// Returns the host's option `fields`.
pub fn part_names(metadata: &[Metadata]) -> Vec<&'static str> {
    let mut names = FIRST_PARTS.to_vec();
    for column in metadata {
        if let Origin::Kafka(name) = column.origin
            && !names.contains(&name)
        {
            names.push(name);
        }
    }
    names
}

/// Of headers with the same name, the last one counts.
pub fn read_headers(bytes: &[u8]) -> Result<Value, String> {
    let fields = Fields::parse(bytes)?;
    let pairs = fields.count() / 2;
    let mut is_null = vec![false; pairs];
    for position in String::from_utf8_lossy(fields.get(2 * pairs).unwrap_or_default()).split(',') {
        if let Some(flag) = position.parse().ok().and_then(|at: usize| is_null.get_mut(at)) {
            *flag = true;
        }
    }
    let mut entries = BTreeMap::new();
    for (pair, is_null) in is_null.into_iter().enumerate() {
        let value = if is_null { Value::Null } else { Value::Bytes(fields.get(2 * pair + 1)?.into()) };
        entries.insert(Value::Str(String::from_utf8_lossy(fields.get(2 * pair)?).into()), value);
    }
    Ok(maps::from_entries(entries))
}

pub fn write_headers(entries: &[Value], out: &mut Vec<u8>) -> Result<(), String> {
    let nulls = (0..entries.len() / 2).filter(|pair| entries[2 * pair + 1].is_null());
    let nulls = nulls.map(|pair| pair.to_string()).collect::<Vec<_>>().join(",");
    fields::write(entries.len() + usize::from(!nulls.is_empty()), out, |index, out| {
        match entries.get(index) {
            Some(Value::Str(name)) => out.extend_from_slice(name.as_bytes()),
            Some(Value::Bytes(value)) => out.extend_from_slice(value),
            Some(_) if index % 2 == 0 => return Err("the name of a header is null".to_owned()),
            Some(_) => {}
            None => out.extend_from_slice(nulls.as_bytes()),
        }
        Ok(())
    })
}

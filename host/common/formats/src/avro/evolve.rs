//! Lets an application that knows a newer schema read the records of an older one.
//!
//! Records and fields are matched as in Avro's schema resolution, by names and aliases. But keys are only added to the
//! JSON and never removed, so an application that knows the older schema keeps working.

use std::collections::HashMap;
use std::sync::Arc;

use super::read::Reader;
use super::types::{Constant, Field, Record, Type, Types};
use super::write::{Origin, Writer};
use crate::form::{Form, unqualified};
use crate::input::Input;
use crate::limits::Steps;

pub fn add_fields(older: &mut Types, newer: &Types, form: Form) -> Result<(), String> {
    let (steps, newer) = (&mut Steps::for_bytes(0), &Arc::new(newer.clone()));
    let mut by_name = HashMap::new();
    // `None` if several records have the name.
    let mut by_short_name = HashMap::new();
    for (place, record) in newer.records() {
        by_name.insert(newer.name(place), record);
        by_short_name.entry(unqualified(newer.name(place))).and_modify(|found| *found = None).or_insert(Some(record));
    }
    for (alias, record) in newer.records().flat_map(|(_, record)| record.aliases.iter().map(move |at| (at, record))) {
        by_name.entry(alias).or_insert(record);
    }
    let records: Vec<_> = older.records().map(|(place, record)| (place, record.clone())).collect();
    for (place, mut record) in records {
        let name = older.name(place);
        let successor = by_name.get(name).copied().or_else(|| *by_short_name.get(unqualified(name))?);
        let Some(successor) = successor.filter(|_| !record.is_decimal) else { continue };
        for field in &successor.fields {
            steps.take(1 + field.aliases.len() + field.name.len() / 16)?;
            if record.by_name.get(&field.name).is_some_and(|at| record.fields[*at].name == field.name) {
                continue;
            }
            if let Some(at) = former(&record, successor, field) {
                record.fields[at].new_name = Some(field.name.clone());
                record.by_name.insert(field.name.clone(), at);
            } else if let Some(constant) = default_of(newer, field, form, steps)? {
                record.by_name.insert(field.name.clone(), record.fields.len());
                record.fields.push(Field::new(&field.name, older.push("default", Type::Constant(constant))));
            }
        }
        older.set(place, Type::Record(record));
    }
    older.mark_unions();
    Ok(())
}

/// Returns the field of the older record that `field` of its successor was renamed from.
fn former(older: &Record, successor: &Record, field: &Field) -> Option<usize> {
    let is_alias =
        |alias: &&String| successor.by_name.get(*alias).is_some_and(|at| successor.fields[*at].name == field.name);
    let mut found = field.aliases.iter().filter(is_alias).filter_map(|alias| older.by_name.get(alias).copied());
    found.find(|at| older.fields[*at].new_name.is_none())
}

/// Returns a field's default in the form in which its values are read, if it has a valid one.
fn default_of(types: &Arc<Types>, field: &Field, form: Form, steps: &mut Steps) -> Result<Option<Constant>, String> {
    let Some(default) = &field.default else { return Ok(None) };
    let (mut value, mut json) = (Vec::new(), Vec::new());
    let written = Writer::new(types, &mut value, steps).value(field.of, default, Origin::Default, 0);
    let read =
        written.and_then(|()| Reader { types, form, input: Input(&value), out: &mut json, steps }.whole(field.of));
    steps.take(json.len() / 16)?;
    Ok(read.ok().map(|()| Constant { json, value, of: field.of, types: Arc::clone(types) }))
}

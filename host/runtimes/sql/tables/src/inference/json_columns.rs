//! Infers the types of JSON values. Values that share no other type are `STRING`, which holds any JSON as its text.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use millrace_formats::json::{Reader, shown};
use millrace_formats::sample::SampledFile;
use sql_scalar::{Field, Type};

use super::draft::Draft;
use super::values::{self, Origin};
use crate::json::quote_non_finite;
use crate::table::TableError;

/// Nested objects with more distinct names than this are maps: their names are data.
const ROW_FIELDS_MAX: usize = 200;
/// Deeper values are kept as text.
const DEPTH_MAX: usize = 16;

const NON_FINITE: [&str; 3] = ["NaN", "Infinity", "-Infinity"];

/// Each name, with the JSON of all its values.
type Members<'a> = Vec<(String, Vec<&'a str>)>;

pub fn infer(draft: &mut Draft, sample: &[SampledFile]) -> Result<Vec<Field>, TableError> {
    let lines = sample.iter().flat_map(|file| file.text.lines()).map(str::trim).filter(|line| !line.is_empty());
    let lines: Vec<_> = lines.map(|line| quote_non_finite(line.as_bytes())).collect();
    let records = lines.iter().filter_map(|line| sql_scalar::utf8(line));

    // The job reports or skips the malformed records.
    let is_object = |json: &&str| json.starts_with('{') && Reader::new(json, ()).skip().is_ok();
    let (objects, others): (Vec<&str>, Vec<&str>) = records.partition(is_object);
    if let (None, Some(other)) = (objects.first(), others.first()) {
        return Err(failure(&format!("records such as {} are not JSON objects; check the 'format'", shown(other))));
    }
    fields_of(draft, "", members_of(&objects)?, 0)
}

fn failure(why: &str) -> TableError {
    TableError::at("format", format!("the columns cannot be inferred: {why}"))
}

/// The names are in the order of their first appearance.
fn members_of<'a>(objects: &[&'a str]) -> Result<Members<'a>, TableError> {
    let mut members: Members<'a> = Vec::new();
    let mut positions: BTreeMap<String, usize> = BTreeMap::new();
    for &object in objects {
        let read = Reader::new(object, ()).members(|reader, name| {
            let position = positions.get(name).copied().unwrap_or(members.len());
            if position == members.len() {
                positions.insert(name.to_owned(), position);
                members.push((name.to_owned(), Vec::new()));
            }
            members[position].1.push(reader.skip()?);
            Ok(())
        });
        read.map_err(|why| failure(&why))?;
    }
    Ok(members)
}

fn fields_of(draft: &mut Draft, parent: &str, members: Members<'_>, depth: usize) -> Result<Vec<Field>, TableError> {
    let mut fields = Vec::new();
    for (name, values) in members {
        let ty = type_of(draft, &format!("{parent}{name}"), values, depth)?;
        fields.push(Field { name, ty });
    }
    Ok(fields)
}

fn type_of(draft: &mut Draft, path: &str, mut values: Vec<&str>, depth: usize) -> Result<Type, TableError> {
    values.retain(|json| *json != "null");
    if !values.iter().any(|json| json.starts_with(['{', '['])) {
        return scalar_type(draft, path, &values);
    }

    let all_begin_with = |bracket: char| depth < DEPTH_MAX && values.iter().all(|json| json.starts_with(bracket));
    if all_begin_with('{') {
        return object_type(draft, path, members_of(&values)?, depth + 1);
    }
    if !all_begin_with('[') {
        return Ok(Type::STRING);
    }

    let mut elements = Vec::new();
    for array in values {
        let read = Reader::new(array, ()).elements(&mut |reader| reader.skip().map(|json| elements.push(json)));
        read.map_err(|why| failure(&why))?;
    }
    Ok(Type::Array(type_of(draft, path, elements, depth + 1)?.into()))
}

fn object_type(draft: &mut Draft, path: &str, members: Members<'_>, depth: usize) -> Result<Type, TableError> {
    let is_row = (1..=ROW_FIELDS_MAX).contains(&members.len()) && members.iter().all(|(name, _)| !name.is_empty());
    if is_row {
        return Ok(Type::Row(fields_of(draft, &format!("{path}."), members, depth)?.into()));
    }

    let values = members.into_iter().flat_map(|(_, values)| values).collect();
    Ok(Type::Map(Type::STRING.into(), type_of(draft, path, values, depth)?.into()))
}

fn scalar_type(draft: &mut Draft, path: &str, values: &[&str]) -> Result<Type, TableError> {
    let mut words: BTreeSet<&str> = BTreeSet::new();
    let mut strings: BTreeSet<Cow<'_, str>> = BTreeSet::new();
    for &json in values {
        if json.starts_with('"') {
            strings.insert(Reader::new(json, ()).string().map_err(|why| failure(&why))?);
        } else {
            words.insert(json);
        }
    }

    let mut texts: Vec<&str> = strings.iter().map(|text| text.trim_ascii()).collect();
    if words.is_empty() {
        return values::infer(draft, path, texts, Origin::JsonStrings);
    }

    let options = draft.of_column(path);
    let mut allowed = values::null_marks(&options);
    allowed.extend(NON_FINITE);
    allowed.extend(options.get("null-literal"));
    if let Some(text) = texts.iter().find(|text| !allowed.contains(text)) {
        draft.warnings.push(format!(
            "the column `{path}` is STRING, because it has both strings such as {} and numbers or booleans; to compare \
             its values as numbers, use TRY_CAST or declare the columns",
            shown(text)
        ));
        return Ok(Type::STRING);
    }

    texts.extend(words);
    values::infer(draft, path, texts, Origin::JsonWords)
}

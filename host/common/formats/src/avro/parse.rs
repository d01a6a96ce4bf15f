//! Parses Avro schemas.
//!
//! The registry has validated them, so this refuses only what it cannot use. A default is checked when it is needed.

use std::borrow::Cow;
use std::collections::HashMap;

use super::types::{DecimalType, Field, Place, Record, Type, Types, Union};
use crate::connect::{DECIMAL, VARIABLE_SCALE_DECIMAL, named_time};
use crate::decimal::check_scale;
use crate::json::{Json, shortened, within};
use crate::limits::{RECORD_BYTES_MAX, qualified};
use crate::typed::Kind;

/// Returns the types of all schemas, and the type of the last one.
pub fn parse<'a>(schemas: impl IntoIterator<Item = &'a str>) -> Result<(Types, Place), String> {
    let mut parser = Parser::default();
    let mut root = None;
    for text in schemas {
        // A primitive type may be written without quotes.
        let is_name = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphabetic());
        let schema = if is_name { Json::String(Cow::Borrowed(text)) } else { Json::parse(text.as_bytes())? };
        root = Some(parser.add(&schema, "")?);
    }
    parser.types.mark_unions();
    Ok((parser.types, root.ok_or("it has no type")?))
}

/// Recurses as deep as the JSON is nested, which is limited.
#[derive(Default)]
struct Parser {
    types: Types,
    by_name: HashMap<String, Place>,
}

impl Parser {
    fn add(&mut self, schema: &Json<'_>, namespace: &str) -> Result<Place, String> {
        match schema {
            Json::String(name) => self.find(name, namespace),
            Json::List(list) => {
                let mut branches = Vec::new();
                for branch in list {
                    branches.push(self.add(branch, namespace)?);
                }
                Ok(self.types.push("union", Type::Union(Union { branches, ..Union::default() })))
            }
            Json::Object(_) => self.complex(schema, namespace),
            other => Err(format!("{other} is not a type")),
        }
    }

    fn find(&mut self, name: &str, namespace: &str) -> Result<Place, String> {
        let primitive = match name {
            "null" => Type::Null,
            "boolean" => Type::Boolean,
            "int" => Type::Int,
            "long" => Type::Long,
            "float" => Type::Float,
            "double" => Type::Double,
            "bytes" => Type::Bytes,
            "string" => Type::String,
            _ => {
                let found = self.by_name.get(&full_name(name, namespace)?).or_else(|| self.by_name.get(name));
                return found.copied().ok_or_else(|| format!("there is no type \"{}\"", shortened(name)));
            }
        };
        Ok(self.types.push(name, primitive))
    }

    fn complex(&mut self, schema: &Json<'_>, namespace: &str) -> Result<Place, String> {
        let Some(kind) = schema.text_at("type") else { return self.add(part(schema, "type")?, namespace) };
        let found = match kind {
            "array" => Type::Array(self.add(part(schema, "items")?, namespace)?),
            "map" => Type::Map(self.add(part(schema, "values")?, namespace)?),
            "bytes" => decimal(schema, None)?.unwrap_or(Type::Bytes),
            "record" | "error" | "enum" | "fixed" => {
                let place = self.named(kind, schema, namespace)?;
                self.types.uuids.extend((schema.text_at("logicalType") == Some("uuid")).then_some(place));
                return Ok(place);
            }
            name => {
                let place = self.find(name, namespace)?;
                let time = schema.text_at("logicalType").and_then(|logical| logical_time(name, logical));
                let is_number = matches!(name, "int" | "long");
                self.types.connect_times.extend(
                    schema.text_at("connect.name").and_then(named_time).filter(|_| is_number).map(|time| (place, time)),
                );
                self.types.times.extend(time.map(|time| (place, time)));
                return Ok(place);
            }
        };
        Ok(self.types.push(kind, found))
    }

    fn named(&mut self, kind: &str, schema: &Json<'_>, namespace: &str) -> Result<Place, String> {
        let name = schema.text_at("name").ok_or("a named type lacks its name")?;
        let name = full_name(name, schema.text_at("namespace").unwrap_or(namespace))?;
        // The fields of a record may refer to it.
        let place = self.types.push(&name, Type::Null);
        self.by_name.insert(name.clone(), place);
        let found = match kind {
            "fixed" => fixed(schema),
            "enum" => strings(part(schema, "symbols")?).map(Type::Enum),
            _ => self.record(&name, schema).map(Type::Record),
        };
        self.types.set(place, found?);
        Ok(place)
    }

    fn record(&mut self, name: &str, schema: &Json<'_>) -> Result<Record, String> {
        let namespace = name.rsplit_once('.').map_or("", |(namespace, _)| namespace);
        let mut record = Record::default();
        for field in part(schema, "fields")?.items().ok_or("\"fields\" is not a list")? {
            let name = field.text_at("name").ok_or("a field lacks its name")?;
            let of =
                part(field, "type").and_then(|of| self.add(of, namespace)).map_err(|error| within(name, &error))?;
            if record.by_name.insert(name.to_owned(), record.fields.len()).is_some() {
                return Err(format!("a record has the field \"{}\" twice", shortened(name)));
            }
            let default = field.get("default").map(Json::to_static);
            record.fields.push(Field { aliases: aliases(field), default, ..Field::new(name, of) });
        }
        for (at, field) in record.fields.iter().enumerate() {
            for alias in &field.aliases {
                record.by_name.entry(alias.clone()).or_insert(at);
            }
        }
        record.aliases = aliases(schema).iter().map(|alias| full_name(alias, namespace)).collect::<Result<_, _>>()?;
        record.is_decimal = name == VARIABLE_SCALE_DECIMAL
            && matches!(&record.fields[..], [scale, value]
                if matches!((self.types.get(scale.of), self.types.get(value.of)), (Type::Int, Type::Bytes)));
        Ok(record)
    }
}

fn logical_time(primitive: &str, logical: &str) -> Option<Kind> {
    let (name, unit) = logical.rsplit_once('-').unwrap_or((logical, ""));
    let digits = [("millis", 3), ("micros", 6), ("nanos", 9)].into_iter().find(|(known, _)| *known == unit);
    match (primitive, name, digits.map(|(_, digits)| digits)) {
        ("int", "date", None) if unit.is_empty() => Some(Kind::Date),
        ("int", "time", Some(digits @ 3)) | ("long", "time", Some(digits @ 6)) => Some(Kind::Time(digits)),
        ("long", "timestamp", Some(digits)) => Some(Kind::TimestampLtz(digits)),
        ("long", "local-timestamp", Some(digits)) => Some(Kind::Timestamp(digits)),
        _ => None,
    }
}

fn part<'a, 'j>(schema: &'a Json<'j>, key: &str) -> Result<&'a Json<'j>, String> {
    schema.get(key).ok_or_else(|| format!("a type lacks \"{key}\""))
}

fn strings(list: &Json<'_>) -> Result<Vec<String>, String> {
    let strings = list.items().and_then(|items| items.iter().map(|item| item.text().map(str::to_owned)).collect());
    strings.ok_or_else(|| format!("{list} is not a list of names"))
}

fn aliases(schema: &Json<'_>) -> Vec<String> {
    schema.get("aliases").and_then(|list| strings(list).ok()).unwrap_or_default()
}

fn full_name(name: &str, namespace: &str) -> Result<String, String> {
    let (namespace, name) = name.rsplit_once('.').unwrap_or((namespace, name));
    qualified(namespace, name)
}

fn fixed(schema: &Json<'_>) -> Result<Type, String> {
    let size = schema.integer_at("size").filter(|size| (0..=i64::from(RECORD_BYTES_MAX)).contains(size));
    let size = size.ok_or_else(|| format!("a type \"fixed\" needs a size from 0 to {RECORD_BYTES_MAX}"))? as usize;
    Ok(decimal(schema, Some(size))?.unwrap_or(Type::Fixed(size)))
}

/// Returns the decimal that a type `bytes` or `fixed` stands for, if any.
fn decimal(schema: &Json<'_>, length: Option<usize>) -> Result<Option<Type>, String> {
    // Old versions of Kafka Connect's converter write no logical type.
    let parameters = match (schema.text_at("logicalType"), schema.text_at("connect.name")) {
        (Some("decimal"), _) => schema,
        (None, Some(DECIMAL)) => part(schema, "connect.parameters")?,
        _ => return Ok(None),
    };
    let scale = match parameters.get("scale") {
        None | Some(Json::Null) => 0,
        Some(scale) => parameters.integer_at("scale").ok_or_else(|| format!("{scale} is not a decimal's scale"))?,
    };
    check_scale(scale)?;
    let precision = parameters.integer_at("precision").filter(|precision| *precision >= scale.max(1));
    Ok(Some(Type::Decimal(DecimalType { length, precision: precision.map(|precision| precision as usize), scale })))
}

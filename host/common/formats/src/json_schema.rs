//! JSON behind the id of a JSON Schema. Values pass unchanged in both directions; a sink checks them first.

mod compile;
mod pattern;
mod rule;
mod validate;

use super::json::{Json, checked};
use super::limits::{Steps, check_length};
use rule::Rules;

/// A schema, and those that it refers to.
#[derive(Debug, Clone)]
pub struct Schema {
    /// Each with the name under which others refer to it. The last one defines the values.
    documents: Vec<(String, Json<'static>)>,
    /// `None` if values are not checked.
    rules: Option<Rules>,
}

impl Schema {
    pub fn parse<'a>(schemas: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Self, String> {
        let parse = |(name, text): (&str, &str)| Ok((name.to_owned(), Json::parse(text.as_bytes())?.to_static()));
        Ok(Self { documents: schemas.into_iter().map(parse).collect::<Result<_, String>>()?, rules: None })
    }

    /// Makes [`write`](Self::write) check values. Fails if the schema says something that cannot be checked.
    pub fn validate_values(&mut self) -> Result<(), String> {
        self.rules = Some(compile::compile(&self.documents)?);
        Ok(())
    }

    pub fn read(value: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        out.extend_from_slice(checked(value)?.as_bytes());
        check_length(out, "JSON")
    }

    pub fn write(&self, json: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        let Some(rules) = &self.rules else { return Self::read(json, out) };
        validate::validate(rules, &Json::parse(json)?, Steps::for_bytes(json.len()))?;
        out.extend_from_slice(json);
        Ok(())
    }
}

#[cfg(test)]
mod tests;

//! Values that JSON lacks, and the one text of a key.
//!
//! With `values = "exact"`, a language writes such a value as a *tag*: `{"\ufdd0": [kind, plain, more…]}`, with the
//! noncharacter unescaped. `plain` is what a sink gets, and may hold further tags. The kind and the rest are the
//! language's own business, except for these:
//!
//! | kind | `plain` | as a key | in a sink |
//! | --- | --- | --- | --- |
//! | `tuple` | a list | outside of other tags the list alone, as with `values = "json"` | the list |
//! | `set` | a list | sorted | the list |
//! | `map` | a list of `[key, value]` | sorted | an object, if the keys are distinct texts, numbers or the like |
//! | `number` | a JSON number, in a string | as it is | the number |
//! | `bytes` | base64 | as it is | base64, or the bytes where a sink takes bytes |
//! | `undefined` | `null` | as it is | `null`, also as a part of a Kafka record |
//! | `opaque` | the name of the type | refused | refused |
//!
//! An object whose only field has the name of the marker is written as a `map`, so data from outside is never a tag.
//! The core treats tags alike with either setting.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::Write;

use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;

/// The name of a tag's only field.
pub const MARKER: char = '\u{fdd0}';

/// The marker as a JSON string.
const QUOTED_MARKER: &str = "\"\u{fdd0}\"";

/// 2^53. An `f64` represents every integer up to this value exactly.
const WHOLE_MAX: u64 = 1 << 53;

/// Maximum depth of a value that is taken apart.
const DEPTH_MAX: usize = 200;

/// Why a text is no such value, or has no such form.
#[derive(Debug)]
pub struct Error(String);

type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    fn msg(message: impl std::fmt::Display) -> Self {
        Self(message.to_string())
    }
}

impl std::fmt::Display for Error {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Error {}

impl From<serde_json::Error> for Error {
    fn from(error: serde_json::Error) -> Self {
        Self::msg(error)
    }
}

/// The outermost level of a JSON value. Unlike [`Value`], it keeps long numbers and halves of surrogate pairs.
pub enum Level<'a> {
    Text(&'a str),
    Number(&'a str),
    /// `null`, `true` or `false`.
    Word(&'a str),
    List(Vec<&'a RawValue>),
    /// The names are JSON strings.
    Object(Vec<(&'a RawValue, &'a RawValue)>),
}

struct Fields<'a>(Vec<(&'a RawValue, &'a RawValue)>);

impl<'de> Deserialize<'de> for Fields<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Fields<'de> {
    type Value = Self;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut fields: A) -> Result<Self, A::Error> {
        while let Some(field) = fields.next_entry()? {
            self.0.push(field);
        }
        Ok(self)
    }
}

impl<'a> Level<'a> {
    /// Takes valid JSON apart.
    pub fn of(json: &'a str) -> Result<Self> {
        Ok(match json.as_bytes().first() {
            Some(b'"') => Self::Text(json),
            Some(b'[') => Self::List(serde_json::from_str(json)?),
            Some(b'{') => Self::Object(serde_json::from_str::<Fields<'_>>(json)?.0),
            Some(b'-' | b'0'..=b'9') => Self::Number(json),
            _ => Self::Word(serde_json::from_str::<&RawValue>(json)?.get()),
        })
    }

    /// Returns the kind of a tag, and the rest of its list.
    pub fn tag(&self) -> Option<(&'a str, Vec<&'a RawValue>)> {
        let Self::Object(fields) = self else { return None };
        let [(name, value)] = fields[..] else { return None };
        let mut parts: Vec<&RawValue> =
            serde_json::from_str(value.get()).ok().filter(|_| name.get() == QUOTED_MARKER)?;
        let kind = serde_json::from_str(parts.first()?.get()).ok()?;
        parts.remove(0);
        (!parts.is_empty()).then_some((kind, parts))
    }
}

/// Returns the beginning of a tag. `]}` ends it.
pub fn tag_start(kind: &str) -> String {
    format!("{{{QUOTED_MARKER}:[\"{kind}\",")
}

/// The bytes of a JSON string, in which half a surrogate pair has three bytes like any other code point.
struct Unescaped(Vec<u8>);

impl Visitor<'_> for Unescaped {
    type Value = Vec<u8>;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a string")
    }

    fn visit_bytes<E>(mut self, bytes: &[u8]) -> Result<Vec<u8>, E> {
        self.0.extend_from_slice(bytes);
        Ok(self.0)
    }
}

/// Returns the content of a JSON string. `whole` and `half` convert its text and its halves of surrogate pairs.
fn content(json: &str, whole: impl Fn(&str, &mut String), half: impl Fn(u32, &mut String)) -> Result<String> {
    let bytes = serde_json::Deserializer::from_str(json).deserialize_bytes(Unescaped(Vec::new()))?;
    let mut out = String::new();
    let mut rest = bytes.as_slice();
    while let Some(text) = rest.utf8_chunks().next().map(|chunk| chunk.valid()) {
        whole(text, &mut out);
        let Some(([_, high, low], after)) = rest[text.len()..].split_first_chunk() else { break };
        half(0xd000 | (u32::from(high & 0x3f) << 6) | u32::from(low & 0x3f), &mut out);
        rest = after;
    }
    Ok(out)
}

/// Returns the content of a JSON string. Half a surrogate pair becomes U+FFFD, as it does in browsers and Node.js.
pub fn unquote(json: &str) -> Result<Cow<'_, str>> {
    match json.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(inner) if !inner.contains('\\') => Ok(Cow::Borrowed(inner)),
        _ => content(json, |text, out| out.push_str(text), |_, out| out.push('\u{fffd}')).map(Cow::Owned),
    }
}

fn joined(open: char, parts: impl IntoIterator<Item = Result<String>>, close: char) -> Result<String> {
    Ok(format!("{open}{}{close}", parts.into_iter().collect::<Result<Vec<_>>>()?.join(",")))
}

fn deeper(depth: usize) -> Result<usize> {
    let too_deep = || Error::msg(format_args!("a value is nested more than {DEPTH_MAX} levels deep"));
    (depth < DEPTH_MAX).then_some(depth + 1).ok_or_else(too_deep)
}

fn is_integer(number: &str) -> bool {
    !number.contains(['.', 'e', 'E'])
}

/// Returns the one text of a key, so that all languages send equal keys to the same subtask. State is stored by it.
pub fn canonical(key: &str) -> Result<String> {
    canonical_at(key, false, 0)
}

fn canonical_at(json: &str, is_in_tag: bool, depth: usize) -> Result<String> {
    if json.starts_with('"') && !json.contains('\\') {
        return Ok(json.to_owned());
    }
    let depth = deeper(depth)?;
    let inner = |value: &RawValue| canonical_at(value.get(), is_in_tag, depth);
    let level = Level::of(json)?;
    if let Some((kind, parts)) = level.tag() {
        let mut parts = match kind {
            "tuple" if !is_in_tag => return inner(parts[0]),
            "opaque" => return Err(Error::msg(format_args!("a {} cannot be a key", unquote(parts[0].get())?))),
            _ => parts.iter().map(|part| canonical_at(part.get(), true, depth)).collect::<Result<Vec<_>>>()?,
        };
        if matches!(kind, "set" | "map") {
            let mut items: Vec<&str> = list(&parts[0])?.into_iter().map(RawValue::get).collect();
            items.sort_unstable();
            parts[0] = format!("[{}]", items.join(","));
        }
        return Ok(format!("{}{}]}}", tag_start(kind), parts.join(",")));
    }
    match level {
        Level::Text(json) => {
            let escaped = |text: &str, out: &mut String| {
                let quoted = Value::from(text).to_string();
                out.push_str(&quoted[1..quoted.len() - 1]);
            };
            // Writing to a string does not fail.
            Ok(format!("\"{}\"", content(json, escaped, |half, out| _ = write!(out, "\\u{half:x}"))?))
        }
        Level::Number(number) => canonical_number(number),
        Level::Word(word) => Ok(word.to_owned()),
        Level::List(values) => joined('[', values.into_iter().map(inner), ']'),
        Level::Object(fields) => {
            let mut sorted = std::collections::BTreeMap::new();
            for (name, value) in fields {
                let quoted = inner(name)?;
                let field = format!("{quoted}:{}", inner(value)?);
                sorted.insert((unquote(name.get())?, quoted), Ok(field));
            }
            joined('{', sorted.into_values(), '}')
        }
    }
}

/// Whole floats become integers, since some languages write `1.0` as `1`.
fn canonical_number(number: &str) -> Result<String> {
    if is_integer(number) && number != "-0" {
        return Ok(number.to_owned());
    }
    let float: f64 = serde_json::from_str(number)?;
    #[expect(clippy::cast_precision_loss, clippy::cast_possible_truncation, reason = "both fit")]
    let whole = (float.fract() == 0.0 && float.abs() <= WHOLE_MAX as f64).then_some(float as i64);
    Ok(whole.map_or_else(|| Value::from(float), Value::from).to_string())
}

fn list(json: &str) -> Result<Vec<&RawValue>> {
    Ok(serde_json::from_str(json)?)
}

/// Returns a value as JSON without tags, for a sink or another component.
pub fn plain(json: &str) -> Result<Cow<'_, str>> {
    plain_at(json, 0)
}

fn plain_at(json: &str, depth: usize) -> Result<Cow<'_, str>> {
    if json.starts_with('"') || !has_marker(json) || !json.contains(QUOTED_MARKER) {
        return Ok(Cow::Borrowed(json));
    }
    let depth = deeper(depth)?;
    let inner = |value: &RawValue| plain_at(value.get(), depth).map(Cow::into_owned);
    let level = Level::of(json)?;
    Ok(Cow::Owned(match (level.tag(), level) {
        (Some(("opaque", parts)), _) => {
            let name = unquote(parts[0].get())?;
            return Err(Error::msg(format_args!(
                "a {name} cannot be represented in JSON: convert it before it is written"
            )));
        }
        (Some(("number", parts)), _) => unquote(parts[0].get())?.into_owned(),
        (Some(("map", parts)), _) => {
            let mut names = BTreeSet::new();
            let pairs: Vec<(&RawValue, &RawValue)> = serde_json::from_str(parts[0].get())?;
            let field = |(key, value)| Ok(format!("{}:{}", field_name(inner(key)?, &mut names)?, inner(value)?));
            joined('{', pairs.into_iter().map(field), '}')?
        }
        (Some((_, parts)), _) => inner(parts[0])?,
        (None, Level::List(values)) => joined('[', values.into_iter().map(inner), ']')?,
        (None, Level::Object(fields)) => {
            let field = |(name, value)| {
                let value = inner(value).map_err(|error| Error::msg(format_args!("in the field {name}: {error}")))?;
                Ok(format!("{name}:{value}"))
            };
            joined('{', fields.into_iter().map(field), '}')?
        }
        (None, _) => json.to_owned(),
    }))
}

/// Returns the key of a map as the name of a field, unless an earlier key has that name.
fn field_name(key: String, names: &mut BTreeSet<String>) -> Result<String> {
    let name = match key.as_bytes().first() {
        Some(b'"') => key,
        Some(b'[' | b'{') => return Err(Error::msg(format_args!("the key {key} cannot name a field in JSON"))),
        _ => format!("\"{key}\""),
    };
    if !names.insert(name.clone()) {
        return Err(Error::msg(format_args!("two keys of a map would both be the field {name} in JSON")));
    }
    Ok(name)
}

/// Prepares valid JSON from outside for a language: no object looks like a tag. With `tags_long_integers`, those beyond
/// 2^53 become `number` tags.
pub fn imported(json: &str, tags_long_integers: bool) -> Result<Cow<'_, str>> {
    imported_at(json, tags_long_integers, 0)
}

fn imported_at(json: &str, tags_long_integers: bool, depth: usize) -> Result<Cow<'_, str>> {
    let may_have_escaped_marker =
        json.split('\\').skip(1).any(|escape| escape.starts_with("uf") || escape.starts_with("uF"));
    let may_have_marker = may_have_escaped_marker || has_marker(json);
    if json.starts_with('"') || !(may_have_marker || (tags_long_integers && may_have_long_integer(json))) {
        return Ok(Cow::Borrowed(json));
    }
    let depth = deeper(depth)?;
    let inner = |value: &RawValue| imported_at(value.get(), tags_long_integers, depth).map(Cow::into_owned);
    let is_marker = |name: &RawValue| unquote(name.get()).is_ok_and(|name| name.chars().eq([MARKER]));
    Ok(Cow::Owned(match Level::of(json)? {
        Level::Number(number) if is_long_integer(number) => format!("{}\"{number}\"]}}", tag_start("number")),
        Level::List(values) => joined('[', values.into_iter().map(inner), ']')?,
        // A parser keeps the last of several fields with one name.
        Level::Object(fields) if !fields.is_empty() && fields.iter().all(|(name, _)| is_marker(name)) => {
            let value = fields.last().map(|(_, value)| inner(value)).transpose()?.unwrap_or_default();
            format!("{}[[{QUOTED_MARKER},{value}]]]}}", tag_start("map"))
        }
        Level::Object(fields) => {
            joined('{', fields.into_iter().map(|(name, value)| Ok(format!("{name}:{}", inner(value)?))), '}')?
        }
        _ => json.to_owned(),
    }))
}

/// Searching for one byte is several times faster than searching for the whole character.
fn has_marker(json: &str) -> bool {
    const FIRST_BYTE: u8 = QUOTED_MARKER.as_bytes()[1];
    json.as_bytes().contains(&FIRST_BYTE) && json.contains(MARKER)
}

fn is_long_integer(number: &str) -> bool {
    is_integer(number) && !number.trim_start_matches('-').parse::<u64>().is_ok_and(|whole| whole < WHOLE_MAX)
}

/// Returns whether a value has an integer that `serde_json` would round.
pub fn has_integer_beyond_64_bits(json: &str) -> Result<bool> {
    // This also limits the depth.
    if !may_have_long_integer(json) || matches!(imported(json, true)?, Cow::Borrowed(_)) {
        return Ok(false);
    }
    let parts = match Level::of(json)? {
        Level::Number(number) => return Ok(number.parse::<u64>().is_err() && number.parse::<i64>().is_err()),
        Level::List(values) => values,
        Level::Object(fields) => fields.into_iter().map(|(_, value)| value).collect(),
        Level::Text(_) | Level::Word(_) => Vec::new(),
    };
    parts.into_iter().try_fold(false, |found, part| Ok(found || has_integer_beyond_64_bits(part.get())?))
}

/// 2^53 has 16 digits. The digits of a fraction do not count.
fn may_have_long_integer(json: &str) -> bool {
    const DIGITS: usize = 16;
    let bytes = json.as_bytes();

    // So many digits cover an aligned block of half their length, which rules out most records quickly.
    if !bytes.chunks_exact(DIGITS / 2).any(|block| block.iter().all(u8::is_ascii_digit)) {
        return false;
    }

    let mut numbers = bytes.split(|byte| !byte.is_ascii_digit() && *byte != b'.');
    numbers.any(|number| number.len() >= DIGITS && !number.contains(&b'.'))
}

#[cfg(test)]
#[path = "tags_tests.rs"]
mod tests;

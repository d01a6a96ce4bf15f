//! JSON documents that borrow from their text. Numbers keep all their digits, and keys are written in order, as in Flink.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt::Write;

use crate::limits::ELEMENTS_MAX;
use crate::numerals::Numeral;
use millrace_formats::json::json_escape;

const DEPTH_MAX: usize = 256;
const WHITE_SPACE: [char; 4] = [' ', '\t', '\r', '\n'];

pub enum Json<'a> {
    Null,
    Bool(bool),
    Number(&'a str),
    String(Cow<'a, str>),
    Array(Vec<Json<'a>>),
    /// Of equal keys, the last one counts.
    Object(Vec<(Cow<'a, str>, Json<'a>)>),
}

impl<'a> Json<'a> {
    /// Returns nothing for text that is not JSON, and fails for a document above the limits.
    pub fn parse(text: &'a str) -> Result<Option<Self>, String> {
        Ok(Self::parse_start(text)?
            .and_then(|(document, rest)| rest.trim_matches(WHITE_SPACE).is_empty().then_some(document)))
    }

    /// Returns the first value, and the text after it.
    pub fn parse_start(text: &'a str) -> Result<Option<(Self, &'a str)>, String> {
        let mut reader = Reader { rest: text, values: 0, excess: None };
        let is_delimited = |rest: &str| rest.is_empty() || rest.starts_with(WHITE_SPACE);
        let document = reader.value(0).filter(|document| !document.is_scalar() || is_delimited(reader.rest));
        reader.excess.map_or(Ok(document.map(|document| (document, reader.rest))), Err)
    }

    pub fn is_scalar(&self) -> bool {
        !matches!(self, Self::Array(_) | Self::Object(_))
    }

    /// Returns a string without its quotes, and anything else as JSON.
    pub fn to_text(&self) -> Cow<'_, str> {
        if let Self::String(text) = self { Cow::Borrowed(text) } else { Cow::Owned(self.to_json()) }
    }

    pub fn to_json(&self) -> String {
        match self {
            Self::Null => "null".into(),
            Self::Bool(truth) => truth.to_string(),
            Self::Number(text) => number(text),
            Self::String(text) => quote(text),
            Self::Array(items) => array(&items.iter().map(Self::to_json).collect::<Vec<_>>()),
            Self::Object(members) => object(members.iter().map(|(key, value)| (&**key, value.to_json())).collect()),
        }
    }
}

pub fn number(text: &str) -> String {
    let mut out = String::new();
    match Numeral::parse(text) {
        Some(numeral) => numeral.write(&mut out),
        None => out.push_str(text),
    }
    out
}

pub fn array(items: &[String]) -> String {
    ["[", &items.join(","), "]"].concat()
}

pub fn object(mut members: Vec<(&str, String)>) -> String {
    members.reverse();
    members.sort_by(|a, b| java_order(a.0, b.0));
    members.dedup_by_key(|member| member.0);
    let members: Vec<_> = members.iter().map(|(key, value)| quote(key) + ":" + value).collect();
    ["{", &members.join(","), "}"].concat()
}

#[inline(never)]
fn java_order(a: &str, b: &str) -> Ordering {
    a.encode_utf16().cmp(b.encode_utf16())
}

pub fn quote(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for letter in text.chars() {
        match letter {
            '"' | '\\' | '\n' | '\r' | '\t' => out.extend(letter.escape_default()),
            '\x08' => out.push_str("\\b"),
            '\x0c' => out.push_str("\\f"),
            ..' ' => _ = write!(out, "\\u{:04X}", u32::from(letter)),
            _ => out.push(letter),
        }
    }
    out + "\""
}

struct Reader<'a> {
    rest: &'a str,
    values: usize,
    excess: Option<String>,
}

impl<'a> Reader<'a> {
    #[inline]
    fn eat(&mut self, text: &str) -> Option<()> {
        self.rest = self.rest.trim_start_matches(WHITE_SPACE).strip_prefix(text)?;
        Some(())
    }

    fn value(&mut self, depth: usize) -> Option<Json<'a>> {
        self.values += 1;
        if depth > DEPTH_MAX || self.values > ELEMENTS_MAX {
            self.excess = Some(format!("the JSON has more than {DEPTH_MAX} levels or {ELEMENTS_MAX} values"));
            return None;
        }
        self.rest = self.rest.trim_start_matches(WHITE_SPACE);
        match self.rest.bytes().next()? {
            b'n' => self.eat("null").map(|()| Json::Null),
            b't' => self.eat("true").map(|()| Json::Bool(true)),
            b'f' => self.eat("false").map(|()| Json::Bool(false)),
            b'"' => self.string().map(Json::String),
            b'[' => self.items("]", |reader| reader.value(depth + 1)).map(Json::Array),
            b'{' => self.items("}", |reader| reader.member(depth + 1)).map(Json::Object),
            _ => self.number().map(Json::Number),
        }
    }

    fn items<T>(&mut self, end: &str, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        self.rest = &self.rest[1..];
        let mut items = Vec::new();
        while self.eat(end).is_none() {
            if !items.is_empty() {
                self.eat(",")?;
            }
            items.push(item(self)?);
        }
        Some(items)
    }

    fn member(&mut self, depth: usize) -> Option<(Cow<'a, str>, Json<'a>)> {
        let key = self.string()?;
        self.eat(":")?;
        Some((key, self.value(depth)?))
    }

    fn string(&mut self) -> Option<Cow<'a, str>> {
        let text = Some(self.rest.trim_start_matches(WHITE_SPACE)).filter(|text| text.starts_with('"'))?;
        let mut end = 1;
        let mut has_escapes = false;
        loop {
            match text.as_bytes().get(end)? {
                b'"' => break,
                b'\\' => {
                    has_escapes = true;
                    end += 2;
                }
                ..b' ' => return None,
                _ => end += 1,
            }
        }
        self.rest = &text[end + 1..];
        if has_escapes { unescape(&text[1..end]).map(Cow::Owned) } else { Some(Cow::Borrowed(&text[1..end])) }
    }

    fn number(&mut self) -> Option<&'a str> {
        let length =
            self.rest.bytes().take_while(|byte| matches!(byte, b'0'..=b'9' | b'+' | b'-' | b'.' | b'e' | b'E')).count();
        let (text, rest) = self.rest.split_at(length);
        self.rest = rest;
        let Numeral { whole, fraction, .. } = Numeral::parse(text)?;
        let has_whole = matches!(whole.as_bytes(), [_] | [b'1'..=b'9', ..]);
        (has_whole && !text.starts_with('+') && text.contains('.') != fraction.is_empty()).then_some(text)
    }
}

fn unescape(mut text: &str) -> Option<String> {
    let mut out = String::with_capacity(text.len());
    while let Some((plain, rest)) = text.split_once('\\') {
        let (letter, length) = json_escape(rest.as_bytes())?;
        out.push_str(plain);
        out.push(letter);
        text = &rest[length..];
    }
    Some(out + text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_form_feed_is_not_white_space() {
        for text in ["\x0c1", "1\x0c", "[\x0c]", "{}\x0c"] {
            assert!(Json::parse(text).unwrap().is_none(), "{text:?}");
        }
    }
}

//! Decodes values to JSON, in the form that serde would give them.

use std::fmt::Display;

use serde::de::IgnoredAny;
use serde_json::Value;

use crate::codec::{self, Reader, Stored};
use crate::types::{Field, Form, Type};

/// Maximum nesting of a value.
const DEPTH_MAX: usize = 100;

/// Limits on the JSON of a value: the names of fields can make it much longer than its bytes.
const JSON_BYTES_MAX: usize = 64 * 1024 * 1024;
const GROWTH_MAX: usize = 1024;

pub(crate) fn quoted(text: &str) -> String {
    Value::from(text).to_string()
}

/// Returns a text on one line if it is JSON. There, a line end can only stand between tokens.
pub(crate) fn as_json(text: &str) -> Option<String> {
    serde_json::from_str::<IgnoredAny>(text).ok().map(|_| text.replace(['\r', '\n'], " "))
}

/// Decodes a value that fills the bytes. With `has_json_strings`, a string stands for the JSON value in it.
pub(crate) fn decode(of: &Type, bytes: &[u8], has_json_strings: bool) -> Option<String> {
    let bytes_max = (bytes.len() + 1).saturating_mul(GROWTH_MAX).min(JSON_BYTES_MAX);
    let mut decoder =
        Decoder { input: Reader(bytes), out: String::new(), bytes_max, open: Vec::new(), has_json_strings };
    decoder.value(of)?;
    decoder.input.0.is_empty().then_some(decoder.out)
}

struct Decoder<'a> {
    input: Reader<'a>,
    out: String,
    bytes_max: usize,
    /// The types that enclose the current value.
    open: Vec<&'a Type>,
    has_json_strings: bool,
}

impl<'a> Decoder<'a> {
    fn read<T: Stored>(&mut self) -> Option<T> {
        T::read(&mut self.input)
    }

    fn put(&mut self, text: &str) -> Option<()> {
        self.out.push_str(text);
        (self.out.len() <= self.bytes_max).then_some(())
    }

    fn show<T: Stored>(&mut self, show: impl FnOnce(T) -> String) -> Option<()> {
        let text = show(self.read()?);
        self.put(&text)
    }

    fn plain<T: Stored + Display>(&mut self) -> Option<()> {
        self.show(|value: T| value.to_string())
    }

    /// Ends a list or an object, each of whose items is followed by a comma.
    fn close(&mut self, bracket: &str) -> Option<()> {
        self.out.truncate(self.out.trim_end_matches(',').len());
        self.put(bracket)
    }

    fn list<T>(&mut self, items: impl IntoIterator<Item = T>, item: impl Fn(&mut Self, T) -> Option<()>) -> Option<()> {
        self.put("[")?;
        items.into_iter().try_for_each(|next| item(self, next).and_then(|()| self.put(",")))?;
        self.close("]")
    }

    fn value(&mut self, of: &'a Type) -> Option<()> {
        if self.open.len() == DEPTH_MAX {
            return None;
        }
        self.open.push(of);
        match &of.form {
            Form::Generic(parameters) => self.generic(&of.name, parameters)?,
            Form::Struct(fields) => self.fields(fields)?,
            Form::Enum(variants) => self.variant(variants)?,
            Form::Recursive => {
                let outer = self.open.iter().rfind(|outer| outer.name == of.name && outer.form != Form::Recursive);
                self.value(outer.copied()?)?;
            }
        }
        self.open.pop().map(drop)
    }

    fn variant(&mut self, variants: &'a [Type]) -> Option<()> {
        let Type { name, form: Form::Struct(fields) } = variants.get(self.input.length()?)? else { return None };
        if fields.is_empty() {
            return self.put(&quoted(name));
        }
        self.put(&format!("{{{}:", quoted(name)))?;
        self.fields(fields)?;
        self.put("}")
    }

    fn fields(&mut self, fields: &'a [Field]) -> Option<()> {
        let (open, close) = match fields {
            [only] if only.name.is_empty() => return self.value(&only.of),
            [first, ..] if first.name.is_empty() => ("[", "]"),
            _ => ("{", "}"),
        };
        self.put(open)?;
        for Field { name, is_added, of } in fields {
            if *is_added && self.input.0.is_empty() {
                break;
            }
            if open == "{" {
                self.put(&(quoted(name) + ":"))?;
            }
            self.value(of)?;
            self.put(",")?;
        }
        self.close(close)
    }

    fn generic(&mut self, name: &str, parameters: &'a [Type]) -> Option<()> {
        match (name, parameters) {
            ("option", [of]) => match self.read()? {
                true => self.value(of),
                false => self.put("null"),
            },
            ("list" | "set", [of]) => {
                let count = self.input.count()?;
                self.list(0..count, |decoder, _| decoder.value(of))
            }
            ("map", [_, _]) => {
                let count = self.input.count()?;
                self.list(0..count, |decoder, _| decoder.list(parameters, Self::value))
            }
            // A list state has its elements back to back.
            ("elements", [of]) => {
                self.put("[")?;
                while !self.input.0.is_empty() {
                    self.value(of)?;
                    self.put(",")?;
                }
                self.close("]")
            }
            ("tuple", [folded, _]) if self.has_json_strings && folded.name == "option" => {
                self.put("{\"folded\":")?;
                self.value(folded)?;
                let records = as_json(&format!("[{}]", self.read::<String>()?))?;
                self.put(&format!(",\"records\":{records}}}"))
            }
            ("tuple", _) => self.list(parameters, Self::value),
            (_, []) => self.scalar(name),
            _ => None,
        }
    }

    fn scalar(&mut self, name: &str) -> Option<()> {
        let float =
            |text: String| if text.contains(['N', 'n']) { quoted(&text.replace("inf", "Infinity")) } else { text };
        match name {
            "u8" => self.plain::<u8>(),
            "i8" => self.plain::<i8>(),
            "u16" => self.plain::<u16>(),
            "i16" => self.plain::<i16>(),
            "u32" => self.plain::<u32>(),
            "i32" => self.plain::<i32>(),
            "u64" => self.plain::<u64>(),
            "i64" => self.plain::<i64>(),
            "u128" => self.plain::<u128>(),
            "i128" => self.plain::<i128>(),
            "bool" => self.plain::<bool>(),
            "f32" => self.show(|number: f32| float(format!("{number:?}"))),
            "f64" => self.show(|number: f64| float(format!("{number:?}"))),
            "char" => self.show(|sign: char| quoted(&sign.to_string())),
            "string" if self.has_json_strings => {
                self.show(|text: String| as_json(&text).unwrap_or_else(|| quoted(&text)))
            }
            "string" => self.show(|text: String| quoted(&text)),
            "fields" => codec::fields(&mut self.input).and_then(|fields| self.put(&Value::from(fields).to_string())),
            "unit" => self.put("null"),
            _ => None,
        }
    }
}

//! `PRINTF`, with the common conversions of Java's `Formatter`. As in Flink, an argument that does not fit gives null.

use crate::access::char_offset;
use crate::function::{Function, STRING, compiled, string};
use crate::limits::{append, check_pattern, excerpt};
use crate::numerals::{Numeral, write_decimal};
use crate::site::{Args, Outcome};
use crate::text::to_text;
use crate::types::Type;
use crate::value::Value;

pub const FUNCTIONS: &[Function] = &[compiled("PRINTF", "STRING, ANY...", STRING, |site| {
    let format = site.prepare(0..1, |a| parse(a[0].str()))?;
    Ok(site.with_nulls(
        move |a| if a[0].is_null() { Ok(Value::Null) } else { format.run(a, |pieces, a| print(pieces, a)) },
    ))
})];

enum Piece {
    Text(String),
    Field(Field),
}

struct Field {
    argument: usize,
    flags: String,
    width: u16,
    precision: Option<u8>,
    conversion: char,
}

fn parse(format: &str) -> Outcome<Vec<Piece>> {
    check_pattern(format)?;
    let refusal = || {
        format!(
            "cannot use the format '{}'; a field is %[index$][-+ 0,][width][.precision] and one of s, b, d, o, x, f, e",
            excerpt(format)
        )
    };
    let mut pieces = Vec::new();
    let mut rest = format;
    let mut last_argument = 0;
    while let Some((text, field)) = rest.split_once('%') {
        pieces.push(Piece::Text(text.into()));
        let end = field.find(|letter: char| letter.is_ascii_alphabetic() || letter == '%').ok_or_else(refusal)?;
        pieces.push(match &field[..=end] {
            "%" => Piece::Text("%".into()),
            "n" => Piece::Text("\n".into()),
            _ => Piece::Field(
                Field::new(&field[..end], field.as_bytes()[end].into(), &mut last_argument).ok_or_else(refusal)?,
            ),
        });
        rest = &field[end + 1..];
    }
    pieces.push(Piece::Text(rest.into()));
    Ok(pieces)
}

fn print(pieces: &[Piece], a: &Args<'_>) -> Outcome {
    let mut out = String::new();
    for piece in pieces {
        match piece {
            Piece::Text(text) => out.push_str(text),
            Piece::Field(field) => match field.convert(a) {
                Some(text) => append(&mut out, &field.pad(text))?,
                None => return Ok(Value::Null),
            },
        }
    }
    string(&out)
}

impl Field {
    fn new(options: &str, conversion: char, last_argument: &mut usize) -> Option<Self> {
        let (argument, options) = match options.split_once('$') {
            Some((index, rest)) => (index.parse().ok().filter(|index| *index > 0)?, rest),
            None => {
                *last_argument += 1;
                (*last_argument, options)
            }
        };
        let sizes = options.trim_start_matches(['-', '+', ' ', '0', ',']);
        let (width, precision) = match sizes.split_once('.') {
            Some((width, precision)) => (width, Some(precision.parse().ok()?)),
            None => (sizes, None),
        };
        let width = if width.is_empty() { 0 } else { width.parse().ok()? };
        let flags = options[..options.len() - sizes.len()].into();
        "sSbBdoxXfeE".contains(conversion).then_some(Self { argument, flags, width, precision, conversion })
    }

    fn convert(&self, a: &Args<'_>) -> Option<String> {
        let value = a.get(self.argument)?;
        let ty = a.ty(self.argument);
        let text = to_text(
            value,
            if ty.is_float() && "feE".contains(self.conversion) { &Type::Double } else { ty },
            a.settings(),
        );
        let cut = |text: &str| text[..char_offset(text, self.precision.map_or(i64::MAX, i64::from))].to_owned();
        let bits = (value.int() << ty.spare_bits()) as u64 >> ty.spare_bits();
        let places = self.precision.unwrap_or(6);
        Some(match (self.conversion.to_ascii_lowercase(), value) {
            ('b', Value::Null) | ('b' | 's', Value::Bool(false)) => cut("false"),
            ('b', _) | ('s', Value::Bool(true)) => cut("true"),
            (_, Value::Null) => cut("null"),
            ('s', _) => cut(&text),
            ('d', _) if ty.is_integer() => self.decorate(&text),
            ('o', _) if ty.is_integer() => self.decorate(&format!("{bits:o}")),
            ('x', _) if ty.is_integer() => self.decorate(&format!("{bits:x}")),
            _ if ty.is_integer() || !ty.is_numeric() => return None,
            ('f' | 'e', Value::Float(number)) if !number.is_finite() => text,
            ('f', _) => self.decorate(&fixed(&Numeral::parse(&text)?, places)?),
            ('e', _) => self.decorate(&scientific(Numeral::parse(&text)?, places)?),
            _ => return None,
        })
    }

    /// Adds the sign, the commas and the zeros that the flags ask for.
    fn decorate(&self, number: &str) -> String {
        let positive = ["+", " "].into_iter().find(|sign| self.flags.contains(sign)).unwrap_or("");
        let (sign, digits) = number.strip_prefix('-').map_or((positive, number), |digits| ("-", digits));
        let mut digits = digits.to_owned();
        let mut at = digits.find(['.', 'e']).unwrap_or(digits.len());
        while self.flags.contains(',') && at > 3 {
            at -= 3;
            digits.insert(at, ',');
        }
        let width = if self.flags.contains('0') { usize::from(self.width).saturating_sub(sign.len()) } else { 0 };
        format!("{sign}{digits:0>width$}")
    }

    fn pad(&self, text: String) -> String {
        let text = if self.conversion.is_ascii_uppercase() { text.to_uppercase() } else { text };
        let width = usize::from(self.width);
        if self.flags.contains('-') { format!("{text:<width$}") } else { format!("{text:>width$}") }
    }
}

fn fixed(number: &Numeral<'_>, places: u8) -> Option<String> {
    let scale = number.scale.min(places.into());
    let mut out = String::from(if number.is_negative { "-" } else { "" });
    write_decimal(number.unscaled(scale as i32)?.abs(), scale.max(0) as u8, &mut out);
    for place in scale..places.into() {
        out.push_str(if place == 0 { ".0" } else { "0" });
    }
    Some(out)
}

fn scientific(mut number: Numeral<'_>, places: u8) -> Option<String> {
    let digits = number.unscaled(number.scale as i32)?.unsigned_abs();
    let mut exponent = digits.checked_ilog10().map_or(0, |log| i64::from(log) - number.scale);
    number.scale += exponent;
    if fixed(&number, places)?.trim_start_matches('-').starts_with("10") {
        number.scale += 1;
        exponent += 1;
    }
    Some(format!("{}e{exponent:+03}", fixed(&number, places)?))
}

//! The sink of a `SELECT`, which sends changes to the client in the form in which results are compared with Flink's.

use millrace::batch::BatchWriter;
use millrace::graph::Format;
use millrace_formats::numbers;
use sql_scalar::{Change, Field, Settings, Type, Value};

use crate::dialect::Dialect;
use crate::encoder::sink_of;
use crate::native::Native;
use crate::table::{ChangelogMode, Encoder, Sink};
use crate::{maps, text, times};

/// The significant digits that are shown. Later ones depend on the order of a sum.
const DOUBLE_DIGITS: u8 = 12;
const FLOAT_DIGITS: u8 = 6;

/// Returns a sink whose records are `{"before":[…],"after":[…]}`, without the side that a change lacks.
pub fn results(columns: &[Field]) -> Sink {
    sink_of(Native::new("collect").endpoint(Format::Json, ChangelogMode::Retract, ""), Results(columns.to_vec()))
}

#[derive(Clone)]
struct Results(Vec<Field>);

impl Encoder for Results {
    fn encode(&mut self, change: Change<'_>, out: &mut BatchWriter) -> millrace::Result<()> {
        if change.before.is_none() && change.after.is_none() {
            return Ok(());
        }
        out.begin_row(0);
        let mut separator = b'{';
        for (label, row) in [("\"before\":", change.before), ("\"after\":", change.after)] {
            let Some(row) = row else { continue };
            out.payload().push(std::mem::replace(&mut separator, b','));
            out.payload().extend_from_slice(label.as_bytes());
            write_list(row, &mut self.0.iter().map(|field| &field.ty), out.payload());
        }
        out.payload().push(b'}');
        out.end_row();
        Ok(())
    }
}

fn write_list(values: &[Value], types: &mut dyn Iterator<Item = &Type>, out: &mut Vec<u8>) {
    out.push(b'[');
    for (index, (value, ty)) in values.iter().zip(types).enumerate() {
        if index > 0 {
            out.push(b',');
        }
        write(value, ty, out);
    }
    out.push(b']');
}

fn write(value: &Value, ty: &Type, out: &mut Vec<u8>) {
    match (value, ty) {
        (Value::Null, _) => out.extend_from_slice(b"null"),
        (Value::Str(text), _) => write_string(text, out),
        (Value::Bytes(bytes), _) => {
            write_string(&format!("x'{}'", bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>()), out);
        }
        (Value::Float(number), _) if number.is_finite() => {
            write_rounded(*number, if *ty == Type::Float { FLOAT_DIGITS } else { DOUBLE_DIGITS }, out);
        }
        (Value::Float(_), _) | (_, Type::YearMonthInterval | Type::DayTimeInterval) => {
            write_string(&text::cast_to_string(value, ty, &Settings::default()), out);
        }
        (Value::List(values), Type::Array(element)) => write_list(values, &mut std::iter::repeat(&**element), out),
        (Value::List(values), Type::Row(fields)) => write_list(values, &mut fields.iter().map(|field| &field.ty), out),
        (Value::List(entries), _) => {
            let pair = |entry: &[Value]| {
                let mut pair = Vec::new();
                write_list(entry, &mut maps::entry_types(ty).into_iter().flat_map(<[&Type; 2]>::from), &mut pair);
                pair
            };
            let mut pairs: Vec<_> = entries.chunks(2).map(pair).collect();
            pairs.sort_unstable();
            out.push(b'[');
            out.extend(pairs.join(&b','));
            out.push(b']');
        }
        _ if times::is_temporal(ty) => {
            out.push(b'"');
            times::write(value, ty, b' ', times::precision(ty), out);
            out.push(b'"');
        }
        _ => text::write(value, ty, Dialect::TYPED, out),
    }
}

fn write_rounded(number: f64, digits: u8, out: &mut Vec<u8>) {
    let places = digits - 1;
    let text = format!("{number:.*e}", usize::from(places));
    let (mantissa, exponent) = text.split_once('e').unwrap_or_default();
    let unscaled = numbers::parse_scaled(mantissa, places).map_or(0, |scaled| scaled.rounded);
    let (unscaled, scale) =
        numbers::without_trailing_zeros(unscaled, i32::from(places) - exponent.parse().unwrap_or(0));
    numbers::write_plain(unscaled, scale, out);
}

/// Unlike the format `json`, this form has no short escapes for control characters.
fn write_string(text: &str, out: &mut Vec<u8>) {
    out.push(b'"');
    for byte in text.bytes() {
        match byte {
            b'"' | b'\\' => out.extend([b'\\', byte]),
            ..b' ' => out.extend_from_slice(format!("\\u{byte:04x}").as_bytes()),
            _ => out.push(byte),
        }
    }
    out.push(b'"');
}

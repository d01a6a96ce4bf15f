//! The sink of a `SELECT`, which sends changes to the client.

use millrace::batch::BatchWriter;
use millrace::graph::Format;
use millrace_formats::text::quoted;
use sql_scalar::{Field, Row, Settings, Type, Value};

use crate::dialect::Dialect;
use crate::encoder::sink_of;
use crate::native::Native;
use crate::table::{ChangelogMode, Encoder, Sink};
use crate::{maps, text, times};

/// The significant digits of rounded floats. Later ones depend on the order of a sum.
const DOUBLE_DIGITS: usize = 12;
const FLOAT_DIGITS: usize = 6;

/// Returns a sink whose records are `{"before":[…],"after":[…]}`, without the side that a change lacks.
pub fn results(columns: &[Field], rounds_floats: bool) -> Sink {
    let endpoint = Native::new("collect").endpoint(Format::Json, ChangelogMode::Retract, "");
    sink_of(endpoint, Results { columns: columns.to_vec(), rounds_floats })
}

#[derive(Clone)]
struct Results {
    columns: Vec<Field>,
    rounds_floats: bool,
}

impl Encoder for Results {
    fn encode(&mut self, [before, after]: [Option<Row<'_>>; 2], out: &mut BatchWriter) -> millrace::Result<()> {
        out.begin_row(0);
        let mut separator = b'{';
        for (label, row) in [("\"before\":", before), ("\"after\":", after)] {
            let Some(row) = row else { continue };
            out.payload().push(std::mem::replace(&mut separator, b','));
            out.payload().extend_from_slice(label.as_bytes());
            self.write_list(
                &row.values().collect::<Vec<_>>(),
                &mut self.columns.iter().map(|field| &field.ty),
                out.payload(),
            );
        }
        out.payload().push(b'}');
        out.end_row();
        Ok(())
    }
}

impl Results {
    fn write_list(&self, values: &[Value], types: &mut dyn Iterator<Item = &Type>, out: &mut Vec<u8>) {
        out.push(b'[');
        for (index, (value, ty)) in values.iter().zip(types).enumerate() {
            if index > 0 {
                out.push(b',');
            }
            self.write(value, ty, out);
        }
        out.push(b']');
    }

    fn write(&self, value: &Value, ty: &Type, out: &mut Vec<u8>) {
        match (value, ty) {
            (Value::Null, _) => out.extend_from_slice(b"null"),
            (Value::Str(text), _) => write_string(text, out),
            (Value::Bytes(bytes), _) => {
                write_string(
                    &format!("x'{}'", bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>()),
                    out,
                );
            }
            (Value::Float(number), _) if number.is_finite() => self.write_float(*number, *ty == Type::Float, out),
            (Value::Float(_), _) | (_, Type::YearMonthInterval | Type::DayTimeInterval) => {
                write_string(&text::cast_to_string(value, ty, &Settings::default()), out);
            }
            (Value::List(values), Type::Array(element)) => {
                self.write_list(values, &mut std::iter::repeat(&**element), out)
            }
            (Value::List(values), Type::Row(fields)) => {
                self.write_list(values, &mut fields.iter().map(|field| &field.ty), out)
            }
            (Value::List(entries), _) => {
                let pair = |entry: &[Value]| {
                    let mut pair = Vec::new();
                    self.write_list(
                        entry,
                        &mut maps::entry_types(ty).into_iter().flat_map(<[&Type; 2]>::from),
                        &mut pair,
                    );
                    pair
                };
                let mut pairs: Vec<_> = entries.chunks(2).map(pair).collect();
                pairs.sort_unstable();
                out.push(b'[');
                out.extend(pairs.join(&b','));
                out.push(b']');
            }
            _ if times::is_temporal(ty) => {
                quoted(out, |out| times::write(value, ty, b' ', times::precision(ty), out));
            }
            _ => text::write(value, ty, Dialect::TYPED, out),
        }
    }

    /// Writes the fewest digits that identify a number, without an exponent.
    fn write_float(&self, number: f64, is_float: bool, out: &mut Vec<u8>) {
        let text = match (self.rounds_floats, is_float) {
            (true, _) => {
                let rounded = format!("{number:.*e}", if is_float { FLOAT_DIGITS } else { DOUBLE_DIGITS } - 1);
                // The sum turns -0 into 0.
                (rounded.parse().unwrap_or(number) + 0.0).to_string()
            }
            (false, true) => (number as f32).to_string(),
            (false, false) => number.to_string(),
        };
        out.extend_from_slice(text.as_bytes());
    }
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

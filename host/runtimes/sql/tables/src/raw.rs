//! Flink's format `raw`: a record is the bytes of one value.

use sql_scalar::{Type, Value};

use crate::text::utf8;

#[derive(Clone, Copy)]
pub struct Raw {
    pub is_little_endian: bool,
}

fn width_bytes(ty: &Type) -> Option<usize> {
    match ty {
        Type::Boolean | Type::TinyInt => Some(1),
        Type::SmallInt => Some(2),
        Type::Int | Type::Float => Some(4),
        Type::BigInt | Type::Double => Some(8),
        _ => None,
    }
}

impl Raw {
    pub fn holds(ty: &Type) -> bool {
        ty.is_string() || width_bytes(ty).is_some() || matches!(ty, Type::Binary(_) | Type::Varbinary(_))
    }

    pub fn parse(self, bytes: &[u8], ty: &Type) -> Result<Value, String> {
        let Some(width) = width_bytes(ty) else {
            return Ok(if ty.is_string() { Value::Str(utf8(bytes)?.into()) } else { Value::Bytes(bytes.into()) });
        };
        if bytes.len() != width {
            return Err(format!(
                "the value has {} bytes, but a raw {ty} has {width}; for numbers written as text, use 'format' = 'csv'",
                bytes.len()
            ));
        }
        let mut padded = [0; 8];
        padded[..width].copy_from_slice(bytes);
        if self.is_little_endian {
            padded[..width].reverse();
        }
        let bits = i64::from_be_bytes(padded) >> (64 - 8 * width);
        Ok(match ty {
            Type::Boolean => Value::Bool(bits != 0),
            Type::Float => Value::Float(f32::from_bits(bits as u32).into()),
            Type::Double => Value::Float(f64::from_bits(bits as u64)),
            _ => Value::Int(bits),
        })
    }

    pub fn write(self, value: &Value, ty: &Type, out: &mut Vec<u8>) {
        let bits = match value {
            Value::Str(text) => return out.extend_from_slice(text.as_bytes()),
            Value::Bytes(bytes) => return out.extend_from_slice(bytes),
            Value::Bool(truth) => u64::from(*truth),
            Value::Int(number) => *number as u64,
            Value::Float(number) if *ty == Type::Float => (*number as f32).to_bits().into(),
            Value::Float(number) => number.to_bits(),
            _ => return,
        };
        let bytes = &mut bits.to_le_bytes()[..width_bytes(ty).unwrap_or(0)];
        if !self.is_little_endian {
            bytes.reverse();
        }
        out.extend_from_slice(bytes);
    }
}

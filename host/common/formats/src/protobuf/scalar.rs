//! Encodes the JSON of a scalar as Protobuf, without the key of its field.

use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::{Engine, alphabet};
use prost_reflect::Kind;
use prost_reflect::prost::encoding::encode_varint;

use super::special::NULL_VALUE;
use crate::decimal::Decimal;
use crate::form::parse_float;
use crate::json::Json;
use crate::varint;

/// Protobuf's JSON has bytes in both alphabets of base64, with or without padding.
const PADDING: GeneralPurposeConfig = GeneralPurposeConfig::new()
    .with_decode_allow_trailing_bits(true)
    .with_decode_padding_mode(DecodePaddingMode::Indifferent);
const STANDARD: GeneralPurpose = GeneralPurpose::new(&alphabet::STANDARD, PADDING);
const URL_SAFE: GeneralPurpose = GeneralPurpose::new(&alphabet::URL_SAFE, PADDING);

pub fn put_scalar(out: &mut Vec<u8>, kind: &Kind, value: &Json<'_>) -> Result<(), String> {
    let wrong = |expected: &str| format!("{value} is not {expected}");
    match (kind, value) {
        (Kind::Double, Json::Number(text) | Json::String(text)) => out.extend(parse_float::<f64>(text)?.to_le_bytes()),
        (Kind::Float, Json::Number(text) | Json::String(text)) => out.extend(parse_float::<f32>(text)?.to_le_bytes()),
        (Kind::Double | Kind::Float, _) => return Err(wrong("a number")),
        (Kind::Int32, _) => encode_varint(integer::<i32>(value)? as u64, out),
        (Kind::Int64, _) => encode_varint(integer::<i64>(value)? as u64, out),
        (Kind::Uint32, _) => encode_varint(integer::<u32>(value)?.into(), out),
        (Kind::Uint64, _) => encode_varint(integer(value)?, out),
        (Kind::Sint32, _) => varint::put(out, integer::<i32>(value)?.into()),
        (Kind::Sint64, _) => varint::put(out, integer(value)?),
        (Kind::Fixed32, _) => out.extend(integer::<u32>(value)?.to_le_bytes()),
        (Kind::Fixed64, _) => out.extend(integer::<u64>(value)?.to_le_bytes()),
        (Kind::Sfixed32, _) => out.extend(integer::<i32>(value)?.to_le_bytes()),
        (Kind::Sfixed64, _) => out.extend(integer::<i64>(value)?.to_le_bytes()),
        (Kind::Bool, Json::Bool(value)) => out.push(u8::from(*value)),
        (Kind::Bool, _) => return Err(wrong("a boolean")),
        (Kind::String, _) => put_sized(out, value.text().ok_or_else(|| wrong("a string"))?.as_bytes()),
        (Kind::Bytes, _) => {
            let bytes = value.text().and_then(|text| STANDARD.decode(text).or_else(|_| URL_SAFE.decode(text)).ok());
            put_sized(out, &bytes.ok_or_else(|| wrong("bytes in base64"))?);
        }
        (Kind::Enum(of), Json::Null) if of.full_name() == NULL_VALUE => out.push(0),
        (Kind::Enum(of), Json::String(name)) => {
            let symbol = of.get_value_by_name(name).ok_or_else(|| wrong(&format!("a value of {}", of.full_name())))?;
            encode_varint(symbol.number() as u64, out);
        }
        (Kind::Enum(_), _) => encode_varint(integer::<i32>(value)? as u64, out),
        (Kind::Message(_), _) => return Err(wrong("a scalar")),
    }
    Ok(())
}

pub fn put_sized(out: &mut Vec<u8>, bytes: &[u8]) {
    encode_varint(bytes.len() as u64, out);
    out.extend_from_slice(bytes);
}

/// An integer may be in quotes, and may have a point or an exponent.
fn integer<T: TryFrom<i128>>(value: &Json<'_>) -> Result<T, String> {
    let number = match value {
        Json::Number(text) | Json::String(text) => text.parse().ok().or_else(|| Decimal::parse(text).ok()?.to_i128()),
        _ => None,
    };
    number.and_then(|number| T::try_from(number).ok()).ok_or_else(|| {
        let sign = if T::try_from(-1_i128).is_ok() { "a signed" } else { "an unsigned" };
        format!("{value} is not {sign} {}-bit integer", 8 * size_of::<T>())
    })
}

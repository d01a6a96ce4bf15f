//! The functions by which a table derives its partitions from the rows, as Iceberg's specification defines them.

use millrace_formats::avro::encode::{put_bytes, put_value};
use millrace_formats::calendar::{DAY_SECONDS, civil_from_days};
use millrace_formats::time::in_unit;
use millrace_formats::typed::{Cell, Kind, Type};
use millrace_formats::varint::put as put_long;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transform {
    Identity,
    Void,
    Year,
    Month,
    Day,
    Hour,
    Bucket(u32),
    Truncate(u32),
}

impl Transform {
    pub fn parse(text: &str) -> Result<Self, String> {
        let (name, count) = text.strip_suffix(']').and_then(|call| call.split_once('[')).unwrap_or((text, ""));
        Ok(match (name, count.parse::<i32>().ok().filter(|count| *count > 0)) {
            ("identity", None) => Self::Identity,
            ("void", None) => Self::Void,
            ("year", None) => Self::Year,
            ("month", None) => Self::Month,
            ("day", None) => Self::Day,
            ("hour", None) => Self::Hour,
            ("bucket", Some(count)) => Self::Bucket(count.unsigned_abs()),
            ("truncate", Some(width)) => Self::Truncate(width.unsigned_abs()),
            _ => return Err(format!("{text:?} is not year, month, day, hour, or bucket or truncate with a number")),
        })
    }

    /// Returns the type of the partition's value.
    pub fn result(self, source: &Kind) -> Result<Type, String> {
        let is_timestamp = matches!(source, Kind::Timestamp(_) | Kind::TimestampLtz(_));
        let can_truncate = matches!(
            source,
            Kind::TinyInt
                | Kind::SmallInt
                | Kind::Int
                | Kind::BigInt
                | Kind::Decimal { .. }
                | Kind::String
                | Kind::Bytes
        );
        let kind = match self {
            // Manifests store a UUID differently from our Avro files.
            Self::Identity | Self::Void if source.is_scalar() && *source != Kind::Uuid => source.clone(),
            Self::Truncate(_) if can_truncate => source.clone(),
            Self::Bucket(_) if source.is_scalar() && !matches!(source, Kind::Boolean | Kind::Float | Kind::Double) => {
                Kind::Int
            }
            Self::Year | Self::Month if is_timestamp || *source == Kind::Date => Kind::Int,
            Self::Day if is_timestamp || *source == Kind::Date => Kind::Date,
            Self::Hour if is_timestamp => Kind::Int,
            _ => {
                return Err(format!(
                    "the partition transform {} is not supported for {source}",
                    format!("{self:?}").to_lowercase()
                ));
            }
        };
        Ok(Type { kind, is_nullable: true, id: None })
    }

    /// Appends the partition's value in Avro. `result` is its type.
    pub fn put(self, result: &Type, cell: Cell<'_>, out: &mut Vec<u8>) -> Result<(), String> {
        let out_of_range = || format!("the partition value does not fit the type {}", result.kind);
        let value = match (self, cell) {
            (Self::Void, _) | (_, Cell::Null) => Cell::Null,
            (Self::Identity, _) => cell,
            (Self::Bucket(count), _) => Cell::Integer(((hash(cell)? & i32::MAX.unsigned_abs()) % count).into()),
            (Self::Truncate(width), Cell::Integer(number)) => {
                Cell::Integer(number.checked_sub(number.rem_euclid(width.into())).ok_or_else(out_of_range)?)
            }
            (Self::Truncate(width), Cell::Decimal(digits)) => Cell::Decimal(digits - digits.rem_euclid(width.into())),
            (Self::Truncate(width), Cell::Bytes(bytes)) => {
                let mut starts = (0..bytes.len()).filter(|at| result.kind == Kind::Bytes || bytes[*at] & 0xc0 != 0x80);
                put_long(out, 1);
                put_bytes(out, &bytes[..starts.nth(width as usize).unwrap_or(bytes.len())]);
                return Ok(());
            }
            (_, Cell::Integer(days)) => Cell::Integer(self.since_1970(days * DAY_SECONDS)),
            (_, Cell::Instant(seconds, _)) => Cell::Integer(self.since_1970(seconds)),
            _ => return Err(out_of_range()),
        };
        match (value, &result.kind) {
            (Cell::Integer(number), Kind::Int | Kind::Date) if i32::try_from(number).is_err() => Err(out_of_range()),
            (Cell::Decimal(digits), Kind::Decimal { precision, .. })
                if digits.unsigned_abs() >= 10_u128.pow((*precision).into()) =>
            {
                Err(out_of_range())
            }
            _ => put_value(out, result, value),
        }
    }

    fn since_1970(self, seconds: i64) -> i64 {
        let days = seconds.div_euclid(DAY_SECONDS);
        let (year, month, _) = civil_from_days(days);
        match self {
            Self::Year => year - 1970,
            Self::Month => (year - 1970) * 12 + i64::from(month) - 1,
            Self::Day => days,
            _ => seconds.div_euclid(3_600),
        }
    }
}

/// Hashes integers, dates and times as 64 bits, and a decimal as its shortest two's complement.
fn hash(cell: Cell<'_>) -> Result<u32, String> {
    Ok(match cell {
        Cell::Integer(number) => murmur3(&number.to_le_bytes()),
        Cell::Instant(seconds, nanos) => murmur3(&in_unit(seconds, nanos, 6)?.to_le_bytes()),
        Cell::Decimal(digits) => {
            let repeated_sign_bits = (digits ^ digits >> 127).leading_zeros() - 1;
            murmur3(&digits.to_be_bytes()[repeated_sign_bits as usize / 8..])
        }
        Cell::Bytes(bytes) => murmur3(bytes),
        _ => return Err("the bucket transform does not support this type".to_owned()),
    })
}

/// MurmurHash3 for x86 with 32 bits, and the seed 0.
fn murmur3(bytes: &[u8]) -> u32 {
    let scrambled = |word: u32| word.wrapping_mul(0xcc9e_2d51).rotate_left(15).wrapping_mul(0x1b87_3593);
    let (words, rest) = bytes.as_chunks();
    let mixed = |hash: u32, word: &[u8; 4]| {
        (hash ^ scrambled(u32::from_le_bytes(*word))).rotate_left(13).wrapping_mul(5).wrapping_add(0xe654_6b64)
    };
    let last = rest.iter().rev().fold(0, |word, byte| word << 8 | u32::from(*byte));
    let mut hash = words.iter().fold(0, mixed) ^ scrambled(last) ^ bytes.len() as u32;
    hash = (hash ^ hash >> 16).wrapping_mul(0x85eb_ca6b);
    hash = (hash ^ hash >> 13).wrapping_mul(0xc2b2_ae35);
    hash ^ hash >> 16
}

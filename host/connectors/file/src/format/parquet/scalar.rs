//! The type of a column's stored values, and those values in a typed column.

use millrace_formats::calendar::DAY_SECONDS;
use millrace_formats::decimal::format_decimal;
use millrace_formats::numbers::from_signed_bytes;
use millrace_formats::time::from_unit;
use millrace_formats::typed::{Cell, Column, Kind, Layout, PRECISION_MAX};
use parquet::basic::{ConvertedType, LogicalType, TimeUnit, Type as Physical};
use parquet::data_type::Int96;
use parquet::schema::types::Type;

/// Maximum scale of a decimal: that of Arrow's widest.
const SCALE_MAX: i32 = 76;

/// The Julian day of the 1st of January 1970.
const JULIAN_1970: i64 = 2_440_588;

#[derive(Debug, Clone)]
pub struct Stored {
    pub kind: Kind,
    coding: Coding,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Coding {
    Plain,
    Unsigned,
    Half,
    /// A decimal with this scale and more digits than any type has. It becomes text.
    Wide(i32),
}

impl Stored {
    /// The library has checked that the annotation suits the stored type. Older files have only converted types.
    pub fn of(column: &Type) -> Result<Self, String> {
        let digits = |unit: &TimeUnit| match unit {
            TimeUnit::MILLIS => 3,
            TimeUnit::MICROS => 6,
            TimeUnit::NANOS => 9,
        };
        let (info, coded) = (column.get_basic_info(), |kind, coding| Ok(Self { kind, coding }));
        let kind = match (info.logical_type_ref(), info.converted_type()) {
            (Some(LogicalType::Time(time)), _) => Kind::Time(digits(&time.unit)),
            (Some(LogicalType::Timestamp(time)), _) if time.is_adjusted_to_u_t_c => {
                Kind::TimestampLtz(digits(&time.unit))
            }
            (Some(LogicalType::Timestamp(time)), _) => Kind::Timestamp(digits(&time.unit)),
            (Some(LogicalType::Uuid), _) => Kind::Uuid,
            (Some(LogicalType::Float16), _) => return coded(Kind::Double, Coding::Half),
            (_, ConvertedType::UTF8 | ConvertedType::ENUM | ConvertedType::JSON) => Kind::String,
            (_, ConvertedType::DECIMAL) => match (column.get_precision(), column.get_scale()) {
                (precision, scale) if precision <= PRECISION_MAX.into() => {
                    Kind::Decimal { precision: precision as u8, scale: scale as u8 }
                }
                (_, scale @ 0..=SCALE_MAX) => return coded(Kind::String, Coding::Wide(scale)),
                _ => return Err(format!("the scale of {:?} is above {SCALE_MAX}", column.name())),
            },
            (_, ConvertedType::DATE) => Kind::Date,
            (_, ConvertedType::TIME_MILLIS) => Kind::Time(3),
            (_, ConvertedType::TIME_MICROS) => Kind::Time(6),
            (_, ConvertedType::TIMESTAMP_MILLIS) => Kind::TimestampLtz(3),
            (_, ConvertedType::TIMESTAMP_MICROS) => Kind::TimestampLtz(6),
            (_, ConvertedType::UINT_64) => return coded(Kind::Unsigned, Coding::Unsigned),
            (_, ConvertedType::UINT_8 | ConvertedType::UINT_16 | ConvertedType::UINT_32) => {
                return coded(Kind::BigInt, Coding::Unsigned);
            }
            _ => match column.get_physical_type() {
                Physical::BOOLEAN => Kind::Boolean,
                Physical::INT32 => Kind::Int,
                Physical::INT64 => Kind::BigInt,
                // The timestamp of Hive, Impala and Spark, which states no zone.
                Physical::INT96 => Kind::Timestamp(9),
                Physical::FLOAT => Kind::Float,
                Physical::DOUBLE => Kind::Double,
                Physical::BYTE_ARRAY | Physical::FIXED_LEN_BYTE_ARRAY => Kind::Bytes,
            },
        };
        coded(kind, Coding::Plain)
    }

    /// Returns whether the values have the order of what is stored.
    pub fn is_plain(&self) -> bool {
        self.coding == Coding::Plain
    }

    /// Returns values of a fixed length.
    #[inline]
    pub fn fixed<T: Copy, const N: usize>(&self, values: &[T], bytes: impl Fn(T) -> [u8; N]) -> Column {
        let all: Vec<[u8; N]> = values.iter().map(|value| bytes(*value)).collect();
        Column { len: values.len(), values: all.into_flattened(), ..Column::new(&self.kind) }
    }

    pub fn int32(&self, values: &[i32]) -> Column {
        match Layout::of(&self.kind) {
            Layout::Int32 => self.fixed(values, i32::to_le_bytes),
            _ if self.is_plain() => self.fixed(values, |value| i64::from(value).to_le_bytes()),
            _ => self.fixed(values, |value| i64::from(value.cast_unsigned()).to_le_bytes()),
        }
    }

    pub fn int64(&self, values: &[i64]) -> Column {
        match Layout::of(&self.kind).value_bytes(1) {
            Some(8) => self.fixed(values, i64::to_le_bytes),
            _ if self.is_plain() => self.fixed(values, |value| i128::from(value).to_le_bytes()),
            _ => self.fixed(values, |value| i128::from(value.cast_unsigned()).to_le_bytes()),
        }
    }

    /// Each has the nanoseconds of a day, and the Julian day.
    pub fn int96(&self, values: &[Int96]) -> Result<Column, String> {
        let mut column = Column::new(&self.kind);
        for words in values.iter().map(Int96::data) {
            let (seconds, nanos) = from_unit((u64::from(words[1]) << 32 | u64::from(words[0])).cast_signed(), 9);
            column.push(Cell::Instant(
                (i64::from(words[2].cast_signed()) - JULIAN_1970) * DAY_SECONDS + seconds,
                nanos,
            ))?;
        }
        Ok(column)
    }

    #[inline]
    pub fn bytes<'a>(&self, mut values: impl Iterator<Item = &'a [u8]>, length: usize) -> Result<Column, String> {
        let mut column = Column::new(&self.kind);
        match (self.coding, &self.kind) {
            (Coding::Wide(scale), _) => {
                values
                    .try_for_each(|bytes| column.push(Cell::Bytes(format_decimal(bytes, scale.into())?.as_bytes())))?;
            }
            (Coding::Half, _) => values.try_for_each(|bytes| {
                column.push(Cell::Double(half(u16::from_le_bytes(*bytes.first_chunk().ok_or("a float is truncated")?))))
            })?,
            (_, Kind::Decimal { precision, .. }) => values.try_for_each(|bytes| {
                let digits =
                    from_signed_bytes(bytes).filter(|digits| *precision > 18 || i64::try_from(*digits).is_ok());
                column.push(Cell::Decimal(digits.ok_or("a decimal has more digits than its type allows")?))
            })?,
            _ => {
                column.values.reserve(length);
                column.offsets.extend(values.map(|bytes| {
                    column.values.extend_from_slice(bytes);
                    column.values.len() as u32
                }));
                column.len = column.offsets.len() - 1;
            }
        }
        Ok(column)
    }
}

/// Returns the value of a float of 16 bits.
fn half(bits: u16) -> f64 {
    let fraction = f64::from(bits & 0x3ff);
    let magnitude = match i32::from(bits >> 10 & 31) {
        0 => fraction / f64::from(1 << 24),
        31 if fraction == 0.0 => f64::INFINITY,
        31 => f64::NAN,
        exponent => (1024.0 + fraction) * f64::from(1_u32 << exponent) / f64::from(1 << 25),
    };
    if bits >> 15 == 1 { -magnitude } else { magnitude }
}

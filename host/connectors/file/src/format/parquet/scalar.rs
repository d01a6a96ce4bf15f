//! What the stored values of a column mean, and their JSON.

use millrace_formats::typed::{
    SECONDS_PER_DAY, put_base64, put_date, put_decimal, put_integer, put_long, put_string, put_time_of_day,
    put_timestamp, put_uuid, quoted, split_instant,
};
use millrace_formats::{format_decimal, put_float};
use parquet::basic::{ConvertedType, LogicalType, TimeUnit};
use parquet::data_type::Int96;
use parquet::schema::types::Type;

/// Maximum scale of a decimal: that of Arrow's widest.
const SCALE_MAX: usize = 76;

/// A text up to this length is checked byte by byte, which is faster than calling the vectorised checks.
const SHORT_BYTES: usize = 16;

/// The Julian day of the 1st of January 1970.
const JULIAN_1970: i64 = 2_440_588;

/// Times have the number of digits of their fractions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Meaning {
    /// The value as it is stored.
    Plain,
    Unsigned,
    Half,
    Decimal(usize),
    Text,
    Uuid,
    Date,
    Time(u8),
    Timestamp {
        digits: u8,
        is_utc: bool,
    },
}

impl Meaning {
    /// The library has checked that the annotation suits the stored type. Older files have only converted types.
    pub fn of(column: &Type) -> Result<Self, String> {
        let digits = |unit: &TimeUnit| match unit {
            TimeUnit::MILLIS => 3,
            TimeUnit::MICROS => 6,
            TimeUnit::NANOS => 9,
        };
        let info = column.get_basic_info();
        Ok(match (info.logical_type_ref(), info.converted_type()) {
            (Some(LogicalType::Time(time)), _) => Self::Time(digits(&time.unit)),
            (Some(LogicalType::Timestamp(time)), _) => {
                Self::Timestamp { digits: digits(&time.unit), is_utc: time.is_adjusted_to_u_t_c }
            }
            (Some(LogicalType::Uuid), _) => Self::Uuid,
            (Some(LogicalType::Float16), _) => Self::Half,
            (_, ConvertedType::UTF8 | ConvertedType::ENUM | ConvertedType::JSON) => Self::Text,
            (_, ConvertedType::DECIMAL) => {
                let scale = usize::try_from(column.get_scale()).ok().filter(|scale| *scale <= SCALE_MAX);
                Self::Decimal(scale.ok_or_else(|| format!("the scale of {:?} is above {SCALE_MAX}", column.name()))?)
            }
            (_, ConvertedType::DATE) => Self::Date,
            (_, ConvertedType::TIME_MILLIS) => Self::Time(3),
            (_, ConvertedType::TIME_MICROS) => Self::Time(6),
            (_, ConvertedType::TIMESTAMP_MILLIS) => Self::Timestamp { digits: 3, is_utc: true },
            (_, ConvertedType::TIMESTAMP_MICROS) => Self::Timestamp { digits: 6, is_utc: true },
            (_, ConvertedType::UINT_8 | ConvertedType::UINT_16 | ConvertedType::UINT_32 | ConvertedType::UINT_64) => {
                Self::Unsigned
            }
            _ => Self::Plain,
        })
    }

    #[inline]
    pub fn put_i32(self, number: i32, out: &mut Vec<u8>) -> Result<(), String> {
        match self {
            Self::Plain => put_long(out, number.into()),
            Self::Unsigned => put_integer(out, number.cast_unsigned()),
            Self::Date => quoted(out, |out| put_date(out, number.into())),
            _ => return self.put_i64(number.into(), out),
        }
        Ok(())
    }

    #[inline]
    pub fn put_i64(self, number: i64, out: &mut Vec<u8>) -> Result<(), String> {
        if self != Self::Plain {
            return self.put_annotated(number, out);
        }
        put_long(out, number);
        Ok(())
    }

    fn put_annotated(self, number: i64, out: &mut Vec<u8>) -> Result<(), String> {
        match self {
            Self::Unsigned => put_integer(out, number.cast_unsigned()),
            Self::Decimal(scale) => quoted(out, |out| put_decimal(out, number.into(), scale)),
            Self::Time(digits) => return quoted(out, |out| put_time_of_day(out, number, digits)),
            Self::Timestamp { digits, is_utc } => {
                let (seconds, nanos) = split_instant(number, digits);
                quoted(out, |out| put_timestamp(out, seconds, nanos, is_utc));
            }
            _ => put_integer(out, number),
        }
        Ok(())
    }

    pub fn put_bytes(self, bytes: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        let is_plain = |byte: &u8| matches!(byte, b' '..=b'~') && !matches!(byte, b'"' | b'\\');
        match (self, bytes) {
            (Self::Text, _) if bytes.len() <= SHORT_BYTES && bytes.iter().all(is_plain) => {
                quoted(out, |out| out.extend_from_slice(bytes));
            }
            (Self::Text, _) => put_string(out, std::str::from_utf8(bytes).map_err(|_| "a string is not valid UTF-8")?),
            (Self::Decimal(scale), _) => put_string(out, &format_decimal(bytes, scale as i64)?),
            (Self::Uuid, _) => quoted(out, |out| put_uuid(out, bytes)),
            (Self::Half, [low, high]) => put_float(out, half(u16::from_le_bytes([*low, *high]))),
            _ => quoted(out, |out| put_base64(out, bytes)),
        }
        Ok(())
    }
}

/// Appends a timestamp of Hive, Impala and Spark: the nanoseconds of a day, and the Julian day. It states no zone.
pub fn put_int96(value: &Int96, out: &mut Vec<u8>) {
    let words = value.data();
    let (seconds, nanos) = split_instant((u64::from(words[1]) << 32 | u64::from(words[0])).cast_signed(), 9);
    let days = i64::from(words[2].cast_signed()) - JULIAN_1970;
    quoted(out, |out| put_timestamp(out, days * SECONDS_PER_DAY + seconds, nanos, false));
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

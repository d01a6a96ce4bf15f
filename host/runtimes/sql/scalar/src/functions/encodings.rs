//! Character codes, character sets, Base64, hexadecimal digits and hashes.

use base64::alphabet;
use base64::engine::{DecodePaddingMode, Engine, GeneralPurpose, GeneralPurposeConfig};
use md5::Md5;
use sha1::Sha1;
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};

use crate::function::{BYTES, Function, INT, STRING, compiled, strict, string};
use crate::limits::{check_size, excerpt};
use crate::numerals::{from_hex, to_hex};
use crate::site::{Args, Outcome};
use crate::types::Type;
use crate::value::Value;

/// As lenient as Java's decoder.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

pub const FUNCTIONS: &[Function] = &[
    strict("ASCII", "STRING", INT, |a| {
        Ok(Value::Int(a[0].bytes().first().map_or(0, |byte| byte.cast_signed().into())))
    }),
    strict("CHR", "INTEGER", STRING, |a| {
        if a[0].int() < 0 { string("") } else { string(char::from(a[0].int() as u8).encode_utf8(&mut [0; 2])) }
    }),
    strict("BIN", "INTEGER", STRING, |a| string(&format!("{:b}", a[0].int()))),
    strict("HEX", "INTEGER | STRING | BYTES", STRING, |a| match &a[0] {
        Value::Int(number) => string(&format!("{number:X}")),
        other => check_size(2 * other.bytes().len() as u64)
            .and_then(|()| string(&to_hex(other.bytes()).to_ascii_uppercase())),
    }),
    strict("UNHEX", "STRING", BYTES, |a| {
        // As Flink documents, the first of an odd number of digits becomes a zero byte.
        let (odd, pairs) = a[0].bytes().split_at(a[0].bytes().len() % 2);
        let bytes = from_hex(pairs).filter(|_| odd.iter().all(u8::is_ascii_hexdigit));
        Ok(bytes.map_or(Value::Null, |bytes| Value::Bytes([&[0][..odd.len()], &bytes].concat().into())))
    }),
    strict("TO_BASE64", "STRING | BYTES", STRING, |a| {
        check_size(a[0].bytes().len() as u64 / 3 * 4)?;
        string(&BASE64.encode(a[0].bytes()))
    }),
    strict("FROM_BASE64", "STRING | BYTES", STRING, |a| {
        string(
            str::from_utf8(&from_base64(a)?)
                .map_err(|_| "the bytes are not UTF-8 text; use FROM_BASE64_BYTES for binary data")?,
        )
    }),
    strict("FROM_BASE64_BYTES", "STRING | BYTES", BYTES, |a| Ok(Value::Bytes(from_base64(a)?.into()))),
    compiled("ENCODE", "STRING, STRING", BYTES, |site| {
        site.prepared(1..2, Charset::new, |charset, a| {
            let bytes = charset.encode(a[0].str());
            check_size(bytes.len() as u64).map(|()| Value::Bytes(bytes.into()))
        })
    }),
    compiled("DECODE", "BYTES, STRING", STRING, |site| {
        site.prepared(1..2, Charset::new, |charset, a| string(&charset.decode(a[0].bytes())))
    }),
    strict("MD5", "STRING | BYTES", |_| Ok(Type::Char(32)), hash::<Md5>),
    strict("SHA1", "STRING | BYTES", |_| Ok(Type::Char(40)), hash::<Sha1>),
    strict("SHA224", "STRING | BYTES", |_| Ok(Type::Char(56)), hash::<Sha224>),
    strict("SHA256", "STRING | BYTES", |_| Ok(Type::Char(64)), hash::<Sha256>),
    strict("SHA384", "STRING | BYTES", |_| Ok(Type::Char(96)), hash::<Sha384>),
    strict("SHA512", "STRING | BYTES", |_| Ok(Type::Char(128)), hash::<Sha512>),
    compiled(
        "SHA2",
        "STRING, INTEGER | BYTES, INTEGER",
        |_| Ok(Type::Varchar(128)),
        |site| site.prepared(1..2, sha2_of_length, |hash, a| hash(a)),
    ),
];

fn from_base64(a: &Args<'_>) -> Outcome<Vec<u8>> {
    BASE64.decode(a[0].bytes()).map_err(|_| "the text is not Base64".into())
}

fn hash<D: Digest>(a: &Args<'_>) -> Outcome {
    string(&to_hex(&D::digest(a[0].bytes())))
}

fn sha2_of_length(a: &Args<'_>) -> Outcome<fn(&Args<'_>) -> Outcome> {
    match a[1].int() {
        224 => Ok(hash::<Sha224>),
        256 => Ok(hash::<Sha256>),
        384 => Ok(hash::<Sha384>),
        512 => Ok(hash::<Sha512>),
        _ => Err("the length must be 224, 256, 384 or 512".into()),
    }
}

#[derive(Clone, Copy)]
enum Charset {
    Utf8,
    /// One byte for each character, up to this one.
    Narrow(u8),
    /// With a byte order mark.
    Utf16,
    Utf16Big,
    Utf16Little,
}

impl Charset {
    fn new(a: &Args<'_>) -> Outcome<Self> {
        match a[1].str().to_ascii_uppercase().as_str() {
            "UTF-8" | "UTF8" => Ok(Self::Utf8),
            "US-ASCII" | "ASCII" => Ok(Self::Narrow(0x7f)),
            "ISO-8859-1" | "LATIN1" => Ok(Self::Narrow(0xff)),
            "UTF-16" => Ok(Self::Utf16),
            "UTF-16BE" => Ok(Self::Utf16Big),
            "UTF-16LE" => Ok(Self::Utf16Little),
            other => Err(format!(
                "unknown character set '{}'; use UTF-8, US-ASCII, ISO-8859-1, UTF-16, UTF-16BE or UTF-16LE",
                excerpt(other)
            )),
        }
    }

    fn encode(self, text: &str) -> Vec<u8> {
        match self {
            Self::Utf8 => text.into(),
            Self::Narrow(last) => {
                text.chars().map(|letter| if letter <= last.into() { letter as u8 } else { b'?' }).collect()
            }
            Self::Utf16 if !text.is_empty() => Self::Utf16Big.encode(&["\u{feff}", text].concat()),
            Self::Utf16 | Self::Utf16Big => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            Self::Utf16Little => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        }
    }

    fn decode(self, bytes: &[u8]) -> String {
        let wide = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
            String::from_utf16_lossy(
                &bytes.chunks(2).map(|pair| pair.try_into().map_or(0xfffd, unit)).collect::<Vec<_>>(),
            )
        };
        match (self, bytes) {
            (Self::Utf8, _) => String::from_utf8_lossy(bytes).into(),
            (Self::Narrow(last), _) => {
                bytes.iter().map(|byte| if *byte <= last { char::from(*byte) } else { '\u{fffd}' }).collect()
            }
            (Self::Utf16, [0xff, 0xfe, rest @ ..]) | (Self::Utf16Little, rest) => wide(rest, u16::from_le_bytes),
            (Self::Utf16, [0xfe, 0xff, rest @ ..]) | (_, rest) => wide(rest, u16::from_be_bytes),
        }
    }
}

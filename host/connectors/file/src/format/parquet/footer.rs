//! Reads the footer of a file, which has its schema and the places of its columns.
//!
//! The library recurses into a schema of any depth, and a stack overflow would end the process. So the depth is
//! measured before, in the footer's Thrift encoding.

use std::error::Error;

use millrace_formats::typed::DEPTH_MAX;
use millrace_formats::varint::take_unsigned;
use parquet::file::metadata::{ParquetMetaData, ParquetMetaDataOptions, ParquetMetaDataReader};

use crate::format::interface::Piece;

/// Why a file cannot be read.
pub type Fault = Box<dyn Error + Send + Sync>;

/// The end of a file: the length of the footer, and four letters.
const TAIL_BYTES: u64 = 8;

const FOOTER_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Maximum number of a schema's columns and groups, and their maximum depth. A list or a map takes two levels.
const ELEMENTS_MAX: u64 = 50_000;
const LEVELS_MAX: usize = 2 * DEPTH_MAX + 2;

/// Maximum length of the paths of all elements, in bytes. The library copies the names of its groups into each column.
const PATHS_BYTES_MAX: u64 = 64 * 1024 * 1024;

pub fn read(piece: &Piece) -> Result<ParquetMetaData, Fault> {
    let end = piece.bytes.checked_sub(TAIL_BYTES).ok_or("it is too short")?;
    let length = match piece.input.read_at(end, TAIL_BYTES as usize)?[..] {
        [a, b, c, d, b'P', b'A', b'R', b'1'] => u64::from(u32::from_le_bytes([a, b, c, d])),
        [.., b'P', b'A', b'R', b'E'] => return Err("it is encrypted".into()),
        _ => return Err("it has no footer: it is unfinished, or of another format".into()),
    };
    if length > end.min(FOOTER_BYTES_MAX) {
        return Err(format!("its footer is damaged, or has more than {FOOTER_BYTES_MAX} bytes").into());
    }
    let footer = piece.input.read_at(end - length, length as usize)?;
    Thrift(&footer).check_schema().ok_or_else(|| {
        format!("its schema is damaged, or has more than {ELEMENTS_MAX} elements, more than {LEVELS_MAX} levels or very long names")
    })?;
    // With a schema at hand, the library skips any further one in the footer.
    let options = ParquetMetaDataOptions::new().with_schema(ParquetMetaDataReader::decode_schema(&footer)?);
    Ok(ParquetMetaDataReader::decode_metadata_with_options(&footer, Some(&options))?)
}

/// The unread rest of a value in Thrift's compact protocol.
struct Thrift<'a>(&'a [u8]);

/// The protocol's types that a schema has.
const TRUE: u8 = 1;
const FALSE: u8 = 2;
const I8: u8 = 3;
const I16: u8 = 4;
const I32: u8 = 5;
const I64: u8 = 6;
const BINARY: u8 = 8;
const LIST: u8 = 9;
const STRUCT: u8 = 12;

/// The fields of a schema's element.
const NAME: u64 = 4;
const CHILDREN: u64 = 5;
const LOGICAL_TYPE: u64 = 10;

impl Thrift<'_> {
    fn check_schema(&mut self) -> Option<()> {
        // The version comes first, and then the elements, each followed by its children.
        (self.field(0)? == Some((1, I32)) && self.number().is_some() && self.field(1)? == Some((2, LIST)))
            .then_some(())?;
        let count = match self.byte()? >> 4 {
            15 => self.number().filter(|count| *count <= ELEMENTS_MAX)?,
            short => short.into(),
        };
        // For each enclosing group: the number of its unread children, and the length of its path.
        let (mut groups, mut paths_bytes) = (Vec::<(u64, u64)>::new(), 0);
        for _ in 0..count {
            while groups.pop_if(|(unread, _)| *unread == 0).is_some() {}
            let before = self.0.len();
            let (children, mut path_bytes) = (self.children()?, (before - self.0.len()) as u64);
            if let Some((unread, outer_bytes)) = groups.last_mut() {
                (*unread, path_bytes) = (*unread - 1, path_bytes + *outer_bytes);
            }
            groups.push((children, path_bytes));
            paths_bytes += path_bytes;
            (groups.len() <= LEVELS_MAX && paths_bytes <= PATHS_BYTES_MAX).then_some(())?;
        }
        Some(())
    }

    /// Takes an element, and returns the number of its children.
    fn children(&mut self) -> Option<u64> {
        let (mut last, mut children) = (0, 0);
        while let Some((id, kind)) = self.field(last)? {
            last = id;
            match (id, kind) {
                (CHILDREN, I32) => children = self.number()? >> 1,
                (NAME, BINARY) | (LOGICAL_TYPE, STRUCT) | (1..NAME | 6..LOGICAL_TYPE, I32) | (11.., _) => {
                    self.skip(kind, 0)?
                }
                _ => return None,
            }
        }
        Some(children)
    }

    fn skip(&mut self, kind: u8, depth: usize) -> Option<()> {
        match kind {
            TRUE | FALSE => {}
            I8 => _ = self.byte()?,
            I16 | I32 | I64 => _ = self.number()?,
            BINARY => {
                let length = usize::try_from(self.number()?).ok()?;
                self.0 = self.0.get(length..)?;
            }
            STRUCT if depth < LEVELS_MAX => {
                while let Some((_, kind)) = self.field(0)? {
                    self.skip(kind, depth + 1)?;
                }
            }
            _ => return None,
        }
        Some(())
    }

    /// Takes the id and the type of a struct's next field, or else its end.
    fn field(&mut self, last: u64) -> Option<Option<(u64, u8)>> {
        let byte = self.byte()?;
        Some(match (byte >> 4, byte & 15) {
            (_, 0) => None,
            (0, kind) => Some((self.number().filter(|id| *id <= u16::MAX.into())? >> 1, kind)),
            (distance, kind) => Some((last + u64::from(distance), kind)),
        })
    }

    fn number(&mut self) -> Option<u64> {
        take_unsigned(&mut self.0)
    }

    fn byte(&mut self) -> Option<u8> {
        self.0.split_off_first().copied()
    }
}

/// Returns the length that a page's header states for its content after decompression.
pub fn stated_page_bytes(header: &[u8]) -> Option<u64> {
    let mut thrift = Thrift(header);
    (thrift.field(0)? == Some((1, I32)) && thrift.number().is_some() && thrift.field(1)? == Some((2, I32)))
        .then_some(())?;
    let (bytes, mut last) = (thrift.number()? >> 1, 2);
    // The library would take the last one of a field that is there twice.
    while let Some((id, kind)) = thrift.field(last)? {
        let is_expected = id > last && matches!((id, kind), (3 | 4, I32) | (5..=8, STRUCT) | (9.., _));
        is_expected.then(|| thrift.skip(kind, 0))??;
        last = id;
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_may_state_its_length_only_once() {
        let start = b"\x15\x00\x15\x08\x15\x0c\x2c\x15\x02\x15\x00\x15\x06\x15\x06\x00";
        assert_eq!(stated_page_bytes(&[start, &b"\x00"[..]].concat()), Some(4));
        assert_eq!(stated_page_bytes(&[start, &b"\x05\x04\xfe\xff\xff\xff\x0f\x00"[..]].concat()), None);
    }

    #[test]
    fn a_long_name_may_not_have_many_columns_below_it() {
        // A root with a name of 2 MiB, and this many columns.
        let schema = |columns: u8| {
            let root = [&b"\x48\x80\x80\x80\x01"[..], &vec![b'g'; 1 << 21], &[0x15, columns * 2, 0]].concat();
            [&[0x15, 2, 0x19, 0xfc, columns + 1][..], &root, &b"\x48\x01a\x00".repeat(columns.into())].concat()
        };
        assert!(Thrift(&schema(10)).check_schema().is_some());
        assert!(Thrift(&schema(40)).check_schema().is_none());
    }
}

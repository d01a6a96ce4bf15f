//! Splits a module or a component into its sections and writes them again, without decoding their content.

use wasm_encoder::Encode;
use wasmparser::{BinaryReader, BinaryReaderError};

pub(super) type Parsed<T> = Result<T, BinaryReaderError>;

/// A section of a binary: its number and its content.
pub(super) type RawSection<'a> = (u8, &'a [u8]);

/// Size of a binary's magic number and version.
const HEADER_BYTES: usize = 8;

/// Splits a binary into its header and its sections.
pub(super) fn sections(binary: &[u8]) -> Parsed<(&[u8], Vec<RawSection<'_>>)> {
    let mut reader = BinaryReader::new(binary, 0);
    Ok((reader.read_bytes(HEADER_BYTES)?, read_sections(reader)?))
}

/// Reads sections, or the subsections of a name section, up to the reader's end.
pub(super) fn read_sections(mut reader: BinaryReader<'_>) -> Parsed<Vec<RawSection<'_>>> {
    let mut sections = Vec::new();
    while !reader.eof() {
        let id = reader.read_u8()?;
        let length = reader.read_var_u32()?;
        sections.push((id, reader.read_bytes(length as usize)?));
    }
    Ok(sections)
}

/// Appends a section.
pub(super) fn push(binary: &mut Vec<u8>, id: u8, content: &[u8]) {
    binary.push(id);
    content.encode(binary);
}

pub(super) fn encoded(value: &(impl Encode + ?Sized)) -> Vec<u8> {
    let mut bytes = Vec::new();
    value.encode(&mut bytes);
    bytes
}

/// Appends encoded items to an encoded list, which starts with its item count.
pub(super) fn with_more(list: &[u8], items: &[Vec<u8>]) -> Parsed<Vec<u8>> {
    let mut reader = BinaryReader::new(list, 0);
    // Only a name section can claim so many items that the sum overflows, and nobody relies on that count.
    let mut longer = encoded(&reader.read_var_u32()?.saturating_add(items.len() as u32));
    longer.extend_from_slice(reader.read_bytes(reader.bytes_remaining())?);
    items.iter().for_each(|item| longer.extend_from_slice(item));
    Ok(longer)
}

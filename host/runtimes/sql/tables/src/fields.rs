//! The edge format `fields`, without copies, and with fields that need not be text.

use sql_scalar::Span;

const MALFORMED: &str = "its list of fields is malformed";

pub struct Fields<'a> {
    ends: &'a [[u8; 4]],
    bytes: Span<'a>,
}

impl<'a> Fields<'a> {
    pub fn parse(record: &'a [u8]) -> Result<Self, String> {
        Ok(Self::within(Span::of(record))?)
    }

    #[inline(always)]
    pub fn within(record: Span<'a>) -> Result<Self, &'static str> {
        let (count, rest) = record.bytes().split_first_chunk().ok_or(MALFORMED)?;
        let ends = rest.as_chunks().0.get(..u32::from_le_bytes(*count) as usize).ok_or(MALFORMED)?;
        Ok(Self { ends, bytes: record.part(4 + 4 * ends.len(), record.len()) })
    }

    pub fn count(&self) -> usize {
        self.ends.len()
    }

    #[inline(always)]
    pub fn span(&self, index: usize) -> Option<Span<'a>> {
        let end_of = |index: usize| self.ends.get(index).map(|end| u32::from_le_bytes(*end) as usize);
        let end = end_of(index).filter(|end| *end <= self.bytes.len())?;
        let start = index.checked_sub(1).map_or(Some(0), end_of).filter(|start| *start <= end)?;
        Some(self.bytes.part(start, end))
    }

    pub fn get(&self, index: usize) -> Result<&'a [u8], &'static str> {
        self.span(index).map(Span::bytes).ok_or(MALFORMED)
    }
}

/// Appends a record, whose fields `write` appends by their index.
pub fn write(
    count: usize,
    out: &mut Vec<u8>,
    mut write: impl FnMut(usize, &mut Vec<u8>) -> Result<(), String>,
) -> Result<(), String> {
    out.extend((count as u32).to_le_bytes());
    let ends = out.len();
    let start = ends + 4 * count;
    out.resize(start, 0);
    for index in 0..count {
        write(index, out)?;
        let end = (out.len() - start) as u32;
        out[ends + 4 * index..][..4].copy_from_slice(&end.to_le_bytes());
    }
    Ok(())
}

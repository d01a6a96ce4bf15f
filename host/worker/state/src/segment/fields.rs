//! Reads a part of a segment field by field.

use super::error::SegmentFault;

pub(super) struct Fields<'a> {
    /// The unread rest.
    pub bytes: &'a [u8],
    pub part: &'static str,
    pub offset: u64,
}

impl<'a> Fields<'a> {
    pub fn malformed(&self, reason: &'static str) -> SegmentFault {
        SegmentFault::Malformed { part: self.part, offset: self.offset, reason }
    }

    pub fn take(&mut self, len: usize) -> Result<&'a [u8], SegmentFault> {
        let (taken, rest) = self.bytes.split_at_checked(len).ok_or_else(|| self.malformed("it is truncated"))?;
        self.bytes = rest;
        Ok(taken)
    }

    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], SegmentFault> {
        let (taken, rest) = self.bytes.split_first_chunk().ok_or_else(|| self.malformed("it is truncated"))?;
        self.bytes = rest;
        Ok(*taken)
    }

    pub fn flag(&mut self) -> Result<bool, SegmentFault> {
        match self.array::<1>()? {
            [0] => Ok(false),
            [1] => Ok(true),
            _ => Err(self.malformed("a flag is neither 0 nor 1")),
        }
    }

    pub fn u16(&mut self) -> Result<u16, SegmentFault> {
        self.array().map(u16::from_le_bytes)
    }

    pub fn u32(&mut self) -> Result<u32, SegmentFault> {
        self.array().map(u32::from_le_bytes)
    }

    pub fn u64(&mut self) -> Result<u64, SegmentFault> {
        self.array().map(u64::from_le_bytes)
    }

    /// Reads the number of elements of a list, each of which has at least `bytes_min` bytes.
    pub fn count(&mut self, bytes_min: usize) -> Result<usize, SegmentFault> {
        let count = self.u32()? as usize;
        if count > self.bytes.len() / bytes_min {
            return Err(self.malformed("a list is longer than the remaining bytes"));
        }
        Ok(count)
    }
}

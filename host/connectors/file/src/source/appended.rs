//! Recognises a new version of a text file that only adds to the old one, in any store. All functions block.

use millrace_connector_api::ConnectorError;

use super::split::FileSplit;
use crate::file_system::{FileSystems, Found};
use crate::text::mark::{Fingerprint, MARK_BYTES, Mark};

/// Returns the fingerprint of a file's first `length` bytes.
pub fn fingerprint(systems: &FileSystems, file: &Found, length: u64) -> Result<Fingerprint, ConnectorError> {
    let input = systems.of(&file.path).open(file)?;
    let count = length.min(MARK_BYTES as u64);
    let mark = |position: u64| input.read_at(position - count, count as usize).map(|text| Mark::after(&text, position));

    let head = mark(count)?;
    let end = if length == count { head } else { mark(length)? };
    Ok(Fingerprint { head, end })
}

/// Returns what stands in for a fingerprint that could not be read. Empty files are never planned, so no real one equals it.
pub fn placeholder() -> Fingerprint {
    Fingerprint { head: Mark::bare(0), end: Mark::bare(0) }
}

pub fn is_placeholder(fingerprint: &Fingerprint) -> bool {
    fingerprint.end.position == 0
}

/// Returns whether a file is longer than an earlier version, and begins with it.
pub fn extends(systems: &FileSystems, file: &Found, earlier: &Fingerprint) -> Result<bool, ConnectorError> {
    let length = earlier.end.position;
    Ok(file.bytes > length && fingerprint(systems, file, length)? == *earlier)
}

/// Returns the present version of a split's file, if data has been appended to it. The split must then be read from that
/// version, because later splits cover only the appended data.
pub fn longer_version(systems: &FileSystems, split: &FileSplit) -> Result<Option<Found>, ConnectorError> {
    let (Some(planned), Some(marks)) = (&split.once, &split.origin.marks) else { return Ok(None) };
    let Some(present) = systems.of(&planned.path).look(&planned.path)? else { return Ok(None) };
    Ok(extends(systems, &present, &marks.fingerprint)?.then_some(present))
}

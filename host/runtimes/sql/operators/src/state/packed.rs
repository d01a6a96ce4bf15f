//! A small sorted map in one buffer, which is also how it is stored.
//!
//! An entry is the lengths of its key and its value in two bytes each, its expiry in eight, the key and the value.

use std::ops::Range;

use millrace::Result;

use super::backend::Stored;
use super::entry::{Place, length_of};
use super::keys::compare;
use crate::codec::{damaged, take};

/// A change of one entry reads and writes up to this many bytes.
const BYTES_MAX: usize = 4096;
/// A search passes up to this many entries.
const ENTRIES_MAX: usize = 32;
const HEADER_BYTES: usize = 12;

#[inline(always)]
pub(super) fn place_at(bytes: &[u8], start: usize) -> Option<Place> {
    let header = &mut &bytes.get(start..)?.first_chunk::<HEADER_BYTES>()?[..];
    let key = start + HEADER_BYTES..start + HEADER_BYTES + usize::from(u16::from_le_bytes(take(header)?));
    let end = key.end + usize::from(u16::from_le_bytes(take(header)?));
    Some(Place { key, end, expiry: i64::from_le_bytes(take(header)?) })
}

#[inline(always)]
pub(super) fn places(bytes: &[u8]) -> impl Iterator<Item = Place> {
    let mut start = 0;
    std::iter::from_fn(move || place_at(bytes, start).inspect(|place| start = place.end))
}

/// Returns all bytes of an entry.
#[inline(always)]
pub(super) fn extent(place: &Place) -> Range<usize> {
    place.key.start - HEADER_BYTES..place.end
}

/// Checks a map of the host. The expiry of the whole map overrides those of its live entries if an upgrade has changed the
/// time to live.
pub(super) fn check(&Stored { expiry, ttl_end_ms, .. }: &Stored<'_>, bytes: &mut [u8]) -> Result<()> {
    let mut start = 0;
    while let Some(place) = place_at(bytes, start) {
        if expiry == i64::MAX && place.expiry > ttl_end_ms || expiry < place.expiry {
            bytes[place.key.start - size_of::<i64>()..place.key.start].copy_from_slice(&expiry.to_le_bytes());
        }
        start = place.end;
    }
    if start == bytes.len() { Ok(()) } else { Err(damaged()) }
}

/// Returns the bytes of a key's entry, or the empty range where it belongs.
pub(super) fn find(bytes: &[u8], key: &[u8]) -> Range<usize> {
    for place in places(bytes) {
        let order = compare(&bytes[place.key.clone()], key);
        if order.is_ge() {
            return extent(&place).start..if order.is_eq() { place.end } else { extent(&place).start };
        }
    }
    bytes.len()..bytes.len()
}

pub(super) fn is_full(bytes: &[u8]) -> bool {
    places(bytes).nth(ENTRIES_MAX - 1).is_some()
}

/// Returns the header of an entry, if it fits beside this many other bytes.
#[inline(always)]
pub(super) fn header(others: usize, key: &[u8], value: &[&[u8]], expiry: i64) -> Option<[u8; HEADER_BYTES]> {
    let mut header = [0; HEADER_BYTES];
    header[..4].copy_from_slice(&(key.len() as u32 | (length_of(value) as u32) << 16).to_le_bytes());
    header[4..].copy_from_slice(&expiry.to_le_bytes());
    (others + HEADER_BYTES + key.len() + length_of(value) <= BYTES_MAX).then_some(header)
}

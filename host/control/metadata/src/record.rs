//! The encoding of log entries, votes and pieces of snapshots.
//!
//! A record is a version byte, the XXH3 of the payload seeded with the record's position and version (8 bytes,
//! little-endian), and the payload. The position is part of the checksum, so that a misplaced record is noticed.
//!
//! Up to version 11 a payload was postcard. Now it is [`NAMED`], followed by the value with its field names. The payload
//! tells its own encoding, since the state of an old snapshot is passed on to other members as it is.

use millrace_types::named::{self, CodecError};
use serde::Serialize;
use serde::de::DeserializeOwned;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The version that is written. Early versions did not store members, job requirements, or which watermarks depend on
/// time.
pub(crate) const VERSION: u8 = 12;

/// No payload of postcard begins like this: each begins with a number or a tag, and this is too long for either.
const NAMED: [u8; 10] = [0xff; 10];

/// The oldest version that can be read. Its log entries need no conversion, but its state lacks the newest fields
/// ([`missing_fields`]).
const VERSION_MIN: u8 = 6;

/// Returns the bytes to append to a state of an older version: the defaults of the missing fields. Version 7 added
/// access data, version 8 usage and grants, version 9 brokers, version 10 the rule for tokens, and version 11 new records
/// of tenants, tokens and removed tenants.
pub(crate) fn missing_fields(record: &[u8]) -> &'static [u8] {
    match record.first() {
        Some(6) => &[0; 9],
        Some(7) => &[0; 7],
        Some(8) => &[0; 5],
        Some(9) => &[0; 4],
        Some(10) => &[0; 3],
        _ => &[],
    }
}

const HEADER_BYTES: usize = 1 + 8;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RecordError {
    #[error("it has version {0}")]
    Newer(u8),
    #[error("it has version {0}")]
    Older(u8),
    #[error("{0}")]
    Damaged(String),
}

/// The version is part of the checksum, so that a flipped bit cannot turn a record into one of another version.
fn seed(version: u8, place: u64) -> u64 {
    place ^ u64::from(version).rotate_right(8)
}

/// Returns the record with this payload for this position.
pub(crate) fn seal(place: u64, payload: &[u8]) -> Vec<u8> {
    let mut record = Vec::with_capacity(HEADER_BYTES + payload.len());
    record.push(VERSION);
    record.extend_from_slice(&xxh3_64_with_seed(payload, seed(VERSION, place)).to_le_bytes());
    record.extend_from_slice(payload);
    record
}

/// Encodes a value as the record for this position.
pub(crate) fn encode<T: Serialize>(place: u64, value: &T) -> Result<Vec<u8>, CodecError> {
    Ok(seal(place, &encode_payload(value)?))
}

pub(crate) fn encode_payload<T: Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
    let mut payload = NAMED.to_vec();
    named::write(value, &mut payload).map(|()| payload)
}

/// Decodes the value of the record at this position.
pub(crate) fn decode<T: DeserializeOwned>(place: u64, record: &[u8]) -> Result<T, RecordError> {
    decode_payload(open(place, record)?)
}

/// Decodes a value, which has to use all of the bytes.
pub(crate) fn decode_payload<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, RecordError> {
    if let Some(value) = bytes.strip_prefix(&NAMED) {
        return named::decode(value).map_err(|cause| RecordError::Damaged(cause.to_string()));
    }
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Ok(value),
        Ok((_, rest)) => Err(RecordError::Damaged(format!("{} bytes are left over", rest.len()))),
        Err(cause) => Err(RecordError::Damaged(cause.to_string())),
    }
}

/// Decodes a struct that has only the first fields of the one that was encoded.
pub(crate) fn decode_beginning<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    match bytes.strip_prefix(&NAMED) {
        Some(value) => named::decode(value).ok(),
        None => postcard::take_from_bytes(bytes).ok().map(|(value, _)| value),
    }
}

/// Checks the record at this position and returns its payload.
pub(crate) fn open(place: u64, record: &[u8]) -> Result<&[u8], RecordError> {
    let damaged = |how: &str| Err(RecordError::Damaged(how.to_owned()));
    let Some((&version, rest)) = record.split_first() else { return damaged("it is empty") };
    match version {
        0 => return damaged("it has no version"),
        VERSION_MIN..=VERSION => {}
        newer if newer > VERSION => return Err(RecordError::Newer(newer)),
        older => return Err(RecordError::Older(older)),
    }
    let Some((checksum, payload)) = rest.split_first_chunk::<8>() else { return damaged("it is truncated") };
    if u64::from_le_bytes(*checksum) != xxh3_64_with_seed(payload, seed(version, place)) {
        return damaged("its checksum does not match");
    }
    Ok(payload)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_record_is_read_back_at_its_place_and_no_other(place: u64, other: u64, payload: Vec<u8>) {
            let record = seal(place, &payload);
            prop_assert_eq!(open(place, &record), Ok(&payload[..]));
            prop_assume!(place != other);
            prop_assert!(open(other, &record).is_err());
        }

        #[test]
        fn a_changed_record_is_found_out(payload: Vec<u8>, at: prop::sample::Index, bit in 0u8..8) {
            let mut record = seal(7, &payload);
            let at = at.index(record.len());
            record[at] ^= 1 << bit;
            prop_assert!(open(7, &record).is_err());
            record.truncate(at);
            prop_assert!(open(7, &record).is_err());
        }
    }
}

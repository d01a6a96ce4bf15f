//! Decodes the replication stream: its frames, and version 1 of the messages of `pgoutput` in them.

use bytes::{Buf, BufMut, Bytes};

use super::lsn::Lsn;
use crate::client::{Message, take, take_text};
use crate::error::{Error, Result};

/// PostgreSQL counts time from the year 2000.
pub const EPOCH_MS: i64 = 946_684_800_000;

/// The length of a row's change or a table's description up to and including the table's id.
pub const TABLE_HEADER_BYTES: usize = 30;

pub enum Frame<'a> {
    /// All transactions that committed before this place have been sent.
    Keepalive(Lsn),
    Begin(Transaction),
    /// With the place after the commit.
    Commit(Lsn),
    /// Precedes the first change of a table, and the first after its columns may have changed.
    Relation {
        oid: u32,
        /// As in `pg_class.relreplident`.
        identity: u8,
        columns: Vec<RelationColumn<'a>>,
    },
    Change(Change<'a>),
    Other,
}

#[derive(Debug, Clone, Copy)]
pub struct Transaction {
    pub id: u32,
    pub committed_at: Lsn,
    /// Milliseconds since 1970.
    pub time_ms: i64,
}

#[derive(Clone, Copy)]
pub struct RelationColumn<'a> {
    pub name: &'a str,
    pub type_oid: u32,
    pub type_modifier: i32,
    /// Whether it is part of the replica identity.
    pub identifies: bool,
}

pub enum Change<'a> {
    /// An insert has only the new row, and a delete only the old one. An update may lack the old one.
    Row {
        oid: u32,
        old: Option<Tuple<'a>>,
        new: Option<Tuple<'a>>,
        is_insert: bool,
    },
    Truncate(Vec<u32>),
}

impl Change<'_> {
    pub fn tables(&self) -> &[u32] {
        match self {
            Self::Row { oid, .. } => std::slice::from_ref(oid),
            Self::Truncate(oids) => oids,
        }
    }

    /// Returns whether its frame has ended after [`TABLE_HEADER_BYTES`].
    pub fn is_header_only(&self) -> bool {
        matches!(self, Self::Row { old: None, new: None, .. })
    }

    pub fn table_of_row(&self) -> Option<u32> {
        if let Self::Row { oid, .. } = self { Some(*oid) } else { None }
    }
}

pub type Tuple<'a> = Vec<Value<'a>>;

/// The old and the new row of a change.
pub type Rows<'a> = (Option<&'a [Value<'a>]>, Option<&'a [Value<'a>]>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Value<'a> {
    Null,
    Text(&'a [u8]),
    /// A large value that an update has left as it was.
    Unchanged,
    /// A column of an old row that is not part of the replica identity.
    NotSent,
}

/// Returns the frame in a message of the replication connection.
pub fn frame_of(message: Message) -> Result<Bytes> {
    if message.tag != b'd' {
        return Err(std::io::Error::other("the server closed the replication stream").into());
    }
    Ok(message.body)
}

pub fn decode(mut rest: &[u8]) -> Result<Frame<'_>> {
    let rest = &mut rest;
    match rest.try_get_u8()? {
        b'k' => return Ok(Frame::Keepalive(Lsn(rest.try_get_u64()?))),
        // Two places and a time, which say nothing about the order of commits.
        b'w' => take(rest, 24)?,
        _ => return Err(Error::Protocol("unknown replication frame type")),
    };
    Ok(match rest.try_get_u8()? {
        b'B' => {
            let (committed_at, time_us) = (Lsn(rest.try_get_u64()?), rest.try_get_i64()?);
            Frame::Begin(Transaction {
                id: rest.try_get_u32()?,
                committed_at,
                time_ms: time_us.div_euclid(1_000) + EPOCH_MS,
            })
        }
        b'C' => {
            let _flags_and_place = take(rest, 9)?;
            Frame::Commit(Lsn(rest.try_get_u64()?))
        }
        b'R' => relation(rest)?,
        kind @ (b'I' | b'U' | b'D') => Frame::Change(row(rest, kind == b'I')?),
        b'T' => {
            let (count, _options) = (rest.try_get_u32()?, rest.try_get_u8()?);
            Frame::Change(Change::Truncate((0..count).map(|_| rest.try_get_u32()).collect::<Result<_, _>>()?))
        }
        // A type, or the origin of a transaction.
        b'Y' | b'O' => Frame::Other,
        _ => return Err(Error::Protocol("unknown replication message type")),
    })
}

fn relation<'a>(rest: &mut &'a [u8]) -> Result<Frame<'a>> {
    let oid = rest.try_get_u32()?;
    let _names = [take_text(rest)?, take_text(rest)?];
    let identity = rest.try_get_u8()?;
    let mut columns = Vec::new();
    for _ in 0..rest.try_get_u16()? {
        let (flags, name) = (rest.try_get_u8()?, take_text(rest)?);
        columns.push(RelationColumn {
            name,
            type_oid: rest.try_get_u32()?,
            type_modifier: rest.try_get_i32()?,
            identifies: flags & 1 != 0,
        });
    }
    Ok(Frame::Relation { oid, identity, columns })
}

fn row<'a>(rest: &mut &'a [u8], is_insert: bool) -> Result<Change<'a>> {
    let (oid, mut old, mut new) = (rest.try_get_u32()?, None, None);
    while let Ok(kind) = rest.try_get_u8() {
        match kind {
            b'N' => new = Some(tuple(rest, Value::Null)?),
            b'O' => old = Some(tuple(rest, Value::Null)?),
            // No column of a key is null.
            b'K' => old = Some(tuple(rest, Value::NotSent)?),
            _ => return Err(Error::Protocol("a row has an unknown kind")),
        }
    }
    Ok(Change::Row { oid, old, new, is_insert })
}

fn tuple<'a>(rest: &mut &'a [u8], null: Value<'a>) -> Result<Tuple<'a>> {
    let count = rest.try_get_u16()?;
    let mut values = Vec::with_capacity(count.into());
    for _ in 0..count {
        values.push(match rest.try_get_u8()? {
            b'n' => null,
            b'u' => Value::Unchanged,
            b't' => {
                let length = rest.try_get_u32()?;
                Value::Text(take(rest, length as usize)?)
            }
            _ => return Err(Error::Protocol("a value has an unknown kind")),
        });
    }
    Ok(values)
}

/// Returns a copy of a frame in which `convert` has replaced the names and values that [`decode`] reads.
pub fn convert_texts(frame: &[u8], convert: impl FnMut(&[u8]) -> Vec<u8>) -> Result<Vec<u8>> {
    let Some((header, rest)) = frame.split_first_chunk::<TABLE_HEADER_BYTES>() else { return Ok(frame.to_vec()) };
    let mut out = header.to_vec();
    match header {
        [b'w', .., b'R', _, _, _, _] => convert_names(rest, convert, &mut out)?,
        [b'w', .., b'I' | b'U' | b'D', _, _, _, _] => convert_values(rest, convert, &mut out)?,
        _ => out.extend_from_slice(rest),
    }
    Ok(out)
}

fn convert_names(mut rest: &[u8], mut convert: impl FnMut(&[u8]) -> Vec<u8>, out: &mut Vec<u8>) -> Result<()> {
    let mut convert_name = |rest: &mut &[u8], out: &mut Vec<u8>| -> Result<()> {
        let length = rest.iter().take_while(|byte| **byte != 0).count();
        out.extend(convert(take(rest, length)?));
        out.push(rest.try_get_u8()?);
        Ok(())
    };

    // The schema and the table, then the replica identity and the number of columns.
    convert_name(&mut rest, out)?;
    convert_name(&mut rest, out)?;
    out.extend_from_slice(take(&mut rest, 3)?);

    while let Ok(flags) = rest.try_get_u8() {
        out.push(flags);
        convert_name(&mut rest, out)?;
        let type_and_modifier = take(&mut rest, 8)?;
        out.extend_from_slice(type_and_modifier);
    }
    Ok(())
}

fn convert_values(mut rest: &[u8], mut convert: impl FnMut(&[u8]) -> Vec<u8>, out: &mut Vec<u8>) -> Result<()> {
    while let Ok(kind) = rest.try_get_u8() {
        let values = tuple(&mut rest, Value::Null)?;
        out.push(kind);
        out.put_u16(values.len() as u16);

        for value in values {
            match value {
                Value::Null | Value::NotSent => out.push(b'n'),
                Value::Unchanged => out.push(b'u'),
                Value::Text(text) => {
                    let converted = convert(text);
                    out.push(b't');
                    out.put_u32(converted.len() as u32);
                    out.extend(converted);
                }
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn no_message_of_a_hostile_server_panics(
            kind in prop::sample::select(b"BCRIUDT".to_vec()),
            body in prop::collection::vec(prop::sample::select(b"\0\0\0\x01\xffNOKnut".to_vec()), 0..40),
        ) {
            let frame = [&[b'w'; 25][..], &[kind], &body].concat();
            prop_assert!(decode(&frame).is_err() || body.len() >= 4);
            if let Ok(converted) = convert_texts(&frame, <[u8]>::to_vec) {
                prop_assert_eq!(converted, frame);
            }
        }
    }
}

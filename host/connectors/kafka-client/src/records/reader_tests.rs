//! Tests of reading record batches.

use bytes::Bytes;

use super::{
    ATTRIBUTES_AT, Aborted, BatchWriter, CONTROL, COUNT_AT, CRC_AT, Compression, Fetched, HEADER_BYTES,
    LEADER_EPOCH_AT, LENGTH_AT, Record, Stamp, VERSION_AT,
};
use crate::error::KafkaError;

const ABORT: i16 = 0;
const COMMIT: i16 = 1;

fn fetch(bytes: Vec<u8>, offset: i64, aborted: Vec<Aborted>) -> Result<Option<Fetched>, KafkaError> {
    Fetched::new("partition 3".to_owned(), Bytes::from(bytes), offset, aborted)
}

fn with_checksum(mut batch: Vec<u8>) -> Vec<u8> {
    let crc = crc32c::crc32c(&batch[ATTRIBUTES_AT..]);
    batch[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
    batch
}

/// Removes all records, as compaction does with a producer's last batch.
fn emptied(mut batch: Vec<u8>) -> Vec<u8> {
    batch.truncate(HEADER_BYTES);
    batch[LENGTH_AT..LEADER_EPOCH_AT].copy_from_slice(&((HEADER_BYTES - LEADER_EPOCH_AT) as u32).to_be_bytes());
    batch[COUNT_AT..].fill(0);
    with_checksum(batch)
}

fn in_epoch(epoch: i32, mut batch: Vec<u8>) -> Vec<u8> {
    batch[LEADER_EPOCH_AT..VERSION_AT].copy_from_slice(&epoch.to_be_bytes());
    batch
}

fn batch(first_offset: i64, producer: i64, values: &[&str], compression: Compression) -> Vec<u8> {
    let mut writer = BatchWriter::new(compression, Vec::new());
    for (at, value) in values.iter().enumerate() {
        let headers = [(&b"h"[..], Some(&b"1"[..])), (b"none", None)];
        writer.append(1_000 + at as i64, Some(b"key"), Some(value.as_bytes()), headers.into_iter());
    }
    let stamp = Stamp { producer, epoch: 0, sequence: 0, is_transactional: producer >= 0 };
    let mut bytes = writer.finish(&stamp).unwrap().to_vec();
    bytes[..8].copy_from_slice(&first_offset.to_be_bytes());
    bytes
}

/// Returns the control batch that a broker writes at the end of a transaction.
fn marker(offset: i64, producer: i64, kind: i16) -> Vec<u8> {
    let mut writer = BatchWriter::new(Compression::None, Vec::new());
    let key = [&[0, 0][..], &kind.to_be_bytes()].concat();
    writer.append(0, Some(&key), Some(b"\0\0\0\0\0\0"), std::iter::empty());
    let mut bytes = writer.finish(&Stamp { producer, epoch: 0, sequence: 0, is_transactional: true }).unwrap().to_vec();
    bytes[..8].copy_from_slice(&offset.to_be_bytes());
    bytes[ATTRIBUTES_AT + 1] |= CONTROL as u8;
    with_checksum(bytes)
}

/// Reads all records, alternating between single reads and several at once.
fn read(fetched: &mut Fetched) -> Vec<(i64, String)> {
    let mut found = Vec::new();
    let mut add = |record: &Record<'_>| {
        found.push((record.offset, String::from_utf8(record.value.unwrap().to_vec()).unwrap()));
    };
    while let Some(record) = fetched.next_record().unwrap() {
        add(&record);
        let mut room = 2;
        let take = |record: Record<'_>| {
            room -= 1;
            if room >= 0 {
                add(&record);
            }
            room >= 0
        };
        if fetched.read_while(take).unwrap() {
            break;
        }
    }
    found
}

#[test]
fn records_come_back_with_all_that_they_have() {
    for compression in [Compression::None, Compression::Lz4] {
        let bytes = batch(100, -1, &["a", "", "c"], compression);
        let mut fetched = fetch(bytes, 101, Vec::new()).unwrap().unwrap();
        assert!(!fetched.read_while(|_| false).unwrap(), "one that is refused comes again");
        let record = fetched.next_record().unwrap().unwrap();
        assert_eq!((record.offset, record.timestamp), (101, 1_001), "the first one was read before");
        assert_eq!((record.key, record.value), (Some(&b"key"[..]), Some(&b""[..])));
        let headers: Vec<_> = record.headers.collect();
        assert_eq!(headers, [(&b"h"[..], Some(&b"1"[..])), (b"none", None)]);
        assert_eq!(read(&mut fetched), [(102, "c".to_owned())]);
        assert_eq!(fetched.next_offset(), 103);
    }
}

#[test]
fn records_of_aborted_transactions_are_skipped_until_their_end() {
    let none = Compression::None;
    let log = [
        batch(0, 7, &["gone"], none),
        batch(1, 8, &["kept"], none),
        marker(2, 7, ABORT),
        batch(3, 7, &["kept, too"], none),
        marker(4, 8, COMMIT),
        marker(5, 7, COMMIT),
    ];
    let aborted = vec![Aborted { first_offset: 0, producer: 7 }];
    let mut fetched = fetch(log.concat(), 0, aborted).unwrap().unwrap();
    assert_eq!(read(&mut fetched), [(1, "kept".to_owned()), (3, "kept, too".to_owned())]);
    assert_eq!(fetched.next_offset(), 6, "after the last marker");
}

#[test]
fn damage_is_an_error_and_a_part_of_a_batch_is_none() {
    let bytes = batch(0, -1, &["a", "b"], Compression::None);
    assert!(fetch(bytes[..bytes.len() - 1].to_vec(), 0, Vec::new()).unwrap().is_none());
    let mut damaged = bytes;
    *damaged.last_mut().unwrap() ^= 1;
    let error = fetch(damaged, 0, Vec::new()).unwrap().unwrap().next_record().unwrap_err();
    assert!(error.to_string().contains("offset 0 of partition 3 is damaged"), "{error}");
}

#[test]
fn batches_and_markers_that_compaction_has_emptied_are_passed() {
    let log = [
        emptied(batch(0, 7, &["a", "b"], Compression::Gzip)),
        emptied(marker(2, 7, ABORT)),
        batch(5, 7, &["kept"], Compression::None),
        emptied(marker(6, 7, COMMIT)),
        emptied(batch(9, -1, &["a", "b"], Compression::Zstd)),
    ];
    let mut fetched = fetch(log.concat(), 0, vec![Aborted { first_offset: 0, producer: 7 }]).unwrap().unwrap();
    assert_eq!(read(&mut fetched), [(5, "kept".to_owned())]);
    assert_eq!((fetched.next_offset(), fetched.end()), (11, 11));
}

#[test]
fn the_epoch_follows_the_records_that_were_read() {
    let log = [in_epoch(2, batch(0, -1, &["a", "b"], Compression::None)), in_epoch(5, marker(2, 7, COMMIT))];
    let mut fetched = fetch(log.concat(), 0, Vec::new()).unwrap().unwrap();
    assert_eq!((fetched.epoch(), fetched.last_epoch()), (None, Some(5)));
    fetched.next_record().unwrap();
    assert_eq!(fetched.epoch(), Some(2));
    read(&mut fetched);
    assert_eq!(fetched.epoch(), Some(5));
}

#[test]
fn a_message_of_an_old_format_is_refused_by_name_however_short_it_is() {
    let mut old = batch(1, -1, &["b"], Compression::None)[..35].to_vec();
    old[VERSION_AT] = 1;
    let log = [batch(0, -1, &["a"], Compression::None), old.clone()];
    assert_eq!(read(&mut fetch(log.concat(), 0, Vec::new()).unwrap().unwrap()), [(0, "a".to_owned())]);
    let error = fetch(old, 1, Vec::new()).unwrap_err().to_string();
    assert!(error.contains("offset 1 of partition 3 has format 1"), "{error}");
}

//! A stream whose objects are merged against what was appended to it.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::*;
use crate::object;
use crate::pack::{self, BLOCK_OBJECTS};

/// The first record, the timestamp and the lines of each object.
type Contents = Vec<(u64, Timestamp, Bytes)>;

/// One object in a hundred is too large for a pack.
fn lines_of(number: u64) -> Bytes {
    let padding = "x".repeat(if number % 100 == 7 { 5_000 } else { 0 });
    format!("{number}{padding}\n").repeat(1 + number as usize % 3).into()
}

async fn append(stream: &Arc<Stream>, numbers: std::ops::Range<u64>) {
    for number in numbers {
        stream.append(Some(number.into()), lines_of(number)).await.unwrap();
    }
}

async fn contents(stream: &Stream) -> Contents {
    let mut found = Vec::new();
    let mut from = stream.record().unwrap().start.record;
    while from < stream.end().record {
        for records in stream.wait_and_read(from).await.unwrap() {
            from = records.next;
            found.push((records.first, records.appended_at, records.lines));
        }
    }
    found
}

async fn merge_all(stream: &Stream) {
    for _ in 0..=stream.end().object / BLOCK_OBJECTS {
        stream.merge_next_block().await.unwrap();
    }
}

impl Stored {
    async fn with_objects(count: u64) -> (Self, Contents) {
        let stored = Self::new(None);
        append(&stored.open().await, 0..count).await;
        let unmerged = contents(&*stored.open().await).await;
        (stored, unmerged)
    }

    /// Opens the stream as a leader that takes the lease from all earlier ones.
    async fn take_over(&self) -> Arc<Stream> {
        let leader = Some(self.1.newest_leader.fetch_add(1, Ordering::Relaxed) + 1);
        self.open_with(Recorded { leader, ..self.1.clone() }).await
    }

    fn file(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    fn objects(&self) -> BTreeMap<u64, Vec<u8>> {
        let entries = self.0.path().read_dir().unwrap().map(Result::unwrap);
        let object = |entry: std::fs::DirEntry| {
            Some((entry.file_name().to_str()?.parse().ok()?, std::fs::read(entry.path()).ok()?))
        };
        entries.filter_map(object).collect()
    }
}

#[tokio::test]
async fn merging_changes_no_record_number_timestamp_or_key() {
    let (stored, unmerged) = Stored::with_objects(3 * BLOCK_OBJECTS).await;
    let merger = stored.open().await;
    let end = merger.end();
    merge_all(&merger).await;

    let left: Vec<u64> = stored.objects().into_keys().collect();
    assert_eq!(left[..7], [7, 107, 207, 307, 407, 507, 512], "the newest block and the large objects stay");
    for stream in [merger, stored.open().await] {
        assert_eq!(stream.end(), end);
        assert!(contents(&stream).await == unmerged);

        for (number, (first, _, lines)) in (0..).zip(&unmerged).step_by(17) {
            let repeated = stream.append(Some(number), lines.clone()).await.unwrap();
            assert!(matches!(repeated, Appended::Records { first: at, is_repeated: true, .. } if at == *first));

            let page = stream.wait_and_read_until(*first, first + 1).await.unwrap();
            assert!(page.len() == 1 && lines.starts_with(&page[0].lines));
        }
    }
}

#[tokio::test]
async fn the_quota_counts_about_what_merged_records_take_while_they_expire() {
    let (stored, unmerged) = Stored::with_objects(2 * BLOCK_OBJECTS + 1).await;
    let stream = stored.open().await;
    stream.expire_before(unmerged[20].1).await.unwrap();
    merge_all(&stream).await;

    for start in [20, 21, 255, 256, 300, 512] {
        stream.expire_before(unmerged[start].1).await.unwrap();
        assert!(contents(&stream).await == unmerged[start..]);
        assert_eq!(stored.file(&pack::path(0)).exists(), start < 256);

        let as_files = stored.objects().into_values().map(|file| millrace_types::stored_bytes(file.len() as u64));
        let packed = unmerged[start..512].iter().map(|(.., lines)| lines.len() as u64).filter(|bytes| *bytes < 4_096);
        let expected = as_files.sum::<u64>() + packed.map(|bytes| bytes + 16).sum::<u64>();
        assert_eq!([stream.bytes(), stored.open().await.bytes()], [expected; 2], "from {start}");
    }
    assert_eq!(stored.file("packs").read_dir().unwrap().count(), 0);

    append(&stream, 513..769).await;
    merge_all(&stream).await;
    assert_eq!(stream.bytes(), stored.open().await.bytes());
}

#[tokio::test]
async fn a_new_leader_completes_a_merge_that_was_stopped_at_any_step() {
    let (stored, unmerged) = Stored::with_objects(BLOCK_OBJECTS + 1).await;
    let files = stored.objects();
    merge_all(&*stored.open().await).await;
    let merged = stored.objects();

    // The pack is durable, and none, some or most of its objects are deleted.
    for deleted in [0, 1, 100, 255] {
        for (number, file) in files.range(deleted..) {
            std::fs::write(stored.file(&object::path(*number)), file).unwrap();
        }
        let successor = stored.open().await;
        assert!(contents(&successor).await == unmerged);

        merge_all(&successor).await;
        assert!(stored.objects() == merged, "after {deleted} deletions");
    }
}

#[tokio::test]
async fn a_former_leader_deletes_nothing_and_its_pack_is_used() {
    let (stored, unmerged) = Stored::with_objects(BLOCK_OBJECTS + 1).await;
    let former = stored.take_over().await;
    let current = stored.take_over().await;
    assert!(former.merge_next_block().await.is_err());
    assert_eq!(stored.objects().len(), unmerged.len());

    // This leader's own pack would begin later.
    current.expire_before(unmerged[10].1).await.unwrap();
    merge_all(&current).await;
    assert_eq!(stored.objects().len(), 3);
    assert!(contents(&current).await == unmerged[10..]);
    assert_eq!(current.bytes(), stored.open().await.bytes());
}

#[tokio::test]
async fn a_delayed_write_to_a_merged_number_is_neither_acknowledged_nor_read() {
    let stored = Stored::new(None);
    let former = stored.take_over().await;
    append(&former, 0..3).await;

    let current = stored.take_over().await;
    append(&current, 3..BLOCK_OBJECTS + 1).await;
    let unmerged = contents(&current).await;
    merge_all(&current).await;

    assert!(former.append(None, "delayed\n".into()).await.is_err());
    assert!(stored.objects().contains_key(&3));
    assert!(contents(&*stored.take_over().await).await == unmerged);
}

#[tokio::test]
async fn a_leader_that_has_not_seen_a_pack_finds_the_records_and_the_end() {
    let stored = Stored::new(None);
    let behind = stored.open().await;
    append(&stored.open().await, 0..BLOCK_OBJECTS + 1).await;
    let reader = stored.open().await;
    let unmerged = contents(&reader).await;
    merge_all(&*stored.open().await).await;

    assert!(contents(&reader).await == unmerged);
    behind.check_position(reader.end().record).await.unwrap();
    assert_eq!(behind.end(), reader.end());
}

#[tokio::test(flavor = "multi_thread")]
async fn appends_and_reads_continue_while_blocks_are_merged_in_the_background() {
    let stored = Stored::new(None);
    let stream = stored.open().await;
    stream.lock().is_merging = false;
    let count = 3 * BLOCK_OBJECTS + 1;

    let reading = async {
        while stream.end().object < count || stored.objects().contains_key(&(count - 2)) {
            // Forgets the newest records, so that they come from the storage.
            stream.recent.forget_before(u64::MAX);
            for (number, (.., lines)) in (0..).zip(contents(&stream).await) {
                assert_eq!(lines, lines_of(number));
            }
            tokio::task::yield_now().await;
        }
    };
    tokio::join!(append(&stream, 0..count), reading);
    assert_eq!(stored.1.writes.load(Ordering::Relaxed), count + 3);
}

#[tokio::test]
async fn a_slow_stream_keeps_its_objects() {
    let (stored, unmerged) = Stored::with_objects(BLOCK_OBJECTS + 1).await;
    stored.1.record.lock().unwrap().retention_ms = 1_000;
    merge_all(&*stored.open().await).await;
    assert_eq!(stored.objects().len(), unmerged.len());
    assert!(contents(&*stored.open().await).await == unmerged);
}

#[tokio::test]
async fn a_damaged_pack_is_an_error_and_never_other_records() {
    let (stored, _) = Stored::with_objects(BLOCK_OBJECTS + 1).await;
    merge_all(&*stored.open().await).await;
    let whole = Bytes::from(std::fs::read(stored.file(&pack::path(0))).unwrap());
    assert!(pack::Pack::decode(&whole, 0).is_ok() && pack::Pack::decode(&whole, 1).is_err());

    for at in (0..whole.len()).step_by(7) {
        let mut flipped = whole.to_vec();
        flipped[at] ^= 0x10;
        for damaged in [Bytes::from(flipped), whole.slice(..at)] {
            assert!(pack::Pack::decode(&damaged, 0).is_err(), "byte {at}");
        }
    }
}

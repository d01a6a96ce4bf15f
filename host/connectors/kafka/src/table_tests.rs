//! Tests when a table pauses because of what the brokers say about its topic.

use std::sync::Arc;
use std::time::Duration;

use millrace_connector_api::TaskLog;
use millrace_kafka::{Client, LogId, Settings, TOPIC_WAIT};
use tokio::time::Instant;

use crate::table::Table;
use crate::table_states::{self, Problems, SavedTable};
use crate::written_topic::{FoundTopic, WrittenTopic};

struct NoLog;

impl TaskLog for NoLog {
    fn line(&self, _text: &str) {}
}

fn found(id: Option<u8>, end_sum: Option<i64>) -> FoundTopic {
    FoundTopic { log: LogId { cluster: Some("cluster".into()), topic: id.map(|byte| [byte; 16]) }, end_sum }
}

fn described(saved: SavedTable) -> Table {
    let client = Client::new(Settings::new(Vec::new()));
    let mut table = Table::new(saved, "db.s.t".to_owned(), client, Arc::new(NoLog));
    table.key = Some(vec!["id".to_owned()]);
    table
}

fn table_with(topic: Option<WrittenTopic>) -> Table {
    let (schema, table) = ("s".to_owned(), "t".to_owned());
    described(SavedTable { schema, table, problems: Problems::default(), partitions: None, topic })
}

fn table_in_topic(id: Option<u8>) -> Table {
    table_with(Some(WrittenTopic::new(&found(id, None))))
}

fn restarted(table: &Table) -> Table {
    let mut committables = Vec::from_iter(table_states::encode(&[&table.saved]).unwrap());
    described(table_states::take(&mut committables).unwrap().remove(0))
}

#[test]
fn a_topic_with_another_id_pauses_its_table_also_after_a_restart() {
    let mut table = restarted(&table_in_topic(Some(1)));
    table.note_found(&found(Some(1), None));
    assert!(!table.is_paused());

    table.note_found(&found(Some(2), None));
    let reason = restarted(&table).saved.problems.pause.unwrap();
    assert!(reason.contains("created again") && reason.contains("mirror resync"), "{reason}");
}

#[test]
fn a_new_snapshot_accepts_the_new_topic() {
    let mut table = table_in_topic(Some(1));
    table.note_found(&found(Some(2), None));
    table.begin_snapshot();
    table.note_found(&found(Some(2), None));
    assert!(!table.is_paused());
}

#[test]
fn without_topic_ids_a_table_pauses_if_its_topic_ends_before_the_written_records() {
    for (end_sum, is_paused) in [(12, false), (11, true), (0, true)] {
        let mut table = table_in_topic(None);
        assert!(table.needs_offsets(&found(None, None).log));
        table.note_found(&found(None, Some(10)));

        let written = table.saved.topic.as_mut().unwrap();
        written.count_record();
        written.count_record();
        table.note_found(&found(None, Some(end_sum)));
        assert_eq!(table.is_paused(), is_paused, "{end_sum}");
    }
}

#[test]
fn a_table_of_an_earlier_release_adopts_a_topic_that_has_records() {
    for topic in [None, Some(WrittenTopic::unidentified())] {
        let mut table = table_with(topic);
        assert!(table.watches_topic() && table.needs_offsets(&found(Some(1), None).log));
        table.note_found(&found(Some(1), Some(5)));
        assert!(!table.is_paused() && !table.needs_offsets(&found(Some(1), None).log));

        table.note_found(&found(Some(2), None));
        assert!(table.is_paused());
    }
}

#[test]
fn a_table_of_an_earlier_release_pauses_if_its_records_are_gone() {
    let mut table = table_with(Some(WrittenTopic::unidentified()));
    table.note_found(&found(Some(1), Some(0)));
    assert!(table.is_paused());
}

#[test]
fn a_table_without_records_does_not_depend_on_its_topic() {
    let mut with_empty_topic = table_with(None);
    with_empty_topic.note_found(&found(Some(1), Some(0)));
    let mut without_topic = table_with(None);
    without_topic.note_missing(Instant::now());

    for table in [with_empty_topic, without_topic] {
        assert!(!table.is_paused() && !table.watches_topic());
    }
}

#[test]
fn a_missing_topic_pauses_its_table_only_if_the_brokers_keep_denying_it() {
    let mut table = table_in_topic(Some(1));
    let start = Instant::now();
    table.note_missing(start);
    table.note_no_answer();
    table.note_missing(start + TOPIC_WAIT);
    table.note_found(&found(Some(1), None));
    table.note_missing(start + 2 * TOPIC_WAIT);
    table.note_missing(start + 2 * TOPIC_WAIT + Duration::from_secs(1));
    assert!(!table.is_paused());

    table.note_missing(start + 3 * TOPIC_WAIT);
    assert!(table.saved.problems.pause.unwrap().contains("create the topic"));
}

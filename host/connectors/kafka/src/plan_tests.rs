//! Tests of fitting a savepoint's splits to new options and to the partitions that exist.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;

use millrace_connector_api::{ConnectorError, Saved};
use millrace_kafka::{LogId, Position, TopicPartition};

use super::plan::{Begin, Existing, Plan};
use super::source_options::SourceOptions;
use super::split::{Seen, Split, encode_position};

fn options(text: &str) -> SourceOptions {
    SourceOptions::parse(&format!(r#"{{{text}, "properties": {{"bootstrap.servers": "a:9092"}}}}"#)).unwrap()
}

fn of(topic: &str, partition: i32) -> TopicPartition {
    TopicPartition { topic: topic.into(), partition }
}

fn log(cluster: &str, topic: u8) -> LogId {
    LogId { cluster: Some(cluster.into()), topic: Some([topic; 16]) }
}

fn at(offset: i64) -> Position {
    Position { offset, epoch: Some(3), log: log("east", 1) }
}

fn existing(partitions: &[(&str, i32)], log: &LogId) -> Existing {
    partitions.iter().map(|(topic, partition)| (of(topic, *partition), log.clone())).collect()
}

/// Returns a savepoint at offset 40 of partition 0 of "a". A bounded source has also finished partition 1. Both end at
/// offset 100.
fn saved(text: &str) -> Saved {
    let options = options(text);
    let end = options.stop.as_ref().map(|_| at(100));
    let split = Split { of: of("a", 0), start: at(0), is_from_first: true, end: end.as_ref().map(|end| end.offset) };
    let mut partitions = BTreeMap::from([(of("a", 0), end.clone())]);
    partitions.extend(end.map(|end| (of("a", 1), Some(end))));
    let seen = Seen { subscription: options.subscription(), stop: options.stop_text(), partitions };
    let splits = vec![(split.encode().unwrap(), encode_position(&at(40)).unwrap())];
    Saved { splits, seen: Some(seen.encode().unwrap()) }
}

const ENDLESS: &str = r#""topics": ["a"]"#;
const BOUNDED: &str = r#""topics": ["a"], "stop": "latest""#;

fn revise(saved: &Saved, text: &str, partitions: &[(&str, i32)]) -> Result<Plan, ConnectorError> {
    Plan::revision(&existing(partitions, &log("east", 1)), saved, &options(text))
}

fn kept(plan: &Plan) -> Vec<(i64, Option<i64>)> {
    plan.kept.iter().map(|(split, position)| (position.as_ref().unwrap().offset, split.end)).collect()
}

#[test]
fn a_topic_that_the_options_no_longer_name_is_dropped_and_a_new_one_is_read_whole() {
    for text in [r#""topics": ["b"], "start": "latest""#, r#""topic-pattern": "b*""#] {
        let plan = revise(&saved(ENDLESS), text, &[("b", 0)]).unwrap();
        assert!(plan.kept.is_empty() && plan.seen.is_empty());
        assert_eq!(plan.new, BTreeMap::from([(of("b", 0), Begin::First)]));
        assert!(plan.notes.first().unwrap().contains("\"a\""));
    }
}

#[test]
fn stated_offsets_apply_only_to_partitions_without_a_position() {
    let text = r#""topics": ["a", "b"], "start": {"offsets": {"a:0": 7, "b:0": 8}}"#;
    let plan = revise(&saved(ENDLESS), text, &[("a", 0), ("a", 1), ("b", 0)]).unwrap();
    assert_eq!(kept(&plan), [(40, None)]);
    let stated = Begin::At(Position { epoch: None, ..at(8) });
    assert_eq!(plan.new, BTreeMap::from([(of("a", 1), Begin::First), (of("b", 0), stated)]));
}

#[test]
fn a_bounded_source_keeps_its_ends_and_reads_only_topics_that_the_user_added() {
    let plan = revise(&saved(BOUNDED), BOUNDED, &[("a", 0), ("a", 1), ("a", 2)]).unwrap();
    assert_eq!((kept(&plan), plan.new.len(), plan.seen.len()), (vec![(40, Some(100))], 0, 2));
    let pattern = r#""topic-pattern": "*", "stop": "latest""#;
    let all = [("a", 0), ("a", 1), ("a", 2), ("b", 0)];
    assert!(revise(&saved(pattern), pattern, &all).unwrap().new.is_empty());
    assert_eq!(revise(&saved(BOUNDED), pattern, &all).unwrap().new, BTreeMap::from([(of("b", 0), Begin::First)]));
}

#[test]
fn another_stop_continues_every_partition_where_it_was() {
    let plan = revise(&saved(BOUNDED), ENDLESS, &[("a", 0), ("a", 1)]).unwrap();
    assert_eq!(plan.new, BTreeMap::from([(of("a", 0), Begin::At(at(40))), (of("a", 1), Begin::At(at(100)))]));
    let plan = revise(&saved(ENDLESS), BOUNDED, &[("a", 0)]).unwrap();
    assert_eq!((plan.kept.len(), plan.new), (0, BTreeMap::from([(of("a", 0), Begin::At(at(40)))])));
}

#[test]
fn positions_of_another_log_are_refused_unless_an_option_says_how_to_continue() {
    let revise = |now: &LogId, more: &str| {
        Plan::revision(&existing(&[("a", 0)], now), &saved(ENDLESS), &options(&format!("{ENDLESS}{more}")))
    };
    for (now, what, option) in [(log("east", 2), "created again", "missing"), (log("west", 2), "west", "mirrored")] {
        let error = revise(&now, "").unwrap_err();
        assert!(error.to_string().contains(what) && error.remedy().unwrap().contains(option), "{error}");
        assert_eq!(revise(&now, r#", "missing": "earliest""#).unwrap().new[&of("a", 0)], Begin::First);
        assert_eq!(revise(&now, r#", "missing": "latest""#).unwrap().new[&of("a", 0)], Begin::Next);
    }
    let mirrored = r#", "mirrored": true"#;
    let moved = Position { offset: 40, epoch: None, log: log("west", 2) };
    assert_eq!(revise(&log("west", 2), mirrored).unwrap().kept[0].1, Some(moved));
    assert!(revise(&log("east", 2), mirrored).is_err(), "a topic that was created again is no mirror");
}

#[test]
fn a_deleted_topic_of_a_pattern_is_refused_or_forgotten() {
    let error = revise(&saved(ENDLESS), r#""topic-pattern": "*""#, &[("b", 0)]).unwrap_err();
    assert!(error.to_string().contains("\"a\" was deleted"), "{error}");
    let plan = revise(&saved(ENDLESS), r#""topic-pattern": "*", "missing": "earliest""#, &[("b", 0)]).unwrap();
    assert_eq!((plan.kept.len(), plan.seen.len(), plan.new.len()), (0, 0, 1));
}

#[test]
fn savepoints_of_version_1_restore_as_far_as_they_can_be_understood() {
    let v1 = |split: &[u8]| Saved { splits: vec![(split.to_vec(), 40i64.to_le_bytes().to_vec())], seen: None };
    let both = [("a", 0), ("a", 1)];
    let plan = revise(&v1(b"\x00\x01a\x00\x00\x00"), ENDLESS, &both).unwrap();
    assert_eq!((kept(&plan), plan.new), (vec![(40, None)], BTreeMap::from([(of("a", 1), Begin::First)])));
    let bounded = v1(b"\x00\x01a\x00\x00\x01\x64");
    let plan = revise(&bounded, BOUNDED, &both).unwrap();
    assert_eq!((kept(&plan), plan.new.len()), (vec![(40, Some(50))], 0));
    assert_eq!(revise(&bounded, ENDLESS, &both[..1]).unwrap().new[&of("a", 0)], Begin::At(Position::at(40)));
    assert!(revise(&bounded, ENDLESS, &both).is_err(), "nothing says where partition 1 ended");
    assert!(revise(&bounded, r#""topics": ["b"], "stop": "latest""#, &[("b", 0)]).is_err());
}

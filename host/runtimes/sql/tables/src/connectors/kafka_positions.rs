//! Which topics a Kafka table reads, and from where to where.

use serde_json::{Map, Value as Json};

use crate::native::Native;
use crate::options::Options;
use crate::table::TableError;

/// Returns the topics or their pattern, as a text.
pub fn copy_topics(options: &Options<'_>, source: &mut Native) -> Result<String, TableError> {
    if let Some(topics) = options.list("topic") {
        options.refuse("topic-pattern", "cannot be combined with 'topic'; remove one of them")?;
        let text = topics.join(";");
        source.set("topics", topics);
        return Ok(text);
    }
    let pattern =
        options.parsed("topic-pattern", "a regular expression with no operators but . .* .+ and \\.", wildcards)?;
    let pattern = pattern.ok_or_else(|| options.missing("topic"))?;
    source.set("topic-pattern", pattern.as_str());
    Ok(pattern)
}

/// Translates a regular expression to the host's wildcards, if they can say the same.
fn wildcards(expression: &str) -> Option<String> {
    let mut letters = expression.trim_start_matches('^').trim_end_matches('$').chars().peekable();
    let mut pattern = String::new();
    while let Some(letter) = letters.next() {
        match letter {
            '.' if letters.next_if_eq(&'*').is_some() => pattern.push('*'),
            '.' if letters.next_if_eq(&'+').is_some() => pattern.push_str("?*"),
            '.' => pattern.push('?'),
            '\\' => pattern.push(letters.next_if(|next| matches!(next, '.' | '-'))?),
            'a'..='z' | 'A'..='Z' | '0'..='9' | '-' | '_' => pattern.push(letter),
            _ => return None,
        }
    }
    Some(pattern)
}

pub fn copy_start(options: &Options<'_>, source: &mut Native) -> Result<(), TableError> {
    let modes = ["earliest-offset", "latest-offset", "group-offsets", "timestamp", "specific-offsets"];
    let mode = options.choice("scan.startup.mode", &modes)?;
    if mode == Some("group-offsets") {
        options.required("properties.group.id")?;
    }
    let has_group = options.text("properties.group.id").is_some();
    let resets_to_latest = options
        .text("properties.auto.offset.reset")
        .is_some_and(|to| ["latest", "largest", "end"].iter().any(|name| to.eq_ignore_ascii_case(name)));
    let word = match (mode, has_group, resets_to_latest) {
        (Some("latest-offset"), ..) | (None, false, true) => "latest",
        (Some("earliest-offset"), ..) | (_, false, _) => "earliest",
        (_, true, true) => "committed-or-latest",
        (_, true, false) => "committed",
    };
    source.set("start", position(options, "scan.startup", mode)?.unwrap_or_else(|| word.into()));
    Ok(())
}

/// Returns whether the source ends.
pub fn copy_stop(options: &Options<'_>, source: &mut Native) -> Result<bool, TableError> {
    let mode = options.choice("scan.bounded.mode", &["unbounded", "latest-offset", "timestamp", "specific-offsets"])?;
    let stop = position(options, "scan.bounded", mode)?.unwrap_or_else(|| "latest".into());
    let is_bounded = mode.is_some_and(|mode| mode != "unbounded");
    if is_bounded {
        source.set("stop", stop);
    }
    Ok(is_bounded)
}

/// Returns the position of a mode that has an option of its own.
fn position(options: &Options<'_>, prefix: &str, mode: Option<&str>) -> Result<Option<Json>, TableError> {
    let mut position = Json::Null;
    for (owner, name) in [("timestamp", "timestamp-millis"), ("specific-offsets", "specific-offsets")] {
        let key = format!("{prefix}.{name}");
        if mode != Some(owner) {
            options.refuse(&key, &format!("needs '{prefix}.mode' = '{owner}'"))?;
        } else if owner == "timestamp" {
            position["timestamp"] = options.number::<i64>(&key)?.ok_or_else(|| options.missing(&key))?.into();
        } else {
            let expected = "like 'partition:0,offset:42;partition:1,offset:300', for a table with one 'topic'";
            let offsets = options.parsed(&key, expected, |text| offsets(&options.list("topic")?, text))?;
            position["offsets"] = offsets.ok_or_else(|| options.missing(&key))?;
        }
    }
    Ok(position.is_object().then_some(position))
}

fn offsets(topics: &[&str], text: &str) -> Option<Json> {
    let [topic] = topics else { return None };
    let number = |text: &str, label: &str| text.trim().strip_prefix(label)?.trim().parse::<u64>().ok();
    let mut offsets = Map::new();
    for entry in text.split_terminator(';') {
        let (partition, offset) = entry.split_once(',')?;
        offsets.insert(format!("{topic}:{}", number(partition, "partition:")?), number(offset, "offset:")?.into());
    }
    Some(offsets.into())
}

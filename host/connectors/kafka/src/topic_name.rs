//! The rules for the names of topics. Brokers would refuse a name only when the first record is written.

use xxhash_rust::xxh3::xxh3_64;

/// Kafka's limit.
const CHARS_MAX: usize = 249;

fn is_legal(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '.' | '_' | '-')
}

fn is_valid(topic: &str) -> bool {
    (1..=CHARS_MAX).contains(&topic.len()) && topic.chars().all(is_legal) && !matches!(topic, "." | "..")
}

/// Returns `PREFIX.SCHEMA.TABLE`, or a valid name like it. A changed name always ends with a hash of the original, so
/// a table's topic does not depend on which other tables exist. Consumers rely on these names.
pub fn topic_of_table(prefix: &str, schema: &str, table: &str) -> String {
    let topic = format!("{prefix}.{schema}.{table}");
    if is_valid(&topic) {
        return topic;
    }

    let suffix = format!("-{:012x}", xxh3_64(topic.as_bytes()) >> 16);
    let replaced = topic.chars().map(|character| if is_legal(character) { character } else { '_' });
    replaced.take(CHARS_MAX - suffix.len()).chain(suffix.chars()).collect()
}

pub fn check_topic_name(option: &str, topic: &str) -> Result<(), String> {
    if is_valid(topic) {
        return Ok(());
    }
    Err(format!(
        "option \"{option}\": \"{topic:.CHARS_MAX$}\" is not a valid topic name: use up to {CHARS_MAX} ASCII letters, \
         digits, dots, underscores and dashes"
    ))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_table_gets_a_valid_topic_of_its_own() {
        assert_eq!(topic_of_table("shop", "public", "Order_Details"), "shop.public.Order_Details");

        let tables = ["Order Details", "Order_Details", "Order$Details", "订单", "客户"];
        for prefix in ["shop".to_owned(), "p".repeat(CHARS_MAX)] {
            let topics = BTreeSet::from(tables.map(|table| topic_of_table(&prefix, "public", table)));
            assert_eq!(topics.len(), tables.len());
            assert!(topics.iter().all(|topic| is_valid(topic)), "{topics:?}");
        }
    }
}

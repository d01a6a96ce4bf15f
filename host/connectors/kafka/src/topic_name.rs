//! Checks the names of topics in options. Brokers would refuse them only when the first record is written.

/// Kafka's limit.
const CHARS_MAX: usize = 249;

pub fn check_topic_name(option: &str, topic: &str) -> Result<(), String> {
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if (1..=CHARS_MAX).contains(&topic.len()) && topic.bytes().all(is_legal) && !matches!(topic, "." | "..") {
        return Ok(());
    }
    Err(format!(
        "option \"{option}\": \"{topic:.CHARS_MAX$}\" is not a valid topic name: use up to {CHARS_MAX} ASCII letters, \
         digits, dots, underscores and dashes"
    ))
}

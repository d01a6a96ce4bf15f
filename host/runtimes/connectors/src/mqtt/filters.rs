//! Tells which messages a source has asked for. A session also keeps the subscriptions of earlier jobs and other clients.

/// What brokers take as an instruction, and not as a part of the topic.
const PREFIXES: [&str; 2] = ["$queue/", "$exclusive/"];

/// The largest subscription identifier (3.8.2.1.2).
const ID_MAX: u32 = (1 << 28) - 1;

/// Returns a subscription identifier that stands for these filters. It marks their messages even if the broker renames topics.
pub fn id_of(filters: &[String]) -> u32 {
    let bytes = filters.iter().flat_map(|filter| filter.bytes().chain([0]));
    bytes.fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)) % ID_MAX + 1
}

pub fn matches(filter: &str, topic: &str) -> bool {
    let shared = filter.strip_prefix("$share/").and_then(|rest| Some(rest.split_once('/')?.1));
    let filter = shared.or_else(|| PREFIXES.iter().find_map(|prefix| filter.strip_prefix(prefix))).unwrap_or(filter);
    let is_hidden = topic.starts_with('$') && filter.starts_with(['+', '#']);
    !is_hidden && (matches_levels(filter, topic) || matches_levels(&with_slashes(filter), topic))
}

/// RabbitMQ takes a dot for a slash.
pub fn with_slashes(filter: &str) -> String {
    filter.replace('.', "/")
}

fn matches_levels(filter: &str, topic: &str) -> bool {
    let mut levels = topic.split('/');
    for wanted in filter.split('/') {
        match levels.next() {
            _ if wanted == "#" => return true,
            Some(level) if wanted == "+" || wanted == level => {}
            _ => return false,
        }
    }
    levels.next().is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_match_as_in_the_specification() {
        for (filter, topic) in
            [("a/#", "a"), ("a/#", "a/b/c"), ("a/+", "a/"), ("+/+", "/a"), ("$share/g/a/+", "a/b"), ("#", "/")]
        {
            assert!(matches(filter, topic), "{filter} {topic}");
        }
        for (filter, topic) in [
            ("a/+", "a"),
            ("a/+", "a/b/c"),
            ("+", "/a"),
            ("a", "A"),
            ("#", "$SYS/a"),
            ("a/#", "ab"),
            ("$share/a/b", "a/b"),
        ] {
            assert!(!matches(filter, topic), "{filter} {topic}");
        }
    }
}

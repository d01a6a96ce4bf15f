//! Turns `--from` and `--to`, with their options, into connectors.

use millrace_connector_registry::{OptionDescription, connectors};
use millrace_graph::NativeConnector;
use serde_json::{Map, Value, json};

/// The schemes of paths, as opposed to the names of connectors.
const PATH_SCHEMES: [&str; 4] = ["file", "files", "s3", "s3a"];

/// File formats that cannot be read as lines, so that a file's extension selects them.
const BINARY_FORMATS: [&str; 2] = ["parquet", "avro"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    From,
    To,
}

impl Side {
    pub(super) fn flag(self) -> &'static str {
        match self {
            Self::From => "--from",
            Self::To => "--to",
        }
    }

    fn connector_kind(self) -> &'static str {
        match self {
            Self::From => "source",
            Self::To => "sink",
        }
    }
}

/// Returns whether a value of `--from` or `--to` names files.
pub fn is_path_endpoint(endpoint: &str) -> bool {
    split_connector(endpoint).is_none()
}

/// Splits `CONNECTOR:TARGET`. Returns `None` for a path.
fn split_connector(endpoint: &str) -> Option<(&str, &str)> {
    let (connector, target) = endpoint.split_once(':')?;
    let is_name = connector.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'-');
    let is_path = PATH_SCHEMES.contains(&connector) && !target.is_empty();
    (is_name && !is_path).then_some((connector, target))
}

/// Returns the connector of an endpoint. Each of `settings` is `NAME=VALUE`.
pub(super) fn connector_of(side: Side, endpoint: &str, settings: &[&str]) -> Result<NativeConnector, String> {
    let flag = side.flag();
    let (name, mut options) = parse_endpoint(side, endpoint)?;

    let mut known = connectors();
    known.retain(|connector| connector.kind == side.connector_kind());
    let Some(described) = known.iter().find(|connector| connector.name == name) else {
        let names: Vec<&str> = known.iter().map(|connector| connector.name).collect();
        return Err(format!(
            "{flag} cannot use the connector \"{name}\": choose a path or one of {}",
            names.join(", ")
        ));
    };

    for setting in settings {
        let (name, text) = setting.split_once('=').ok_or_else(|| format!("{flag}-option must be NAME=VALUE"))?;
        let value = typed_value(&described.options, name, text);
        *slot_of(&mut options, &described.options, name) = value;
    }

    let is_missing = |name: &str| !name.contains('.') && options.get(name).is_none();
    if let Some(OptionDescription { name: option, description, .. }) =
        described.options.iter().find(|option| option.required && is_missing(&option.name))
    {
        return Err(format!("the connector \"{name}\" needs {flag}-option {option}=VALUE. {description}"));
    }
    Ok(NativeConnector { connector: name.to_owned(), options: options.to_string() })
}

fn parse_endpoint(side: Side, endpoint: &str) -> Result<(&str, Value), String> {
    let flag = side.flag();
    if endpoint == "-" || endpoint.ends_with("/-") || endpoint.starts_with("/dev/std") {
        return Err(format!("{flag} cannot be a pipe: use a file or a stream, or leave out --to to print the output"));
    }

    let Some((connector, target)) = split_connector(endpoint) else {
        return Ok(("file", file_options(side, endpoint)));
    };

    let options = match connector {
        _ if target.is_empty() => json!({}),
        "stream" | "table" => json!({ "name": target.trim_start_matches("//") }),
        "kafka" => {
            let parts = target.strip_prefix("//").and_then(|rest| rest.split_once('/'));
            let (brokers, topic) =
                parts.ok_or_else(|| format!("write a Kafka topic as {flag} kafka://HOST:PORT/TOPIC"))?;
            let properties = json!({ "bootstrap.servers": brokers });
            match side {
                Side::From => json!({ "properties": properties, "topics": topic.split(',').collect::<Vec<_>>() }),
                Side::To => json!({ "properties": properties, "topic": topic }),
            }
        }
        // The target is not shown, because a URL may hold a password.
        _ => {
            return Err(format!(
                "{flag} {connector}:… is not supported: use a path, stream:NAME, table:NAME, kafka://HOST:PORT/TOPIC, or \
                 CONNECTOR: with {flag}-option NAME=VALUE"
            ));
        }
    };
    Ok((connector, options))
}

fn file_options(side: Side, path: &str) -> Value {
    if side == Side::To {
        return json!({ "path": path });
    }

    match path.rsplit_once('.') {
        Some((_, extension)) if BINARY_FORMATS.contains(&extension) => json!({ "paths": [path], "format": extension }),
        _ => json!({ "paths": [path] }),
    }
}

/// Converts text from a command line to the type that an option has.
fn typed_value(described: &[OptionDescription], name: &str, text: &str) -> Value {
    // An option without a description is an entry of a table of strings, or a mistake that the connector reports.
    let kind = described.iter().find(|option| option.name == name).map_or("text", |option| option.kind.as_str());
    let parsed = serde_json::from_str::<Value>(text).ok();

    match parsed {
        Some(secret) if secret.get("secret").is_some() => secret,
        _ if kind.starts_with("text") => text.into(),
        Some(list @ Value::Array(_)) => list,
        _ if kind.starts_with("list") => text.split(',').map(str::trim).collect(),
        Some(value) => value,
        None => text.into(),
    }
}

/// Returns the place of an option. A dot leads into a table only if there is such a table: the name
/// `properties.group.id` means the entry `group.id` of the table `properties`.
fn slot_of<'a>(options: &'a mut Value, described: &[OptionDescription], name: &str) -> &'a mut Value {
    let is_table =
        |prefix: &str| described.iter().any(|option| option.name == prefix && option.kind.starts_with("table"));
    let mut table = options;
    let mut start = 0;

    for (dot, _) in name.match_indices('.').filter(|(dot, _)| is_table(&name[..*dot])) {
        table = &mut table[&name[start..dot]];
        if !table.is_object() {
            *table = Value::Object(Map::new());
        }
        start = dot + 1;
    }
    &mut table[&name[start..]]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options_of(side: Side, endpoint: &str, settings: &[&str]) -> Result<Value, String> {
        let connector = connector_of(side, endpoint, settings)?;
        serde_json::from_str(&connector.options).map_err(|error| error.to_string())
    }

    #[test]
    fn options_get_their_types_and_places() {
        let settings =
            ["header=false", "columns=a, b", "delimiter=1", "s3.tls.password={\"secret\": \"p\"}", "s3.region=r"];
        let s3 = json!({ "region": "r", "tls": { "password": { "secret": "p" } } });
        let expected =
            json!({ "paths": ["s3://b/k"], "header": false, "columns": ["a", "b"], "delimiter": "1", "s3": s3 });
        assert_eq!(options_of(Side::From, "s3://b/k", &settings), Ok(expected));

        assert_eq!(options_of(Side::From, "stream:7", &["start=3"]), Ok(json!({ "name": "7", "start": 3 })));
        assert_eq!(options_of(Side::To, "./a:b", &[]), Ok(json!({ "path": "./a:b" })));
    }

    #[test]
    fn mistakes_name_the_flag_to_change() {
        for (side, endpoint, expected) in [
            (Side::From, "table:t", "--from cannot use the connector \"table\""),
            (Side::From, "steam:orders", "stream:NAME"),
            (Side::To, "kafka:topic", "--to kafka://HOST:PORT/TOPIC"),
            (Side::To, "table:t", "--to-option schema=VALUE"),
        ] {
            let error = options_of(side, endpoint, &[]).err().unwrap_or_default();
            assert!(error.contains(expected), "{error}");
        }
    }
}

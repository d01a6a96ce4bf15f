//! The properties of Confluent's registry client and serializers, which become the option `schema-registry`.

use serde_json::Value;

use super::effect::{Effect, Given, Side};

/// The prefix that every property of the registry may have, and that those for TLS need.
pub const PREFIX: &str = "schema.registry.";

/// Properties, and the options of `schema-registry` that they set.
const OPTIONS: [(&str, &[&str]); 18] = [
    ("schema.registry.url", &["url"]),
    ("basic.auth.user.info", &["user-info"]),
    ("bearer.auth.token", &["token"]),
    ("bearer.auth.issuer.endpoint.url", &["oauth", "url"]),
    ("bearer.auth.client.id", &["oauth", "client-id"]),
    ("bearer.auth.client.secret", &["oauth", "client-secret"]),
    ("bearer.auth.scope", &["oauth", "scope"]),
    ("bearer.auth.logical.cluster", &["headers", "target-sr-cluster"]),
    ("bearer.auth.identity.pool.id", &["headers", "Confluent-Identity-Pool-Id"]),
    ("schema.registry.ssl.truststore.location", &["tls", "authorities"]),
    ("schema.registry.ssl.truststore.certificates", &["tls", "authorities"]),
    ("schema.registry.ssl.ca.location", &["tls", "authorities"]),
    ("schema.registry.ssl.truststore.password", &["tls", "authorities-password"]),
    ("schema.registry.ssl.keystore.location", &["tls", "certificate"]),
    ("schema.registry.ssl.certificate.location", &["tls", "certificate"]),
    ("schema.registry.ssl.keystore.password", &["tls", "password"]),
    ("schema.registry.ssl.key.location", &["tls", "key"]),
    ("schema.registry.ssl.key.password", &["tls", "key-password"]),
];

/// Returns the names of the properties that set options.
pub fn names() -> impl Iterator<Item = &'static str> {
    let others = ["basic.auth.credentials.source", "bearer.auth.credentials.source"];
    OPTIONS.iter().map(|(name, _)| *name).chain(others)
}

/// Returns `None` if the property is not the registry's.
pub fn effects(given: &Given<'_>) -> Option<Vec<Effect>> {
    // Options of `schema-registry` get the prefix, and may have had it before.
    let name = given.name.trim_start_matches(PREFIX);
    let has_prefix = name != given.name;
    let is_meant = |known: &str| known == name || (has_prefix && known.strip_prefix(PREFIX) == Some(name));
    let set = |path: &[&'static str], value: Value| vec![Effect::Set([&["schema-registry"][..], path].concat(), value)];
    let word = given.word();
    let effects = match (name, word.as_str()) {
        ("basic.auth.credentials.source", "user_info" | "url")
        | ("bearer.auth.credentials.source", "static_token" | "oauthbearer")
        | ("value.subject.name.strategy", "topicnamestrategy") => Vec::new(),
        ("basic.auth.credentials.source", _) => vec![Effect::refuse("write USER_INFO, and set basic.auth.user.info")],
        ("bearer.auth.credentials.source", _) => {
            vec![Effect::refuse("write STATIC_TOKEN or OAUTHBEARER, and set the other properties bearer.auth.*")]
        }
        ("value.subject.name.strategy" | "use.schema.id", _) => vec![match given.side {
            Side::Source => Effect::Ignore("each record carries its schema id"),
            Side::Sink if given.options.contains_key("subject") => {
                Effect::Ignore("the option \"subject\" selects the subject")
            }
            Side::Sink => {
                Effect::refuse("the sink writes with the newest schema of a subject: set the option \"subject\"")
            }
        }],
        ("ssl.endpoint.identification.algorithm", algorithm) if has_prefix => {
            set(&["tls", "accept-any-name"], matches!(algorithm, "" | "none").into())
        }
        ("ssl.truststore.type" | "ssl.keystore.type", _) if has_prefix => {
            vec![Effect::Ignore("the format of a file is recognised by its content")]
        }
        _ => set(OPTIONS.iter().find(|(known, _)| is_meant(known))?.1, given.value.clone()),
    };
    Some(if given.has_schemas { effects } else { vec![Effect::Ignore("the \"format\" needs no schema registry")] })
}

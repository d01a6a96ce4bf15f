//! The properties whose effect depends on their value or on the connector's other options.

use millrace_connector_api::SecretName;
use serde_json::Value;

use super::effect::{Effect, Given, Side};
use crate::jaas;
use crate::sasl_names::{CLIENT_SECRET, MECHANISM, PASSWORD};

const PROTOCOL: &str = "security.protocol";
const PROTOCOLS: [&str; 4] = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];

/// Returns `None` if there is no rule for the property. No effect means that the connector behaves as it says anyway.
pub fn effects(given: &Given<'_>) -> Option<Vec<Effect>> {
    let of_side = || if given.side == Side::Source { source(given) } else { sink(given) };
    connection(given).or_else(of_side)
}

fn connection(given: &Given<'_>) -> Option<Vec<Effect>> {
    let word = given.word();
    let effect = match (given.name, word.as_str()) {
        ("bootstrap.servers" | "metadata.broker.list", _) => return Some(servers(given.value)),
        ("sasl.jaas.config", _) => return Some(login_module(given.value)),
        (PROTOCOL, _) => Effect::property(PROTOCOL, word.to_ascii_uppercase()),
        (MECHANISM | "sasl.mechanisms", _) => Effect::property(MECHANISM, word.to_ascii_uppercase()),
        ("client.id.prefix", _) => Effect::Default(vec!["properties", "client.id"], given.value.clone()),
        ("request.timeout.ms", _) => milliseconds(given, vec!["properties", "request.timeout.ms"]),
        ("default.api.timeout.ms", _) => milliseconds(given, vec!["properties", "default.api.timeout.ms"]),
        ("ssl.endpoint.identification.algorithm", "" | "none") => {
            let note =
                "host name verification is disabled only for certificates signed by a CA that the properties specify";
            return Some(vec![Effect::property("ssl.endpoint.identification.algorithm", "none"), Effect::Note(note)]);
        }
        ("ssl.endpoint.identification.algorithm", _) => Effect::property("ssl.endpoint.identification.algorithm", word),
        ("enable.ssl.certificate.verification", "false") => Effect::Ignore("certificates are always verified"),
        ("enable.ssl.certificate.verification", "true")
        | ("ssl.ca.location" | "https.ca.location", "probe")
        | ("sasl.oauthbearer.method", "oidc" | "default")
        | ("sasl.oauthbearer.grant.type", "client_credentials")
        | ("client.dns.lookup", "use_all_dns_ips")
        | (
            "sasl.login.callback.handler.class",
            "oauthbearerlogincallbackhandler" | "jaasclientoauthlogincallbackhandler",
        )
        | ("sasl.oauthbearer.jwt.retriever.class", "clientcredentialsjwtretriever" | "defaultjwtretriever") => {
            return Some(Vec::new());
        }
        (
            "sasl.oauthbearer.method"
            | "sasl.oauthbearer.grant.type"
            | "sasl.oauthbearer.jwt.retriever.class"
            | "sasl.login.callback.handler.class"
            | "sasl.client.callback.handler.class"
            | "sasl.login.class",
            _,
        ) => Effect::refuse(
            "tokens come only from OAuth's client credentials grant (sasl.oauthbearer.token.endpoint.url), or from a \
             secret that another program renews (sasl.oauthbearer.token)",
        ),
        _ => return None,
    };
    Some(vec![effect])
}

fn source(given: &Given<'_>) -> Option<Vec<Effect>> {
    let word = given.word();
    let effect = match (given.name, word.as_str()) {
        ("auto.offset.reset", "earliest" | "smallest" | "beginning") => return Some(reset(given, "earliest")),
        ("auto.offset.reset", "latest" | "largest" | "end") => return Some(reset(given, "latest")),
        ("auto.offset.reset", "none" | "error") => return Some(reset(given, "fail")),
        ("auto.offset.reset", _) => Effect::refuse("write earliest, latest or none, or set the option \"start\""),
        ("isolation.level", _) => Effect::option("isolation", word),
        // Flink disables the search with any value that is not positive.
        ("partition.discovery.interval.ms", _) if word.starts_with('-') => Effect::option("discovery-interval", 0),
        ("partition.discovery.interval.ms", _) => milliseconds(given, vec!["discovery-interval"]),
        ("commit.offsets.on.checkpoint", "true") => return Some(Vec::new()),
        ("commit.offsets.on.checkpoint", _) => Effect::refuse("to disable offset commits, remove group.id"),
        ("value.deserializer", _) => serializer(given),
        _ => return None,
    };
    Some(vec![effect])
}

fn sink(given: &Given<'_>) -> Option<Vec<Effect>> {
    let word = given.word();
    let effect = match (given.name, word.as_str()) {
        ("transaction.timeout.ms", _) => milliseconds(given, vec!["transaction-timeout-ms"]),
        ("compression.type" | "compression.codec", _) => Effect::option("compression", word),
        ("transactional.id", _) => {
            let prefix = Effect::option("transactional-id-prefix", given.value.clone());
            return Some(vec![
                prefix,
                Effect::Note("it is used as the prefix of the transactional ids, because a job needs several"),
            ]);
        }
        ("acks" | "request.required.acks", "all" | "-1")
        | ("enable.idempotence", "true")
        | ("partitioner.ignore.keys", "false")
        | ("partitioner", "murmur2" | "murmur2_random")
        | ("partitioner.class", "defaultpartitioner") => return Some(Vec::new()),
        ("acks" | "request.required.acks", _) => Effect::Ignore("the sink always waits for all in-sync replicas"),
        ("enable.idempotence", _) => Effect::Ignore("the sink is always idempotent"),
        ("partitioner" | "partitioner.class" | "partitioner.ignore.keys", _) => Effect::refuse(
            "this partitioner is not supported, because the sink hashes keys like the Java client; set the option \
             \"partitioner\" (SQL: 'sink.partitioner'), or give each record a partition through \"fields\"",
        ),
        ("value.serializer", _) => serializer(given),
        _ => return None,
    };
    Some(vec![effect])
}

fn milliseconds(given: &Given<'_>, path: Vec<&'static str>) -> Effect {
    match given.text().parse::<u32>() {
        Ok(ms) => Effect::Set(path, ms.into()),
        Err(_) => Effect::refuse("write a number of milliseconds"),
    }
}

/// Removes the names of listeners from addresses such as `SASL_SSL://HOST:PORT`.
fn servers(value: &Value) -> Vec<Effect> {
    let listed: Vec<&str> = match value {
        Value::Array(servers) => servers.iter().map(|server| server.as_str().unwrap_or("?")).collect(),
        other => other.as_str().unwrap_or_default().split(',').collect(),
    };
    let mut effects = Vec::new();
    let mut addresses = Vec::new();
    for server in listed.into_iter().map(str::trim) {
        let (listener, address) = server.split_once("://").unwrap_or(("", server));
        addresses.push(address);
        // If the property says otherwise, the job might send its password unencrypted.
        let protocol = PROTOCOLS.iter().find(|protocol| protocol.eq_ignore_ascii_case(listener));
        effects.extend(protocol.map(|protocol| Effect::property(PROTOCOL, *protocol)));
    }
    effects.push(Effect::property("bootstrap.servers", addresses.join(",")));
    effects
}

fn login_module(value: &Value) -> Vec<Effect> {
    if SecretName::of_option(value).is_ok() {
        return vec![Effect::property("sasl.jaas.config", value.clone())];
    }
    let jaas = match jaas::parse(value.as_str().unwrap_or_default()) {
        Ok(jaas) => jaas,
        Err(reason) => return vec![Effect::Refuse(reason)],
    };
    let effect = |(name, text): (&'static str, String)| {
        let value = Value::from(text);
        if [PASSWORD, CLIENT_SECRET].contains(&name) && SecretName::of_option(&value).is_err() {
            let option = if name == PASSWORD { "password" } else { "clientSecret" };
            return Effect::Refuse(format!(
                "a secret must not be written inline: write {option}=\"${{secret:NAME}}\", and store it with \
                 `millrace secret set NAME` or as the file NAME in secrets.dir"
            ));
        }
        Effect::property(name, value)
    };
    let mechanism = jaas.mechanism.map(|name| Effect::Default(vec!["properties", MECHANISM], name.into()));
    jaas.properties.into_iter().map(effect).chain(mechanism).collect()
}

/// `auto.offset.reset` says where to begin without an offset, and where to go on if an offset no longer exists.
fn reset(given: &Given<'_>, place: &'static str) -> Vec<Effect> {
    const ONLY_DELETED: &str =
        "it applies only to deleted records; a partition without a committed offset is read from its first record";
    let mut effects = vec![Effect::Default(vec!["missing"], place.into())];
    if place != "fail" && !given.options.contains_key("missing") {
        effects.push(Effect::Note(
            "the job also continues if unread records have been deleted; set the option \"missing\" to \"fail\" (SQL: \
             'scan.missing-offsets') to fail instead",
        ));
    }
    match given.options.get("start") {
        None if given.has_group => {
            let start = match place {
                "latest" => "committed-or-latest",
                "fail" => "committed-or-fail",
                _ => "committed",
            };
            effects.push(Effect::Default(vec!["start"], start.into()));
        }
        None if place != "fail" => effects.push(Effect::Default(vec!["start"], place.into())),
        Some(start) if start == "committed" && place == "fail" => {
            effects.push(Effect::Narrow("start", "committed-or-fail".into()));
        }
        Some(start) if start == "committed" && place == "latest" => effects.push(Effect::Note(ONLY_DELETED)),
        _ => {}
    }
    effects
}

fn serializer(given: &Given<'_>) -> Effect {
    let class = given.word();
    let is_plain = ["string", "bytearray", "bytebuffer", "bytes", "json"].iter().any(|plain| class.starts_with(plain));
    if is_plain || given.options.contains_key("format") {
        return Effect::Ignore("the option \"format\" and the application's types control serialization");
    }
    Effect::refuse("Java classes cannot run here: set the option \"format\", for example to \"avro-confluent\"")
}

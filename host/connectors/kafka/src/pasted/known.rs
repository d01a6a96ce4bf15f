//! The properties whose effect does not depend on their value.

use super::effect::{Effect, Given};
use super::registry;
use crate::sasl_names::{CLIENT_ID, CLIENT_SECRET, ENDPOINT, EXTENSIONS, PASSWORD, SCOPE, TOKEN, USERNAME};

/// Minimum similarity, from 0 to 1, at which an error suggests a known name.
const ALIKE: f64 = 0.8;

/// The connector's own properties, each with its other names.
const OWN: [(&str, &str); 18] = [
    ("client.id", ""),
    ("group.id", ""),
    (USERNAME, "sasl.plain.username"),
    (PASSWORD, "sasl.plain.password"),
    (TOKEN, ""),
    (ENDPOINT, "sasl.oauth.token.endpoint.uri"),
    (CLIENT_ID, "sasl.oauthbearer.client.credentials.client.id sasl.oauth.client.id"),
    (CLIENT_SECRET, "sasl.oauthbearer.client.credentials.client.secret sasl.oauth.client.secret"),
    (SCOPE, "sasl.oauth.scope"),
    (EXTENSIONS, ""),
    ("https.ca.location", "https.ca.pem"),
    ("ssl.truststore.certificates", "ssl.truststore.location ssl.ca.location ssl.ca.pem"),
    ("ssl.truststore.password", ""),
    ("ssl.keystore.certificate.chain", "ssl.keystore.location ssl.certificate.location ssl.certificate.pem"),
    ("ssl.keystore.password", ""),
    ("ssl.keystore.key", "ssl.key.pem"),
    ("ssl.key.location", ""),
    ("ssl.key.password", ""),
];

/// Properties that have rules for both connectors.
const RULED: &str = "bootstrap.servers security.protocol sasl.mechanism sasl.mechanisms sasl.jaas.config \
    request.timeout.ms default.api.timeout.ms ssl.endpoint.identification.algorithm sasl.oauthbearer.method \
    sasl.login.callback.handler.class client.id.prefix";

/// Reasons, each with the properties that are ignored for it. A final `*` stands for any text.
const IGNORED: [(&str, &str); 12] = [
    (
        "it applies only to consumers",
        "auto.offset.reset isolation.level partition.discovery.interval.ms commit.offsets.on.checkpoint \
         value.deserializer",
    ),
    (
        "it applies only to producers",
        "acks request.required.acks enable.idempotence compression.type compression.codec transaction.timeout.ms \
         transactional.id partitioner partitioner.class partitioner.ignore.keys value.serializer",
    ),
    (
        "the job assigns partitions itself and does not join a consumer group",
        "session.timeout.ms heartbeat.interval.ms max.poll.interval.ms partition.assignment.strategy \
         group.instance.id group.protocol group.protocol.type group.remote.assignor coordinator.query.interval.ms",
    ),
    (
        "offsets are stored in checkpoints, and committed to the group at each one",
        "enable.auto.commit auto.commit.enable auto.commit.interval.ms enable.auto.offset.store offset.store.method",
    ),
    (
        "the connector chooses the sizes of its fetches, batches and buffers",
        "max.poll.records fetch.min.bytes fetch.max.bytes fetch.max.wait.ms fetch.wait.max.ms \
         max.partition.fetch.bytes fetch.message.max.bytes queued.min.messages queued.max.messages.kbytes batch.size \
         batch.num.messages linger.ms buffer.memory max.request.size message.max.bytes receive.message.max.bytes \
         queue.buffering.* max.in.flight max.in.flight.requests.per.connection send.buffer.bytes receive.buffer.bytes \
         compression.level compression.gzip.level compression.lz4.level compression.zstd.level \
         sticky.partitioning.linger.ms partitioner.adaptive.partitioning.enable partitioner.availability.timeout.ms",
    ),
    (
        "the connector has its own rules for connections and retries",
        "retries message.send.max.retries retry.backoff.ms retry.backoff.max.ms reconnect.backoff.ms \
         reconnect.backoff.max.ms fetch.error.backoff.ms delivery.timeout.ms message.timeout.ms max.block.ms \
         connections.max.idle.ms socket.* client.dns.lookup broker.address.family broker.address.ttl metadata.max.age.ms \
         metadata.max.idle.ms metadata.recovery.* topic.metadata.* api.version.* broker.version.fallback client.rack \
         check.crcs enable.partition.eof exclude.internal.topics allow.auto.create.topics zookeeper.connect",
    ),
    (
        "the connector renews tokens by itself",
        "sasl.login.refresh.* sasl.login.retry.* sasl.login.connect.timeout.ms sasl.login.read.timeout.ms \
         sasl.oauthbearer.header.urlencode sasl.oauthbearer.scope.claim.name sasl.oauthbearer.sub.claim.name \
         bearer.auth.cache.expiry.buffer.seconds",
    ),
    ("Kerberos is not supported, and other mechanisms do not use it", "sasl.kerberos.*"),
    ("the format of a file is recognised by its content", "ssl.truststore.type ssl.keystore.type"),
    (
        "connections use TLS 1.3 or 1.2, with current ciphers only",
        "ssl.protocol ssl.enabled.protocols ssl.cipher.suites ssl.curves.list ssl.sigalgs.list ssl.provider ssl.providers \
         ssl.keymanager.algorithm ssl.trustmanager.algorithm ssl.secure.random.implementation ssl.client.auth",
    ),
    (
        "the options \"format\" and \"fields\" control serialization; a sink uses the newest schema of its subject",
        "key.serializer key.deserializer key.subject.name.strategy specific.avro.reader specific.protobuf.value.type \
         auto.register.schemas use.latest.version latest.compatibility.strict normalize.schemas \
         avro.use.logical.type.converters",
    ),
    (
        "the job has its own logs and metrics",
        "debug log_level log.connection.close statistics.interval.ms metrics.* metric.reporters enable.metrics.push \
         auto.include.jmx.reporter register.consumer.metrics register.producer.metrics confluent.monitoring.* \
         go.application.rebalance.enable go.events.channel.enable go.delivery.reports dr_cb",
    ),
];

/// Reasons, each with the properties that are refused for it: ignoring them would change the data or the security.
const REFUSED: [(&str, &str); 5] = [
    ("certificate revocation lists are not checked: remove this property if that is acceptable", "ssl.crl.location"),
    (
        "Java classes and plugins cannot run here: remove this property and implement the logic in the application",
        "interceptor.classes plugin.library.paths ssl.engine.* security.providers",
    ),
    ("write ${secret:NAME} for a value that must not be in the graph", "config.providers*"),
    (
        "set sasl.oauthbearer.token.endpoint.url with a client's id and secret, or sasl.oauthbearer.token",
        "sasl.oauthbearer.config enable.sasl.oauthbearer.unsecure.jwt sasl.oauthbearer.assertion.*",
    ),
    (
        "set HTTPS_PROXY in the environment of the cluster's processes",
        "proxy.host proxy.port schema.registry.proxy.host schema.registry.proxy.port",
    ),
];

pub fn effect(given: &Given<'_>) -> Effect {
    let name = given.name;
    let find =
        |table: &[(&'static str, &'static str)]| table.iter().find(|(_, names)| lists(names, name)).map(|row| row.0);
    let own = OWN.iter().map(|row| row.0).find(|own| *own == name).or_else(|| find(&OWN));
    if let Some(own) = own {
        return Effect::property(own, given.value.clone());
    }
    find(&IGNORED).map(Effect::Ignore).or_else(|| find(&REFUSED).map(Effect::refuse)).unwrap_or_else(|| unknown(name))
}

/// Returns whether a property's value is a password, a key or a token.
pub fn is_confidential(name: &str) -> bool {
    let endings = [".password", ".secret", ".token", ".user.info", ".keystore.key", ".key.pem"];
    endings.iter().any(|ending| name.ends_with(ending))
}

fn lists(names: &str, name: &str) -> bool {
    names.split(' ').any(|known| match known.strip_suffix('*') {
        Some(prefix) => name.starts_with(prefix),
        None => !known.is_empty() && known == name,
    })
}

fn unknown(name: &str) -> Effect {
    let lists =
        OWN.iter().flat_map(|(own, others)| [*own, *others]).chain(IGNORED.iter().map(|row| row.1)).chain([RULED]);
    let names = lists.flat_map(|names| names.split(' ')).chain(registry::names()).filter(|known| !known.ends_with('*'));
    let wanted = name.to_lowercase().replace(['_', '-'], ".");
    let similar =
        names.map(|known| (strsim::jaro(known, &wanted), known)).filter(|(similarity, _)| *similarity > ALIKE);
    let meant = similar.max_by(|a, b| a.0.total_cmp(&b.0));
    let hint = meant.map_or_else(String::new, |(_, known)| format!(" (did you mean \"{known}\"?)"));
    Effect::Refuse(format!("there is no such property{hint}"))
}

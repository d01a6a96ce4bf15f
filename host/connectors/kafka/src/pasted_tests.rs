//! Configurations like those that Confluent Cloud, Aiven and Flink's documentation give their users.

use millrace_connector_api::{AccessPolicy, Endpoints, Secrets};
use millrace_kafka::{Credentials, Sasl, ScramHash, Secret};
use serde_json::json;

use super::*;
use crate::{SinkOptions, SourceOptions};

const CONFLUENT_JAVA: &str = r"
# The cluster
bootstrap.servers=pkc-1.example.test:9092
security.protocol=SASL_SSL
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule   required username='KEY' \
    password='${secret:password}';
sasl.mechanism=PLAIN
client.dns.lookup=use_all_dns_ips
session.timeout.ms=45000
acks=all
client.id=ccloud-java-client-1

! The registry
schema.registry.url=https://psrc-1.example.test
basic.auth.credentials.source=USER_INFO
basic.auth.user.info=SR_KEY:${secret:password}
";

const CONFLUENT_LIBRDKAFKA: &str = "
bootstrap.servers=SASL_SSL://pkc-1.example.test:9092
security.protocol=SASL_SSL
sasl.mechanisms=PLAIN
sasl.username=KEY
sasl.password=${secret:password}
session.timeout.ms=45000
";

const CONFLUENT_OAUTH_JAVA: &str = r#"
bootstrap.servers=pkc-1.example.test:9092
security.protocol=SASL_SSL
sasl.oauthbearer.token.endpoint.url=ORIGIN/token
sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerLoginCallbackHandler
sasl.mechanism=OAUTHBEARER
sasl.jaas.config= \
  org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required \
    clientId="job" scope="kafka" clientSecret="${secret:password}" \
    extension_logicalCluster="lkc-1" extension_identityPoolId="pool-a,pool-b";
"#;

const CONFLUENT_OAUTH_LIBRDKAFKA: &str = r"
bootstrap.servers=pkc-1.example.test:9092
security.protocol=sasl_ssl
sasl.mechanisms=OAUTHBEARER
sasl.oauthbearer.method=OIDC
sasl.oauthbearer.client.id=job
sasl.oauthbearer.client.secret=${secret:password}
sasl.oauthbearer.scope=kafka
sasl.oauthbearer.token.endpoint.url=ORIGIN/token
sasl.oauthbearer.extensions=logicalCluster=lkc-1,identityPoolId=pool-a\\,pool-b
";

const AIVEN_JAVA: &str = "
bootstrap.servers=kafka-1.example.test:17072
security.protocol=SSL
ssl.protocol=TLS
ssl.keystore.type=PKCS12
ssl.keystore.location=client.keystore.p12
ssl.keystore.password=${secret:password}
ssl.key.password=${secret:password}
ssl.truststore.location=client.truststore.jks
ssl.truststore.password=${secret:password}
ssl.truststore.type=JKS
ssl.endpoint.identification.algorithm=
";

const AIVEN_LIBRDKAFKA: &str = "
bootstrap.servers=kafka-1.example.test:17072
security.protocol=ssl
ssl.key.location=service.key
ssl.certificate.location=service.cert
ssl.ca.location=ca.pem
";

fn flink() -> Value {
    json!({
        "properties.bootstrap.servers": "kafka:9093",
        "properties.security.protocol": "SASL_PLAINTEXT",
        "properties.sasl.mechanism": "SCRAM-SHA-256",
        "properties.sasl.jaas.config": "org.apache.flink.kafka.shaded.org.apache.kafka.common.security.scram.\
            ScramLoginModule required username=\\\"KEY\\\" password=\\\"${secret:password}\\\";",
    })
}

fn translated(side: Side, options: &Value) -> Result<(Value, Vec<String>), String> {
    translate(side, options.as_object().unwrap().clone()).map(|(options, notes)| (options.into(), notes))
}

fn source(properties: &Value) -> Result<SourceOptions, String> {
    SourceOptions::parse(&json!({ "topics": ["a"], "properties": properties }).to_string())
        .map_err(|error| error.to_string())
}

#[tokio::test]
async fn the_configurations_of_providers_give_the_credentials_that_they_name() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let origin = format!("http://{}", listener.local_addr().unwrap());
    let token = async |form: String| if form.ends_with("&scope=kafka") { r#"{"access_token": "t"}"# } else { "" };
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(token)).into_future());
    let secrets = tempfile::tempdir().unwrap();
    let set_secret = |name, value| std::fs::write(secrets.path().join(name), value).unwrap();
    set_secret("password", "it's \"sesame\"");
    set_secret("jaas", r#"x.PlainLoginModule required username="KEY" password="it's \"sesame\"";"#);
    let endpoints = Endpoints::none().naming([&origin]).unwrap();
    let policy =
        AccessPolicy { endpoints, secrets: Secrets::new(Some(secrets.path().to_owned())), ..AccessPolicy::none() };
    let username = || "KEY".to_owned();
    let password = || Secret("it's \"sesame\"".to_owned());
    let plain = Sasl::Plain { username: username(), password: password() };
    let extensions = [("logicalCluster", "lkc-1"), ("identityPoolId", "pool-a,pool-b")];
    let extensions = extensions.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let oauth = Sasl::OauthBearer { token: Secret("t".to_owned()), extensions };
    // As TOML reads names without quotes.
    let nested = json!({
        "bootstrap": { "servers": ["SASL_SSL://a:1", "b:2"] },
        "sasl": { "mechanism": "plain", "jaas": { "config": { "secret": "jaas" } } },
    });
    for (properties, is_encrypted, expected) in [
        (json!(CONFLUENT_JAVA), true, plain.clone()),
        (json!(CONFLUENT_LIBRDKAFKA), true, plain.clone()),
        (nested, true, plain),
        (json!(CONFLUENT_OAUTH_JAVA.replace("ORIGIN", &origin)), true, oauth.clone()),
        (json!(CONFLUENT_OAUTH_LIBRDKAFKA.replace("ORIGIN", &origin)), true, oauth),
        (flink(), false, Sasl::Scram { hash: ScramHash::Sha256, username: username(), password: password() }),
    ] {
        SinkOptions::parse(&json!({ "topic": "a", "properties": properties }).to_string()).unwrap();
        let login = source(&properties).unwrap().properties.credentials(&policy).current().await.unwrap();
        assert!(login.tls.is_some() == is_encrypted && login.sasl == Some(expected), "{properties}");
    }

    let ungranted = source(&json!(CONFLUENT_OAUTH_JAVA.replace("ORIGIN", &origin))).unwrap().properties;
    let error = ungranted
        .check_policy(&AccessPolicy { endpoints: Endpoints::all_but_http(), ..AccessPolicy::none() })
        .unwrap_err();
    assert!(matches!(error, ConnectorError::NotGranted { .. }), "{error}");
}

#[test]
fn files_of_certificates_are_found_under_each_name() {
    for (text, authorities, certificate) in
        [(AIVEN_JAVA, "client.truststore.jks", "client.keystore.p12"), (AIVEN_LIBRDKAFKA, "ca.pem", "service.cert")]
    {
        let tls = source(&json!(text)).unwrap().properties.tls();
        let file = |path: &str| Some(millrace_connector_net::tls_options::Location::File(path.to_owned()));
        assert_eq!((tls.authorities, tls.certificate), (file(authorities), file(certificate)));
        let is_java = text == AIVEN_JAVA;
        assert_eq!((tls.accept_any_name, tls.password.is_some(), tls.key.is_none()), (is_java, is_java, is_java));
    }
}

#[test]
fn the_registry_is_set_up_only_for_a_format_that_needs_it() {
    let expected = json!({ "url": "https://psrc-1.example.test", "user-info": "SR_KEY:${secret:password}" });
    let avro = json!({ "topics": ["a"], "format": "avro-confluent", "properties": CONFLUENT_JAVA });
    SourceOptions::parse(&avro.to_string()).unwrap();
    assert_eq!(translated(Side::Source, &avro).unwrap().0["schema-registry"], expected);
    let as_in_flink = json!({ "format": "avro-confluent", "schema-registry": {
        "url": "https://psrc-1.example.test",
        "basic-auth.credentials-source": "USER_INFO",
        "basic-auth.user-info": "SR_KEY:${secret:password}",
    }});
    assert_eq!(translated(Side::Sink, &as_in_flink).unwrap().0["schema-registry"], expected);

    let raw = source(&json!(CONFLUENT_JAVA)).unwrap();
    let ignored: Vec<_> = raw.properties.notes.iter().map(|note| note.split('"').nth(1).unwrap()).collect();
    let expected =
        ["session.timeout.ms", "acks", "schema.registry.url", "basic.auth.credentials.source", "basic.auth.user.info"];
    assert_eq!(ignored, expected.map(|name| format!("properties.{name}")));
    assert!(raw.schema_registry.is_none());
}

#[test]
fn properties_set_the_options_that_mean_the_same() {
    for (side, properties, expected) in [
        (Side::Source, "auto.offset.reset=latest", json!({ "missing": "latest", "start": "latest" })),
        (Side::Source, "auto.offset.reset=none", json!({ "missing": "fail" })),
        (Side::Source, "isolation.level: READ_UNCOMMITTED", json!({ "isolation": "read_uncommitted" })),
        (Side::Source, "partition.discovery.interval.ms = 10000", json!({ "discovery-interval": 10_000 })),
        (Side::Source, "partition.discovery.interval.ms=-1", json!({ "discovery-interval": 0 })),
        (Side::Source, "compression.type=lz4", json!({})),
        (Side::Sink, "compression.type=lz4", json!({ "compression": "lz4" })),
        (Side::Sink, "transaction.timeout.ms=60000", json!({ "transaction-timeout-ms": 60_000 })),
        (Side::Sink, "transactional.id=billing", json!({ "transactional-id-prefix": "billing" })),
    ] {
        let (mut options, _) = translated(side, &json!({ "properties": properties })).unwrap();
        assert_eq!(options.as_object_mut().unwrap().remove("properties"), Some(json!({})));
        assert_eq!(options, expected, "{properties}");
        options["properties"] = json!(format!("bootstrap.servers=a:1\n{properties}"));
        if side == Side::Source {
            options["topics"] = json!(["a"]);
            SourceOptions::parse(&options.to_string()).unwrap();
        } else {
            options["topic"] = json!("a");
            SinkOptions::parse(&options.to_string()).unwrap();
        }
    }
    for (reset, start) in [("earliest", "committed"), ("latest", "committed-or-latest"), ("none", "committed-or-fail")]
    {
        let properties = format!("auto.offset.reset={reset}\ngroup.id=g");
        assert_eq!(translated(Side::Source, &json!({ "properties": properties })).unwrap().0["start"], start);
    }
    let from_sql = json!({ "start": "committed", "properties": "auto.offset.reset=NONE\ngroup.id=g" });
    assert_eq!(translated(Side::Source, &from_sql).unwrap().0["start"], "committed-or-fail");
    let stated = json!({ "start": "earliest", "missing": "fail", "properties": { "auto.offset.reset": "latest" } });
    let (options, _) = translated(Side::Source, &stated).unwrap();
    assert_eq!(options, json!({ "start": "earliest", "missing": "fail", "properties": {} }));
}

#[test]
fn what_cannot_be_ignored_is_refused_without_repeating_a_password() {
    let jaas = "sasl.jaas.config=x.PlainLoginModule required username='a' password='hunter2';";
    for (line, reason) in [
        (jaas, "password=\"${secret:NAME}\""),
        ("sasl.password=hunter2", "write ${secret:NAME}"),
        ("ssl.truststore.password=hunter2", "write ${secret:NAME}"),
        ("basic.auth.user.info=key:hunter2", "write USER:${secret:NAME}"),
        ("bearer.auth.token=hunter2", "must not be written inline"),
        ("schema.registry.url=https://a:hunter2@b.test", "must not be written inline"),
        ("ssl.key.location=-----BEGIN PRIVATE KEY----- hunter2", "must not be written inline"),
        ("sasl.pasword=hunter2", "did you mean \"sasl.password\"?"),
        ("hunter2", "not NAME=VALUE"),
        ("sesion.timeout.ms=1", "did you mean \"session.timeout.ms\"?"),
        ("security_protocol=SSL", "did you mean \"security.protocol\"?"),
        ("security.protocol=PLAINTEXT", "contradicts"),
        ("compression.type=gzip", "contradicts \"compression\""),
        ("transaction.timeout.ms=soon", "milliseconds"),
        ("request.timeout.ms=0", "request.timeout.ms"),
        ("partitioner.class=com.example.ByRegion", "\"partitioner\""),
        ("value.serializer=io.confluent.kafka.serializers.KafkaAvroSerializer", "\"avro-confluent\""),
        ("interceptor.classes=com.example.Encrypt", "cannot run here"),
        ("sasl.mechanism=GSSAPI", "SCRAM-SHA-512"),
    ] {
        let properties = format!("bootstrap.servers=SSL://a:1\n{line}");
        let options = json!({ "topic": "a", "compression": "lz4", "properties": properties });
        let error = SinkOptions::parse(&options.to_string()).unwrap_err().to_string();
        assert!(error.contains(reason) && !error.contains("hunter2"), "{line}: {error}");
    }
}

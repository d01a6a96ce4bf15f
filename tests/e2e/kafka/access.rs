//! Jobs reach a broker as they would a hosted one: with a client certificate, passwords and tokens that change, short
//! sessions, and a registry and an identity provider behind a proxy.

mod services;

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_client::api::TenantGrants;
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::kafka_broker::{KafkaBroker, PASSWORD, USER};
use millrace_tests::native_bundle::write_bundle;
use millrace_tests::wait;
use services::{ORIGIN, Proxy, SECRET};

/// The lifetime of a SASL session at the broker, in milliseconds.
const SESSION_MS: u64 = 2_000;

const KEYSTORE: &str = "ssl.keystore.type=PKCS12
ssl.keystore.location=${secret:client.p12}
ssl.keystore.password=${secret:sesame}";

const OAUTH: &str = r#"sasl.oauthbearer.token.endpoint.url=https://services.test/token
sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required \
    clientId="job" clientSecret="${secret:sesame}" extension_logicalCluster="lkc-1";"#;

struct Stage {
    /// Also the folder of secrets.
    folder: PathBuf,
    broker: KafkaBroker,
    cluster: Cluster,
    proxy: Proxy,
}

#[tokio::test]
async fn pasted_configurations_reach_a_hosted_broker_and_its_services() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let stage = Stage::set_up(folder.path()).await?;
    stage.wrong_credentials_are_refused_at_submission().await?;
    stage.an_outage_of_the_registry_drops_no_record().await?;
    stage.a_job_outlasts_its_sessions_tokens_and_password().await?;
    stage.a_failure_has_the_brokers_words().await
}

fn make_certificates(folder: &Path) -> Result<()> {
    let new = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
    for command in [
        format!("{new} -keyout ca.key -out ca.crt -subj /CN=authority"),
        format!("{new} -keyout client.key -out client.crt -subj /CN=job -CA ca.crt -CAkey ca.key"),
        format!("pkcs12 -export -inkey client.key -in client.crt -out client.p12 -passout pass:{SECRET}"),
        format!(
            "{new} -keyout services.key -out services.crt -subj /CN=services -CA ca.crt -CAkey ca.key -addext \
             subjectAltName=DNS:services.test -addext basicConstraints=CA:FALSE"
        ),
    ] {
        let output = Command::new("openssl").args(command.split(' ')).current_dir(folder).output()?;
        ensure!(output.status.success(), "openssl {command}: {output:?}");
    }
    Ok(())
}

fn scram(secret: &str) -> String {
    format!("sasl.mechanisms=SCRAM-SHA-256\nsasl.username={USER}\nsasl.password=${{secret:{secret}}}")
}

impl Stage {
    async fn set_up(folder: &Path) -> Result<Self> {
        make_certificates(folder)?;
        let authority = folder.join("ca.crt").display().to_string();
        let properties = format!(
            "listener.name.sasl_ssl.ssl.client.auth=required\nssl.truststore.type=PEM\nssl.truststore.location={authority}\n\
             connections.max.reauth.ms={SESSION_MS}\nsasl.enabled.mechanisms=SCRAM-SHA-256,OAUTHBEARER\n\
             listener.name.sasl_ssl.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.\
             OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=\"broker\";\n"
        );
        let broker = KafkaBroker::start_with(folder, &properties).await?;
        for (name, secret) in [
            ("brokers.pem", broker.authority()),
            ("sesame", SECRET),
            ("password", PASSWORD),
            ("expired", &*services::token(2)),
        ] {
            std::fs::write(folder.join(name), secret)?;
        }
        let proxy = Proxy::start(folder).await?;
        let environment = [("HTTPS_PROXY", &*proxy.url), ("NO_PROXY", ""), ("SSL_CERT_FILE", &*authority)];
        let environment = environment.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let cluster = Cluster::start_in(folder, &["-D", &format!("secrets.dir={}", folder.display())], environment)?;
        Ok(Self { folder: folder.to_owned(), broker, cluster, proxy })
    }

    /// Returns the option `properties`: the text of a properties file, with these further lines.
    fn properties(&self, address: &str, lines: &[&str]) -> String {
        let authority = self.folder.join("brokers.pem");
        let lines = lines.join("\n");
        format!(
            "properties = '''\nbootstrap.servers=SASL_SSL://{address}\nssl.ca.location={}\n{lines}\n'''",
            authority.display()
        )
    }

    fn secured(&self, lines: &[&str]) -> String {
        self.properties(&self.broker.secured_address(), lines)
    }

    /// Submits a job that copies the topic `name` to `name-copy`.
    async fn copy(&self, name: &str, source: &str, sink: &str) -> Result<String> {
        let graph = format!(
            "[graph.nodes.from.native-source]\nconnector = \"kafka\"\n\
             [graph.nodes.from.native-source.options]\ntopics = [\"{name}\"]\n{source}\n\
             [graph.nodes.to.native-sink]\nconnector = \"kafka\"\n\
             [graph.nodes.to.native-sink.options]\ntopic = \"{name}-copy\"\nguarantee = \"at-least-once\"\n{sink}\n\
             [[graph.edges]]\nfrom = \"from\"\nto = \"to\"\npartitioning = \"forward\"\nformat = \"json\"\n"
        );
        self.cluster.run(&write_bundle(&self.folder, &graph)?, Run::default()).await
    }

    async fn wrong_credentials_are_refused_at_submission(&self) -> Result<()> {
        let refusal = async |lines: &[&str]| -> Result<String> {
            let properties = self.secured(lines);
            let submitted = self.copy("none", &format!("format = \"json\"\n{properties}"), &properties).await;
            Ok(submitted.err().context("it was accepted")?.to_string())
        };
        let error = refusal(&[KEYSTORE, OAUTH]).await?;
        assert!(error.contains("is not allowed") && self.proxy.count("") == 0, "{error}");
        let grants = TenantGrants { http: vec![ORIGIN.to_owned()], ..TenantGrants::default() };
        self.cluster.client.set_grants("default", &grants).await?;

        let wrong_client = OAUTH.replace("secret:sesame", "secret:password");
        let cases: [(&[&str], &str); 4] = [
            (&[&scram("password")], "client certificate"),
            (&[KEYSTORE, &scram("sesame")], "invalid credentials with SASL mechanism SCRAM-SHA-256"),
            (&[KEYSTORE, "sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token=${secret:expired}"], "invalid_token"),
            (&[KEYSTORE, &wrong_client], "invalid_client"),
        ];
        for (lines, expected) in cases {
            let error = refusal(lines).await?;
            assert!(error.contains(expected) && !error.contains(SECRET) && !error.contains(PASSWORD), "{error}");
            assert!(!error.contains("Kafka did not"), "it is reported without retries: {error}");
        }
        Ok(())
    }

    async fn an_outage_of_the_registry_drops_no_record(&self) -> Result<()> {
        // The third record has a schema that the registry does not know.
        self.broker
            .write("avro", ["\0\0\0\0\x01\x02", "\0\0\0\0\x01\x04", "\0\0\0\0\x02\x06", "\0\0\0\0\x01\x08"])
            .await?;
        let registry = format!(
            "schema.registry.url={ORIGIN}\nbasic.auth.user.info=job:${{secret:sesame}}\nsession.timeout.ms=45000"
        );
        let balancer = services::balancer(self.broker.secured_address(), 3).await?;
        let properties = self.properties(&balancer, &[KEYSTORE, &scram("password"), &registry]);
        let source = format!("format = \"avro-confluent\"\nundecodable = \"skip\"\nstop = \"latest\"\n{properties}");
        let job = self.copy("avro", &source, &properties).await?;
        self.cluster.wait_finished(&job).await?;
        assert_eq!(self.broker.committed("avro-copy")?, ["1", "2", "4"]);
        assert!(self.proxy.count("CONNECT services.test:443 ") >= 4);
        let log = self.cluster.client.log(&job, None, None).await?.log;
        assert!(log.contains("\"properties.session.timeout.ms\" is ignored"), "{log}");
        Ok(())
    }

    async fn a_job_outlasts_its_sessions_tokens_and_password(&self) -> Result<()> {
        self.broker.write("long", ["0"]).await?;
        let source = format!("format = \"json\"\n{}", self.secured(&[KEYSTORE, &scram("password")]));
        let job = self.copy("long", &source, &self.secured(&[KEYSTORE, OAUTH])).await?;
        let copied = async |count: i64| {
            let arrived = async || {
                let failure = self.cluster.failure(&job).await?;
                ensure!(failure.is_empty(), "{failure}");
                Ok((self.broker.count("long-copy").await? == count).then_some(()))
            };
            wait::until("the records to be copied", arrived).await
        };
        copied(1).await?;
        // The broker gets the new password before the job does. When all sessions have expired, the source is refused
        // until its secret changes too.
        self.broker.python(&format!(
            "from confluent_kafka.admin import ScramCredentialInfo, ScramMechanism, UserScramCredentialUpsertion\n\
             info = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096)\n\
             change = UserScramCredentialUpsertion('{USER}', info, b'renewed', b'salt')\n\
             admin.alter_user_scram_credentials([change])['{USER}'].result()\n\
             time.sleep({SESSION_MS} / 1000 + 0.5)"
        ))?;
        let tokens = self.proxy.count("POST /token ");
        self.broker.write("long", ["1"]).await?;
        std::fs::write(self.folder.join("password"), "renewed")?;
        copied(2).await?;
        assert!(self.proxy.count("POST /token ") > tokens, "the sink's new session has a new token");
        assert_eq!(self.cluster.failure(&job).await?, "");
        self.cluster.client.cancel(&job).await?;
        Ok(())
    }

    async fn a_failure_has_the_brokers_words(&self) -> Result<()> {
        self.broker.python("create('keyless-copy', config={'cleanup.policy': 'compact'})")?;
        self.broker.write("keyless", ["1"]).await?;
        let properties = self.secured(&[KEYSTORE, OAUTH]);
        let job =
            self.copy("keyless", &format!("format = \"json\"\nstop = \"latest\"\n{properties}"), &properties).await?;
        let failure = self.cluster.wait_failed(&job).await?;
        assert!(failure.contains("Compacted topic cannot accept message without key"), "{failure}");
        Ok(())
    }
}

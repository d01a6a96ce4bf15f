//! Starts, kills and restarts a broker.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustix::process::Signal;

use crate::paths;
use crate::ports::free_port;
use crate::server::{Server, bound_to_this_thread, is_listening};

/// The version in `kafka-pom.xml`.
const VERSION: &str = "4.1.1";

/// Lets tests see compaction, retention and the timeout of transactions within a second.
const PROMPT: &str = "log.cleaner.backoff.ms=200\nlog.cleaner.dedupe.buffer.size=8388608\n\
                      log.retention.check.interval.ms=500\nlog.initial.task.delay.ms=0\n\
                      transaction.abort.timed.out.transaction.cleanup.interval.ms=200\n";

/// Number of partitions of a topic that is created by writing to it.
pub const PARTITIONS: usize = 4;

/// User of the listener with passwords.
pub const USER: &str = "alice";
pub const PASSWORD: &str = "wonderland-7";

/// What a broker's JVM is tuned for.
#[derive(Debug, Clone, Copy)]
pub enum Speed {
    QuickStart,
    Throughput,
}

/// How clients reach a broker.
#[derive(Debug, Clone)]
pub struct Listeners {
    /// The address without authentication, as `HOST:PORT`.
    pub open: String,
    /// The address with TLS and SCRAM.
    pub secured: String,
    /// The CA certificate of that listener in PEM.
    pub authority: String,
}

/// A broker; killed when dropped.
pub struct KafkaServer {
    pub listeners: Listeners,
    command: Command,
    log: PathBuf,
    server: Server,
}

/// Returns the version of the brokers that tests start.
pub fn version() -> String {
    std::env::var("MILLRACE_TEST_KAFKA_VERSION").unwrap_or_else(|_| VERSION.to_owned())
}

fn java(speed: Speed, class: &str) -> Result<Command> {
    let jars = paths::cache()?.join(format!("kafka-{}", version()));
    ensure!(jars.is_dir(), "{} is not there: `scripts/setup --tests` fetches it", jars.display());
    let mut command = bound_to_this_thread("java");
    match speed {
        Speed::QuickStart => command.args(["-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]),
        Speed::Throughput => command.arg("-Xmx1g"),
    };
    command.arg("-cp").arg(jars.join("*")).arg(class);
    Ok(command)
}

/// Writes the key and the certificate of the secured listener. Returns the certificate of their authority.
fn write_keystore(path: &Path) -> Result<String> {
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.distinguished_name.push(DnType::CommonName, "authority");
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;
    let key = KeyPair::generate()?;
    let certificate = CertificateParams::new(["localhost".to_owned(), "127.0.0.1".to_owned()])?;
    std::fs::write(path, key.serialize_pem() + &certificate.signed_by(&key, &authority)?.pem())?;
    Ok(authority.pem())
}

impl KafkaServer {
    /// Starts a broker with its data below a folder, and further lines for `server.properties`, which override ours.
    pub fn start(folder: &Path, further: &str, speed: Speed) -> Result<Self> {
        let folder = folder.join("kafka");
        std::fs::create_dir_all(&folder)?;
        let keystore = folder.join("keystore.pem");
        let port = free_port()?;
        let listeners = Listeners {
            open: format!("127.0.0.1:{port}"),
            secured: format!("127.0.0.1:{}", free_port()?),
            authority: write_keystore(&keystore)?,
        };
        let Listeners { open, secured, .. } = &listeners;
        let controller = free_port()?;
        // Retention is unlimited. Otherwise Kafka would delete the examples' records, whose event times are old.
        let text = format!(
            "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@127.0.0.1:{controller}\n\
             listeners=PLAINTEXT://{open},SASL_SSL://{secured},CONTROLLER://127.0.0.1:{controller}\n\
             controller.listener.names=CONTROLLER\n\
             listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT\n\
             ssl.keystore.type=PEM\nssl.keystore.location={}\nsasl.enabled.mechanisms=SCRAM-SHA-256\n\
             listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=\
             org.apache.kafka.common.security.scram.ScramLoginModule required;\n\
             log.dirs={}\nnum.partitions={PARTITIONS}\noffsets.topic.replication.factor=1\noffsets.topic.num.partitions=4\n\
             transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n\
             transaction.state.log.num.partitions=4\ngroup.initial.rebalance.delay.ms=0\n\
             log.retention.ms=-1\n{PROMPT}{further}",
            keystore.display(),
            folder.join("data").display(),
        );
        let properties = folder.join("server.properties");
        std::fs::write(&properties, text)?;

        let mut format = java(Speed::QuickStart, "kafka.tools.StorageTool")?;
        format.args(["format", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c"]).arg(&properties);
        format.args(["--add-scram", &format!("SCRAM-SHA-256=[name={USER},password={PASSWORD}]")]);
        let output = format.output().context("cannot run java: `scripts/setup --tests` installs it")?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

        let mut command = java(speed, "kafka.Kafka")?;
        let log = folder.join("broker.log");
        let mut server = Server::spawn(command.arg(&properties), log.clone())?;
        server.wait_until(|| is_listening(port))?;
        Ok(Self { listeners, command, log, server })
    }

    /// Kills the broker, as a power cut would, and starts it on the same data. Does not wait until it listens.
    pub fn kill_and_restart(&mut self) -> Result<()> {
        self.server.end(Signal::KILL)?;
        self.server = Server::spawn(&mut self.command, self.log.clone())?;
        Ok(())
    }

    pub fn process_id(&self) -> u32 {
        self.server.id()
    }

    pub(super) fn is_alive(&mut self) -> bool {
        self.server.is_alive()
    }
}

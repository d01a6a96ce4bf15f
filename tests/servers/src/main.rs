//! `millrace-test-server`: starts a server for a test or benchmark in another language.
#![allow(clippy::print_stdout, reason = "the caller reads the server's address there")]

use anyhow::{Result, bail};
use millrace_test_servers::kafka::{self, KafkaServer, Speed};
use millrace_test_servers::{Broker, PostgresServer, S3Server, free_port};
use serde_json::{Value, json};

const USAGE: &str = "usage: millrace-test-server kafka | postgres | s3 | nats [SETTING...] | mosquitto | port

Starts a server with further settings of its own kind, prints its address as a line of JSON, and runs it until standard
input ends. `port` only prints a free port.";

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match arguments.as_slice() {
        ["port"] => println!("{}", free_port()?),
        ["shared-kafka"] => kafka::serve_shared(|| println!("ready"))?,
        ["kafka", settings @ ..] => {
            let folder = tempfile::tempdir()?;
            let server = KafkaServer::start(folder.path(), &settings.join("\n"), Speed::QuickStart)?;
            serve(&json!({"address": server.listeners.open}))?;
        }
        ["postgres", settings @ ..] => {
            let server = PostgresServer::start(settings)?;
            serve(&json!({"port": server.port()}))?;
        }
        ["s3", settings @ ..] => {
            let server = S3Server::start_with(settings)?;
            serve(&json!({
                "endpoint": server.endpoint(),
                "catalog": server.catalog(),
                "bucket": S3Server::BUCKET,
                "access_key": S3Server::ACCESS_KEY,
                "secret_key": S3Server::SECRET_KEY,
            }))?;
        }
        ["nats", settings @ ..] => {
            let folder = tempfile::tempdir()?;
            let server = Broker::nats(folder.path(), settings)?;
            serve(&json!({"port": server.port}))?;
        }
        ["mosquitto"] => {
            let folder = tempfile::tempdir()?;
            let server = Broker::mosquitto(folder.path(), "")?;
            serve(&json!({"port": server.port}))?;
        }
        _ => bail!(USAGE),
    }
    Ok(())
}

/// The input also ends when the caller is killed, so no server is left behind.
fn serve(address: &Value) -> Result<()> {
    println!("{address}");
    std::io::copy(&mut std::io::stdin(), &mut std::io::sink())?;
    Ok(())
}

//! The sink `nats`. It publishes at once, and a checkpoint waits until a stream has acknowledged each message.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace::custom::{ConnectorContext, SinkWriter};
use millrace::{Error, Result};
use serde::Deserialize;

use super::client::{Client, Message, NO_RESPONDERS, decode};
use crate::broker::{ANSWER_TIMEOUT, Broker};
use crate::envelope::{Envelope, id_of};

/// The most messages that wait for their acknowledgement.
const IN_FLIGHT_MAX: usize = 512;

const MESSAGE_ID: &str = "Nats-Msg-Id";

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Options {
    #[serde(flatten)]
    broker: Broker,
    subject: Option<String>,
    id_field: Option<String>,
}

/// Any subscriber can reply, and only a stream's reply has these fields.
#[derive(Deserialize)]
struct Acknowledgement {
    #[serde(rename = "stream")]
    _stream: String,
    #[serde(rename = "seq")]
    _sequence: u64,
}

pub struct Publisher {
    options: Options,
    client: Client,
    /// The subjects of the messages that are not acknowledged, by the subjects of their replies.
    in_flight: BTreeMap<String, String>,
}

/// Records must not choose the server's own API, nor break the protocol's lines.
fn check_subject(subject: &str) -> Result<()> {
    let has_wrong_token = subject.split('.').any(|token| matches!(token, "" | "*" | ">"));
    let is_reserved = ["$JS.", "$SYS.", "_INBOX."].iter().any(|prefix| subject.starts_with(prefix));
    if has_wrong_token || is_reserved || subject.contains(|c: char| c.is_whitespace() || c.is_control()) {
        return Err(Error::msg(format_args!("a record has the subject {subject:?}, to which the sink cannot publish")));
    }
    Ok(())
}

fn encode(headers: &BTreeMap<String, String>) -> Result<Vec<u8>> {
    if headers.is_empty() {
        return Ok(Vec::new());
    }
    let mut text = "NATS/1.0\r\n".to_owned();
    // Version 2.9 looks for the id only where its name first occurs, even if that is in another header's value.
    let others = headers.iter().filter(|(name, _)| *name != MESSAGE_ID);
    for (name, value) in headers.get_key_value(MESSAGE_ID).into_iter().chain(others) {
        let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_graphic() && byte != b':');
        if !is_name || value.contains(['\r', '\n']) {
            return Err(Error::msg(format_args!("a record has the header {name:?}, whose name or value is not valid")));
        }
        text += &format!("{name}: {value}\r\n");
    }
    Ok((text + "\r\n").into_bytes())
}

impl Publisher {
    pub fn open(context: &ConnectorContext) -> Result<Self> {
        let options: Options = serde_json::from_str(&context.options)?;
        Ok(Self { client: Client::open(context, &options.broker)?, options, in_flight: BTreeMap::new() })
    }

    fn publish(&mut self, record: Vec<u8>) -> Result<()> {
        let id = self.options.id_field.as_ref().map(|field| id_of(&record, field)).transpose()?;
        let (subject, mut headers, payload) = match self.options.subject.clone() {
            Some(subject) => (subject, BTreeMap::new(), record),
            None => Envelope::open(&record).map(|(envelope, payload)| (envelope.topic, envelope.headers, payload))?,
        };
        check_subject(&subject)?;
        // The server's other headers are orders, such as one to purge the stream.
        headers.retain(|name, _| name == MESSAGE_ID || !name.to_ascii_lowercase().starts_with("nats-"));
        headers.extend(id.map(|id| (MESSAGE_ID.to_owned(), id)));
        let headers = encode(&headers)?;
        let (bytes, limit) = (headers.len() + payload.len(), self.client.max_payload);
        if bytes > limit {
            return Err(self
                .client
                .wire
                .error(format_args!("accepts at most {limit} bytes, but a message to {subject} has {bytes}")));
        }
        if self.in_flight.len() >= IN_FLIGHT_MAX {
            self.wait_until_at_most(IN_FLIGHT_MAX / 2)?;
        }
        self.in_flight.insert(self.client.publish(&subject, &headers, &payload), subject);
        Ok(())
    }

    fn wait_until_at_most(&mut self, in_flight: usize) -> Result<()> {
        while self.in_flight.len() > in_flight {
            let Some(reply) = self.client.next(ANSWER_TIMEOUT)? else {
                let subject = self.in_flight.values().next().cloned().unwrap_or_default();
                return Err(self
                    .client
                    .wire
                    .silent()
                    .context(format_args!("no stream has acknowledged a message to {subject}")));
            };
            self.received(&reply)?;
        }
        Ok(())
    }

    fn received(&mut self, reply: &Message) -> Result<()> {
        let Some(subject) = self.in_flight.get(&reply.subject) else { return Ok(()) };
        let reason = match (&reply.status, decode::<Acknowledgement>(&reply.payload)) {
            (Some((NO_RESPONDERS, _)), _) => "no stream has that subject, or it is not available".to_owned(),
            (Some((status, text)), _) => format!("{status} {text}"),
            (None, Ok(Err(error))) => error.description,
            (None, Ok(Ok(_))) => {
                self.in_flight.remove(&reply.subject);
                return Ok(());
            }
            (None, Err(_)) => return Ok(()),
        };
        Err(self.client.wire.error(format_args!("rejected a message to {subject}: {reason}")))
    }
}

impl SinkWriter for Publisher {
    type Record = Vec<u8>;

    fn write(&mut self, _transaction: &str, records: Vec<Vec<u8>>) -> Result<()> {
        records.into_iter().try_for_each(|record| self.publish(record))?;
        self.client.wire.flush()
    }

    fn prepare(&mut self, _transaction: &str) -> Result<String> {
        self.wait_until_at_most(0).map(|()| String::new())
    }

    fn tick(&mut self) -> Result<()> {
        while let Some(reply) = self.client.next(Duration::ZERO)? {
            self.received(&reply)?;
        }
        Ok(())
    }
}

//! The sink `mqtt`. It publishes at once, and a checkpoint waits until the broker has acknowledged all messages.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace::custom::{ConnectorContext, SinkWriter};
use millrace::{Error, Result};
use serde::Deserialize;

use super::packet::{self, Packet, Version, explain};
use super::session::{Login, Session};
use crate::broker::Broker;
use crate::envelope::Envelope;

/// The most messages that wait for their acknowledgement, unless the broker allows fewer.
const IN_FLIGHT_MAX: u32 = 1_000;
/// The same for brokers of version 3.1.1, which cannot say what they allow.
const IN_FLIGHT_V3: u32 = 20;

#[derive(Deserialize)]
struct Options {
    #[serde(flatten)]
    broker: Broker,
    version: Version,
    #[serde(rename = "client-id")]
    client_id: Option<String>,
    topic: Option<String>,
    retain: bool,
}

pub struct Publisher {
    options: Options,
    session: Session,
    /// The topics of the messages that are not acknowledged, by their ids.
    in_flight: BTreeMap<u16, String>,
    last_id: u16,
}

impl Publisher {
    pub fn open(context: &ConnectorContext) -> Result<Self> {
        let options: Options = serde_json::from_str(&context.options)?;
        let client_id = options.client_id.as_ref().map(|id| format!("{id}-{}", context.subtask)).unwrap_or_default();
        let login = Login { version: options.version, client_id: &client_id, expiry_s: None, drops_large: false };
        let session = Session::open(context, &options.broker, &login)?;
        if session.property(packet::MAXIMUM_QOS) == Some(0) {
            return Err(session.wire.error("supports only QoS 0, so it cannot acknowledge messages"));
        }
        Ok(Self { options, session, in_flight: BTreeMap::new(), last_id: 0 })
    }

    fn publish(&mut self, topic: String, retain: bool, payload: &[u8]) -> Result<()> {
        if topic.is_empty() || topic.contains(|c: char| c.is_control() || matches!(c, '+' | '#')) {
            return Err(Error::msg(format_args!(
                "a record has the topic {topic:?}, which is not valid for publishing"
            )));
        }
        let usual = if self.options.version == Version::V3 { IN_FLIGHT_V3 } else { IN_FLIGHT_MAX };
        let allowed = self.session.property(packet::RECEIVE_MAXIMUM).unwrap_or(usual).clamp(1, IN_FLIGHT_MAX);
        self.wait_until_at_most(allowed as usize - 1)?;
        while self.last_id == 0 || self.in_flight.contains_key(&self.last_id) {
            self.last_id = self.last_id.wrapping_add(1);
        }
        let (out, first) = (&mut self.session.wire.outgoing, packet::PUBLISH_QOS_1 | u8::from(retain));
        let start = out.len();
        packet::write(
            out,
            first,
            &[&packet::text(&topic)?, &self.last_id.to_be_bytes(), &self.options.version.properties(&[]), payload],
        );
        let bytes = out.len() - start;
        if let Some(limit) = self.session.property(packet::MAXIMUM_PACKET_SIZE).filter(|limit| bytes > *limit as usize)
        {
            return Err(self
                .session
                .wire
                .error(format_args!("accepts at most {limit} bytes, but a message to {topic:?} has {bytes}")));
        }
        self.in_flight.insert(self.last_id, topic);
        Ok(())
    }

    fn wait_until_at_most(&mut self, in_flight: usize) -> Result<()> {
        while self.in_flight.len() > in_flight {
            let packet = self.session.answer()?;
            self.received(&packet)?;
        }
        Ok(())
    }

    fn received(&mut self, packet: &Packet) -> Result<()> {
        let Packet::PubAck { id, reason } = *packet else { return Ok(()) };
        let topic = self.in_flight.remove(&id).unwrap_or_default();
        if reason >= packet::FAILURES {
            return Err(self.session.wire.error(format_args!("rejected a message to {topic:?}: {}", explain(reason))));
        }
        Ok(())
    }
}

impl SinkWriter for Publisher {
    type Record = Vec<u8>;

    fn write(&mut self, _transaction: &str, records: Vec<Vec<u8>>) -> Result<()> {
        for record in records {
            match self.options.topic.clone() {
                Some(topic) => self.publish(topic, self.options.retain, &record)?,
                None => {
                    let (envelope, payload) = Envelope::open(&record)?;
                    self.publish(envelope.topic, envelope.retain.unwrap_or(self.options.retain), &payload)?;
                }
            }
        }
        self.session.wire.flush()
    }

    fn prepare(&mut self, _transaction: &str) -> Result<String> {
        self.wait_until_at_most(0).map(|()| String::new())
    }

    fn tick(&mut self) -> Result<()> {
        while let Some(packet) = self.session.next(Duration::ZERO)? {
            self.received(&packet)?;
        }
        self.session.keep_alive(true)
    }
}

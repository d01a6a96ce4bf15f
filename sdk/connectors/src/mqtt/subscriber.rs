//! The source `mqtt`. It acknowledges a message once a checkpoint covers it, so the broker sends the others again.
//!
//! An offset counts the messages of this connection. One that is not empty also says that there has been a session.

use std::collections::VecDeque;
use std::time::Duration;

use millrace::custom::{ConnectorContext, Polled, SourceReader};
use millrace::{Level, Result};
use serde::Deserialize;
use serde_json::json;

use super::packet::{self, Message, Packet, explain};
use super::session::{Kept, Session};
use crate::broker::{Broker, IDLE, Lost};
use crate::envelope;

/// How much the source reads ahead under backpressure, in bytes. A broker drops what a client leaves unread for long.
const QUEUE_BYTES_MAX: usize = 32 * 1024 * 1024;

/// What a queued message costs besides its topic and payload, in bytes.
const MESSAGE_OVERHEAD_BYTES: usize = 64;

/// QoS 1, and retained messages only for a new subscription (3.8.3.1).
const SUBSCRIPTION: u8 = 0x11;

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Options {
    #[serde(flatten)]
    broker: Broker,
    topics: Vec<String>,
    client_id: String,
    session_expiry_s: u32,
    lost_messages: Lost,
    envelope: bool,
}

pub struct Subscriber {
    context: ConnectorContext,
    options: Options,
    session: Option<Session>,
    queue: Queue,
    /// The number of emitted messages that have an id, and the ids of the last ones, which are not acknowledged.
    emitted: u64,
    unacknowledged: VecDeque<u16>,
    has_warned: bool,
}

/// The messages that have arrived, and are not emitted yet.
#[derive(Default)]
struct Queue {
    messages: VecDeque<Message>,
    bytes: usize,
}

fn size(message: &Message) -> usize {
    message.topic.len() + message.payload.len() + MESSAGE_OVERHEAD_BYTES
}

impl Queue {
    fn push(&mut self, message: Message) {
        self.bytes += size(&message);
        self.messages.push_back(message);
    }

    fn pop(&mut self) -> Option<Message> {
        self.messages.pop_front().inspect(|message| self.bytes -= size(message))
    }

    /// Reads what has arrived, until the queue has this size. Returns whether that was all.
    fn fill(&mut self, session: &mut Session, bytes_max: usize) -> Result<bool> {
        while self.bytes < bytes_max {
            match session.next(Duration::ZERO)? {
                Some(Packet::Publish(message)) => self.push(message),
                Some(_) => {}
                None => return Ok(true),
            }
        }
        Ok(false)
    }
}

impl Subscriber {
    pub fn open(context: &ConnectorContext) -> Result<Self> {
        let (context, options) = (context.clone(), serde_json::from_str(&context.options)?);
        let (queue, unacknowledged) = Default::default();
        Ok(Self { context, options, session: None, queue, emitted: 0, unacknowledged, has_warned: false })
    }

    fn subscribe(&mut self, has_had_session: bool) -> Result<Session> {
        let Options { broker, topics, client_id, session_expiry_s, lost_messages, .. } = &self.options;
        let mut session = Session::open(&self.context, broker, Some(Kept { client_id, expiry_s: *session_expiry_s }))?;
        if has_had_session && !session.is_resumed {
            let lost = format!("the broker has lost the session of {client_id:?}, and perhaps messages");
            if let Err(error) = lost_messages.report(&self.context, &lost) {
                // Otherwise the next attempt would resume this session, and see no loss.
                session.forget()?;
                return Err(error);
            }
        }
        let mut body = vec![0, 1, 0];
        for topic in topics {
            body.extend(packet::text(topic)?.into_iter().chain([SUBSCRIPTION]));
        }
        packet::write(&mut session.wire.outgoing, packet::SUBSCRIBE, &[&body]);
        // The broker first sends what it has kept. If that is much, `poll` cannot wait for the answer behind it.
        while self.queue.bytes < QUEUE_BYTES_MAX {
            match session.answer()? {
                Packet::Publish(message) => self.queue.push(message),
                Packet::SubAck { reasons } => match topics.iter().zip(reasons).find(|(_, granted)| *granted != 1) {
                    Some((topic, 0)) => {
                        return Err(session.wire.error(format_args!("grants only QoS 0 for {topic:?}")));
                    }
                    Some((topic, reason)) => {
                        return Err(session
                            .wire
                            .error(format_args!("refuses the topic {topic:?}: {}", explain(reason))));
                    }
                    None => break,
                },
                _ => {}
            }
        }
        Ok(session)
    }

    /// Acknowledges all messages but the newest ones.
    fn acknowledge(&mut self, kept: usize) -> Result<()> {
        let Some(session) = &mut self.session else { return Ok(()) };
        for id in self.unacknowledged.drain(..self.unacknowledged.len().saturating_sub(kept)) {
            packet::write(&mut session.wire.outgoing, packet::PUBACK, &[&id.to_be_bytes()]);
        }
        session.wire.flush()
    }
}

impl SourceReader for Subscriber {
    type Record = Vec<u8>;

    fn splits(&mut self) -> Result<Vec<String>> {
        // Shows a wrong address or password to the user who submits the job.
        Session::open(&self.context, &self.options.broker, None)?.forget()?;
        Ok(vec![String::new()])
    }

    fn poll(&mut self, _split: &str, offset: &str, bytes_max: usize) -> Result<Polled<Vec<u8>>> {
        let mut session = self.session.take().map_or_else(|| self.subscribe(!offset.is_empty()), Ok)?;
        // Reads ahead as far as it may, since the broker drops messages when its own queue is full.
        let has_read_all = self.queue.fill(&mut session, QUEUE_BYTES_MAX)?;
        self.session = Some(session);
        let (mut records, mut bytes) = (Vec::new(), 0);
        while bytes < bytes_max
            && let Some(message) = self.queue.pop()
        {
            bytes += size(&message);
            self.emitted += u64::from(message.id.is_some());
            self.unacknowledged.extend(message.id);
            let Message { topic, retain, payload, .. } = message;
            records.push(match self.options.envelope {
                true => envelope::wrap(json!({ "topic": topic, "retain": retain }), &payload),
                false => payload,
            });
        }
        if !self.context.checkpointed {
            self.acknowledge(0)?;
        } else if self.unacknowledged.len() >= u16::MAX.into() && !std::mem::replace(&mut self.has_warned, true) {
            let warning = "65,535 messages wait for a checkpoint, so the broker has to queue or drop further ones: take checkpoints more often";
            self.context.log(Level::Warn, warning);
        }
        let is_idle = has_read_all && self.queue.messages.is_empty();
        Ok(if is_idle { Polled::idle(records, self.emitted, IDLE) } else { Polled::more(records, self.emitted) })
    }

    fn checkpointed(&mut self, _split: &str, offset: &str) -> Result<()> {
        self.acknowledge(usize::try_from(self.emitted.saturating_sub(offset.parse()?))?)
    }

    fn tick(&mut self) -> Result<()> {
        let Some(session) = &mut self.session else { return Ok(()) };
        let has_read_all = self.queue.fill(session, QUEUE_BYTES_MAX)?;
        session.keep_alive(has_read_all)
    }
}

//! The source `mqtt`. It acknowledges a message once a checkpoint covers it, so the broker sends the others again.
//!
//! An offset counts the messages of this reader. One that is not empty also says that there has been a session.

use std::collections::VecDeque;

use millrace::custom::{ConnectorContext, Polled, SourceReader};
use millrace::{Level, Result};
use serde::Deserialize;
use serde_json::json;

use super::packet::{self, Message};
use super::session::{Login, Session};
use super::subscription::{Subscription, size};
use crate::broker::{Broker, IDLE, Lost};
use crate::envelope;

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
    subscription: Option<Subscription>,
    /// The number of emitted messages that have an id, and the ids of the last ones, which are not acknowledged.
    emitted: u64,
    unacknowledged: VecDeque<u16>,
    has_warned: bool,
}

impl Subscriber {
    pub fn open(context: &ConnectorContext) -> Result<Self> {
        let (context, options) = (context.clone(), serde_json::from_str(&context.options)?);
        Ok(Self {
            context,
            options,
            subscription: None,
            emitted: 0,
            unacknowledged: VecDeque::new(),
            has_warned: false,
        })
    }

    fn subscribe(&self, has_had_session: bool) -> Result<Subscription> {
        let Options { broker, topics, client_id, session_expiry_s, lost_messages, .. } = &self.options;
        let login = Login { client_id, expiry_s: Some(*session_expiry_s), drops_large: *lost_messages == Lost::Skip };
        let session = Session::open(&self.context, broker, &login)?;
        if has_had_session && !session.is_resumed {
            let lost = format!("the broker has lost the session of {client_id:?}, and perhaps messages");
            if let Err(error) = lost_messages.report(&self.context, &lost) {
                // Otherwise the next attempt would resume this session, and see no loss.
                session.forget()?;
                return Err(error);
            }
        }
        Subscription::new(session, topics, self.context.now_ms())
    }

    /// Returns the connection to read from. One with a gap is replaced when that repeats no message.
    fn connected(&mut self, has_had_session: bool) -> Result<Subscription> {
        match self.subscription.take() {
            None => self.subscribe(has_had_session),
            Some(old) if old.has_gap && old.is_empty() && self.unacknowledged.is_empty() => {
                self.context.log(Level::Warn, "the broker seems to have dropped packets: connecting again to get them");
                // The old connection stays open meanwhile, so that the broker never takes the client for absent.
                self.subscribe(true)
            }
            Some(subscription) => Ok(subscription),
        }
    }

    /// Acknowledges all messages but the newest ones.
    fn acknowledge(&mut self, kept: usize) -> Result<()> {
        let Some(Subscription { session, .. }) = &mut self.subscription else { return Ok(()) };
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
        let client_id = &format!("{}-probe", self.options.client_id);
        Session::open(&self.context, &self.options.broker, &Login { client_id, ..Login::default() })?.forget()?;
        Ok(vec![String::new()])
    }

    fn poll(&mut self, _split: &str, offset: &str, bytes_max: usize) -> Result<Polled<Vec<u8>>> {
        let mut subscription = self.connected(!offset.is_empty())?;
        subscription.fill(self.context.now_ms())?;
        let (mut records, mut bytes) = (Vec::new(), 0);
        while bytes < bytes_max
            && let Some(message) = subscription.pop()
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
        self.subscription = Some(subscription);
        if !self.context.checkpointed {
            self.acknowledge(0)?;
        } else if self.unacknowledged.len() >= u16::MAX.into() && !std::mem::replace(&mut self.has_warned, true) {
            let warning = "65,535 messages wait for a checkpoint, so the broker has to queue or drop further ones: \
                           take checkpoints more often";
            self.context.log(Level::Warn, warning);
        }
        Ok(if records.is_empty() {
            Polled::idle(records, self.emitted, IDLE)
        } else {
            Polled::more(records, self.emitted)
        })
    }

    fn checkpointed(&mut self, _split: &str, offset: &str) -> Result<()> {
        self.acknowledge(usize::try_from(self.emitted.saturating_sub(offset.parse()?))?)
    }

    fn tick(&mut self) -> Result<()> {
        let Some(subscription) = &mut self.subscription else { return Ok(()) };
        let has_read_all = subscription.fill(self.context.now_ms())?;
        subscription.session.keep_alive(has_read_all)
    }
}

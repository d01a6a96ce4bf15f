//! The source `mqtt`. It acknowledges a message once a checkpoint covers it, so the broker sends the others again.
//!
//! An offset counts the messages of this reader. One that is not empty also says that there has been a session. Each further
//! line of it is a filter that the session may have.

use std::collections::VecDeque;

use millrace::custom::{ConnectorContext, Polled, SourceReader};
use millrace::{Level, Result};
use serde::Deserialize;
use serde_json::json;

use super::filters::{self, with_slashes};
use super::packet::{self, Message, Version};
use super::session::{self, Login, Session};
use super::subscription::{Subscription, size};
use crate::broker::{Broker, IDLE, Lost};
use crate::counters;
use crate::envelope;
use crate::rotation::current_options;

/// The number of unacknowledged messages after which most brokers of version 3.1.1 send no more.
const IN_FLIGHT_V3: usize = 20;

/// Filters beyond this size stay out of an offset, in bytes.
const FILTERS_BYTES_MAX: usize = 32 * 1024;

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Options {
    #[serde(flatten)]
    broker: Broker,
    version: Version,
    topics: Vec<String>,
    client_id: String,
    session_expiry_s: u32,
    lost_messages: Lost,
    envelope: bool,
    other_topics: bool,
    /// Set by the host to have the listing remove the session.
    #[serde(default)]
    ends_session: bool,
}

pub struct Subscriber {
    context: ConnectorContext,
    options: Options,
    subscription: Option<Subscription>,
    /// The number of emitted messages that have an id, and the answers that the last ones have not got.
    emitted: u64,
    unacknowledged: VecDeque<(u8, u16)>,
    has_warned: bool,
    has_warned_of_qos: bool,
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
            has_warned_of_qos: false,
        })
    }

    fn subscribe(&self, offset: &str, is_granted: bool) -> Result<Subscription> {
        let Options { broker, version, topics, client_id, session_expiry_s, lost_messages, .. } = &self.options;
        let login = Login {
            version: *version,
            client_id,
            expiry_s: Some(*session_expiry_s),
            drops_large: *lost_messages == Lost::Skip,
        };
        let current: Option<Broker> = current_options(&self.context);
        let session = Session::open(&self.context, current.as_ref().unwrap_or(broker), &login)?;
        if !offset.is_empty() && !session.is_resumed {
            let lost = format!("the broker has lost the session of {client_id:?}, so messages may be missing");
            if let Err(error) = lost_messages.report(&self.context, "the MQTT session", &lost) {
                // Otherwise the next attempt would resume this session, and see no loss.
                session.forget(broker, &login)?;
                return Err(error);
            }
        }
        // In version 3.1.1, each request brings all retained messages again, which can cause the next gap.
        let requested = if is_granted && session.is_resumed && *version == Version::V3 { &[] } else { &topics[..] };
        let mut subscription = Subscription::new(session, requested, self.context.now_ms())?;
        for removed in offset
            .split('\n')
            .skip(1)
            .filter(|filter| topics.iter().all(|topic| with_slashes(topic) != with_slashes(filter)))
        {
            subscription.unsubscribe(removed)?;
        }
        Ok(subscription)
    }

    fn offset(&self, subscription: &Subscription) -> String {
        let mut offset = self.emitted.to_string();
        for filter in self.options.topics.iter().chain(subscription.unsubscribing.values()) {
            if offset.len() + filter.len() < FILTERS_BYTES_MAX {
                offset.extend(["\n", filter]);
            }
        }
        offset
    }

    /// Returns the connection to read from. One with a gap is replaced when that repeats no message.
    fn connected(&mut self, offset: &str) -> Result<Subscription> {
        match self.subscription.take() {
            None => self.subscribe(offset, false),
            Some(old) if old.has_gap && old.is_empty() && self.unacknowledged.is_empty() => {
                let warning = "the broker has skipped messages; reconnecting to fetch them. They are lost if the \
                               broker's queue was full (max_queued_messages in Mosquitto)";
                self.context.log(Level::Warn, warning);
                counters::add(&self.context, counters::MQTT_GAPS, 1);
                // The old connection stays open meanwhile, so that the broker never takes the client for absent.
                self.subscribe(offset, old.is_granted())
            }
            Some(subscription) => Ok(subscription),
        }
    }

    /// Acknowledges all messages but the newest ones.
    fn acknowledge(&mut self, kept: usize) -> Result<()> {
        let Some(Subscription { session, .. }) = &mut self.subscription else { return Ok(()) };
        for (answer, id) in self.unacknowledged.drain(..self.unacknowledged.len().saturating_sub(kept)) {
            packet::write(&mut session.wire.outgoing, answer, &[&id.to_be_bytes()]);
        }
        session.wire.flush()
    }
}

impl SourceReader for Subscriber {
    type Record = Vec<u8>;

    fn splits(&mut self) -> Result<Vec<String>> {
        if self.options.ends_session {
            // A clean login discards the earlier session, and the new one ends with its connection.
            let Options { broker, version, client_id, .. } = &self.options;
            let login = Login { version: *version, client_id, expiry_s: None, drops_large: false };
            Session::open(&self.context, broker, &login)?;
            return Ok(Vec::new());
        }

        // Shows a wrong address to the user who submits the job. Any login could take over the session, or end it: some brokers
        // use the user's name as the client id.
        session::connect(&self.options.broker)?;
        Ok(vec![String::new()])
    }

    fn poll(&mut self, _split: &str, offset: &str, bytes_max: usize) -> Result<Polled<Vec<u8>>> {
        let mut subscription = self.connected(offset)?;
        subscription.fill(self.context.now_ms())?;
        let (mut records, mut bytes) = (Vec::new(), 0);
        let own_id = filters::id_of(&self.options.topics);
        while bytes < bytes_max
            && let Some(message) = subscription.pop()
        {
            bytes += size(&message);
            self.emitted += u64::from(message.id.is_some());
            self.unacknowledged.extend(message.id.map(|id| (message.answer, id)));
            let is_wanted = self.options.other_topics
                || message.subscriptions.contains(&own_id)
                || self.options.topics.iter().any(|filter| filters::matches(filter, &message.topic));
            if !is_wanted {
                counters::add(&self.context, counters::OTHER_TOPICS, 1);
                if subscription.unsubscribe(&message.topic)? {
                    let warning = format!(
                        "dropping the messages of {:?}, which matches no topic filter; set \"other-topics\" (SQL: \
                         'scan.other-topics') to keep them",
                        message.topic
                    );
                    self.context.log(Level::Warn, &warning);
                }
                continue;
            }
            if message.id.is_none()
                && self.context.checkpointed
                && !std::mem::replace(&mut self.has_warned_of_qos, true)
            {
                let warning = format!(
                    "a message of {:?} has QoS 0, so a failure can lose such messages. The QoS was set by the \
                     publisher or by an earlier subscription in this session",
                    message.topic
                );
                self.context.log(Level::Warn, &warning);
            }
            let Message { topic, retain, payload, .. } = message;
            records.push(match self.options.envelope {
                true => envelope::wrap(json!({ "topic": topic, "retain": retain }), &payload),
                false => payload,
            });
        }
        let offset = self.offset(&subscription);
        self.subscription = Some(subscription);
        let (usual_max, remedy) = match self.options.version {
            Version::V3 => (IN_FLIGHT_V3, "raise the broker's limit on in-flight messages, or use MQTT 5"),
            Version::V5 => (u16::MAX.into(), "take checkpoints more often"),
        };
        if !self.context.checkpointed {
            self.acknowledge(0)?;
        } else if self.unacknowledged.len() >= usual_max && !std::mem::replace(&mut self.has_warned, true) {
            let warning = format!(
                "{usual_max} messages wait for a checkpoint, so the broker may queue or drop further ones: {remedy}"
            );
            self.context.log(Level::Warn, &warning);
        }
        Ok(if bytes == 0 { Polled::idle(records, offset, IDLE) } else { Polled::more(records, offset) })
    }

    fn checkpointed(&mut self, _split: &str, offset: &str) -> Result<()> {
        let covered = offset.split('\n').next().unwrap_or_default().parse()?;
        self.acknowledge(usize::try_from(self.emitted.saturating_sub(covered))?)
    }

    fn tick(&mut self) -> Result<()> {
        let Some(subscription) = &mut self.subscription else { return Ok(()) };
        let has_read_all = subscription.fill(self.context.now_ms())?;
        subscription.session.keep_alive(has_read_all)
    }
}

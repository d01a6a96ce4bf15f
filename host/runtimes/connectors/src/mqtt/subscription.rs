//! The messages of one connection, from their arrival until they are emitted.
//!
//! If a client reads too slowly, Mosquitto drops packets on their way to it, and counts them as sent. It sends such
//! messages again only to the session's next connection. They show as a gap in its ids, or as a missing answer.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use millrace::Result;

use super::filters;
use super::packet::{self, Message, Packet, Version, explain};
use super::session::Session;
use crate::broker::ANSWER_TIMEOUT;

/// How much is read ahead, in bytes.
const QUEUE_BYTES_MAX: usize = 32 * 1024 * 1024;

/// What a queued message costs besides its topic and payload, in bytes.
const MESSAGE_OVERHEAD_BYTES: usize = 64;

/// The options of a subscription (3.8.3.1).
const QOS_1: u8 = 0x01;
const RETAINED_ONLY_IF_NEW: u8 = 0x10;

/// The packet ids of requests to unsubscribe follow that of the one to subscribe.
const SUBSCRIBE_ID: u16 = 1;
/// The number of filters that one connection unsubscribes from.
const UNSUBSCRIBED_MAX: usize = 1_000;

/// A gap counts only after this many consecutive ids, since a broker may choose its ids in any order.
const CONSECUTIVE_MIN: u32 = 100;

/// How long the answer to the subscription may take after the messages that the broker had kept, in milliseconds.
const LATE_ANSWER_MS: u64 = 1_000;

pub struct Subscription {
    pub session: Session,
    /// The topics, until the broker has granted them.
    requested: Option<Vec<String>>,
    /// The filters that it has asked to unsubscribe from, and by their packet ids those without an answer.
    unsubscribed: BTreeSet<String>,
    pub unsubscribing: BTreeMap<u16, String>,
    messages: VecDeque<Message>,
    bytes: usize,
    last_id: Option<u16>,
    consecutive: u32,
    /// When the last packet has arrived.
    heard_ms: i64,
    /// Whether the broker seems to have dropped packets. Nothing more is read then.
    pub has_gap: bool,
}

pub fn size(message: &Message) -> usize {
    message.topic.len() + message.payload.len() + MESSAGE_OVERHEAD_BYTES
}

impl Subscription {
    /// Subscribes, without waiting for the answer: a broker first sends what it has kept.
    pub fn new(mut session: Session, topics: &[String], now_ms: i64) -> Result<Self> {
        let id = [vec![packet::SUBSCRIPTION_ID], packet::variable(filters::id_of(topics) as usize)].concat();
        let id = if session.property(packet::HAS_SUBSCRIPTION_IDS) == Some(0) { &[] } else { &id[..] };
        let mut body = [&SUBSCRIBE_ID.to_be_bytes()[..], &session.version.properties(id)].concat();
        let options = if session.version == Version::V3 { QOS_1 } else { QOS_1 | RETAINED_ONLY_IF_NEW };
        for topic in topics {
            body.extend(packet::text(topic)?.into_iter().chain([options]));
        }
        let requested = Some(topics.to_vec()).filter(|topics| !topics.is_empty());
        if requested.is_some() {
            packet::write(&mut session.wire.outgoing, packet::SUBSCRIBE, &[&body]);
            session.wire.flush()?;
        }
        Ok(Self {
            session,
            requested,
            unsubscribed: BTreeSet::new(),
            unsubscribing: BTreeMap::new(),
            messages: VecDeque::new(),
            bytes: 0,
            last_id: None,
            consecutive: 0,
            heard_ms: now_ms,
            has_gap: false,
        })
    }

    /// Asks to end a subscription that the session may have. Returns whether that is a new request.
    pub fn unsubscribe(&mut self, filter: &str) -> Result<bool> {
        if self.unsubscribed.len() >= UNSUBSCRIBED_MAX || !self.unsubscribed.insert(filter.to_owned()) {
            return Ok(false);
        }
        let id = SUBSCRIBE_ID + self.unsubscribed.len() as u16;
        self.unsubscribing.insert(id, filter.to_owned());
        let Session { wire, version, .. } = &mut self.session;
        packet::write(
            &mut wire.outgoing,
            packet::UNSUBSCRIBE,
            &[&id.to_be_bytes(), &version.properties(&[]), &packet::text(filter)?],
        );
        wire.flush().map(|()| true)
    }

    pub fn is_granted(&self) -> bool {
        self.requested.is_none()
    }

    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    pub fn pop(&mut self) -> Option<Message> {
        self.messages.pop_front().inspect(|message| self.bytes -= size(message))
    }

    /// Reads ahead as far as it may. Returns whether it has read all that has arrived.
    pub fn fill(&mut self, now_ms: i64) -> Result<bool> {
        while self.bytes < QUEUE_BYTES_MAX && !self.has_gap {
            match self.session.next(Duration::ZERO)? {
                Some(Packet::Publish(message)) => self.push(message),
                Some(Packet::SubAck { reasons }) => self.check_granted(&reasons)?,
                Some(Packet::UnsubAck { id }) => drop(self.unsubscribing.remove(&id)),
                Some(Packet::PubRel { id }) => {
                    packet::write(&mut self.session.wire.outgoing, packet::PUBCOMP, &[&id.to_be_bytes()]);
                }
                Some(_) => {}
                None => {
                    self.session.wire.flush()?;
                    return self.check_answered(now_ms.abs_diff(self.heard_ms)).map(|()| true);
                }
            }
            self.heard_ms = now_ms;
        }
        Ok(false)
    }

    fn push(&mut self, message: Message) {
        if let Some(id) = message.id {
            let follows = self.last_id.replace(id).is_some_and(|last| id == last % u16::MAX + 1);
            self.has_gap = !follows && self.consecutive >= CONSECUTIVE_MIN;
            self.consecutive = if follows { self.consecutive.saturating_add(1) } else { 0 };
        }
        self.bytes += size(&message);
        self.messages.push_back(message);
    }

    fn check_granted(&mut self, reasons: &[u8]) -> Result<()> {
        let (topics, wire) = (self.requested.take().unwrap_or_default(), &self.session.wire);
        match topics.iter().zip(reasons).find(|(_, granted)| **granted != 1) {
            Some((topic, 0)) => Err(wire.error(format_args!("grants only QoS 0 for {topic:?}"))),
            Some((topic, reason)) => Err(wire.error(format_args!("refuses the topic {topic:?}: {}", explain(*reason)))),
            None => Ok(()),
        }
    }

    fn check_answered(&mut self, silent_ms: u64) -> Result<()> {
        if self.requested.is_some() {
            self.has_gap = self.last_id.is_some() && silent_ms >= LATE_ANSWER_MS;
            if !self.has_gap && u128::from(silent_ms) >= ANSWER_TIMEOUT.as_millis() {
                return Err(self.session.wire.silent());
            }
        }
        Ok(())
    }
}

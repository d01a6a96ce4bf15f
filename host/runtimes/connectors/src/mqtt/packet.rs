//! The packets of MQTT that the connectors use. Numbers in comments are sections of the specification of version 5.0.

use millrace::{Error, Result};
use serde::Deserialize;

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
pub enum Version {
    #[serde(rename = "3.1.1")]
    V3 = 4,
    #[serde(rename = "5")]
    V5 = 5,
}

impl Version {
    /// Returns properties with their length in front. Version 3.1.1 has none.
    pub fn properties(self, properties: &[u8]) -> Vec<u8> {
        if self == Self::V3 { Vec::new() } else { [&variable(properties.len()), properties].concat() }
    }
}

/// The first bytes of packets (2.1.2).
pub const CONNECT: u8 = 0x10;
pub const PUBLISH_QOS_1: u8 = 0x32;
pub const PUBACK: u8 = 0x40;
pub const PUBREC: u8 = 0x50;
pub const PUBCOMP: u8 = 0x70;
pub const SUBSCRIBE: u8 = 0x82;
pub const UNSUBSCRIBE: u8 = 0xa2;
pub const PINGREQ: u8 = 0xc0;
pub const DISCONNECT: u8 = 0xe0;

/// Properties (2.2.2.2).
pub const SUBSCRIPTION_ID: u8 = 0x0b;
pub const SESSION_EXPIRY: u8 = 0x11;
pub const SERVER_KEEP_ALIVE: u8 = 0x13;
pub const RECEIVE_MAXIMUM: u8 = 0x21;
pub const MAXIMUM_QOS: u8 = 0x24;
pub const MAXIMUM_PACKET_SIZE: u8 = 0x27;
pub const HAS_SUBSCRIPTION_IDS: u8 = 0x29;

/// Reason codes from this one on are failures (2.4).
pub const FAILURES: u8 = 0x80;

pub enum Packet {
    ConnAck { has_session: bool, reason: u8, numbers: Vec<(u8, u32)> },
    Publish(Message),
    PubAck { id: u16, reason: u8 },
    PubRel { id: u16 },
    SubAck { reasons: Vec<u8> },
    UnsubAck { id: u16 },
    PingResp,
    Disconnect { reason: u8 },
}

pub struct Message {
    /// `None` with QoS 0.
    pub id: Option<u16>,
    /// The first byte of its acknowledgement.
    pub answer: u8,
    /// The identifiers of the subscriptions that it is for.
    pub subscriptions: Vec<u32>,
    pub topic: String,
    pub retain: bool,
    pub payload: Vec<u8>,
}

/// Appends a packet whose body consists of these parts.
pub fn write(out: &mut Vec<u8>, first: u8, parts: &[&[u8]]) {
    out.push(first);
    out.extend(variable(parts.iter().map(|part| part.len()).sum()));
    parts.iter().for_each(|part| out.extend_from_slice(part));
}

/// Returns a variable byte integer (1.5.5).
pub fn variable(mut number: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

/// Returns a text with its length in front.
pub fn text(text: &str) -> Result<Vec<u8>> {
    let length = u16::try_from(text.len()).map_err(|_| Error::msg("MQTT allows names of at most 65,535 bytes"))?;
    Ok([&length.to_be_bytes(), text.as_bytes()].concat())
}

/// Returns the sizes of the first packet's header and body, once its header is complete.
pub fn sizes(bytes: &[u8]) -> Option<(usize, usize)> {
    let mut rest = Reader(bytes.get(1..)?);
    match rest.variable() {
        Some(length) => Some((bytes.len() - rest.0.len(), length)),
        // A length has at most four bytes.
        None => (bytes.len() > 4).then_some((0, usize::MAX)),
    }
}

/// Returns `None` for a packet that is malformed, or that a broker must not send to this client.
pub fn parse(version: Version, first: u8, body: &[u8]) -> Option<Packet> {
    let mut body = Reader(body);
    let properties = |body: &mut Reader<'_>| if version == Version::V3 { Some(Vec::new()) } else { body.properties() };
    Some(match first >> 4 {
        2 => {
            let (flags, reason) = (body.number(1)?, body.number(1)? as u8);
            // A broker of version 3 refuses without properties.
            let numbers = if body.0.is_empty() { Vec::new() } else { body.properties()? };
            Packet::ConnAck { has_session: flags & 1 == 1, reason, numbers }
        }
        3 => {
            let topic = String::from_utf8(body.sized()?.to_vec()).ok()?;
            let (id, answer) = match first >> 1 & 3 {
                0 => (None, 0),
                1 => (Some(body.number(2)? as u16), PUBACK),
                // The session of another client may have subscribed with QoS 2.
                2 => (Some(body.number(2)? as u16), PUBREC),
                _ => return None,
            };
            let numbers = properties(&mut body)?.into_iter();
            let subscriptions = numbers.filter(|(name, _)| *name == SUBSCRIPTION_ID).map(|(_, id)| id).collect();
            Packet::Publish(Message {
                id,
                answer,
                subscriptions,
                topic,
                retain: first & 1 == 1,
                payload: body.0.to_vec(),
            })
        }
        4 => Packet::PubAck { id: body.number(2)? as u16, reason: body.number(1).unwrap_or(0) as u8 },
        6 => Packet::PubRel { id: body.number(2)? as u16 },
        9 => {
            body.number(2)?;
            properties(&mut body)?;
            Packet::SubAck { reasons: body.0.to_vec() }
        }
        11 => Packet::UnsubAck { id: body.number(2)? as u16 },
        13 => Packet::PingResp,
        14 => Packet::Disconnect { reason: body.number(1).unwrap_or(0) as u8 },
        _ => return None,
    })
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(count)?;
        self.0 = rest;
        Some(taken)
    }

    fn number(&mut self, bytes: usize) -> Option<u32> {
        Some(self.take(bytes)?.iter().fold(0, |number, byte| number << 8 | u32::from(*byte)))
    }

    fn variable(&mut self) -> Option<usize> {
        let mut number = 0;
        for shift in [0, 7, 14, 21] {
            let byte = self.number(1)? as usize;
            number |= (byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(number);
            }
        }
        None
    }

    fn sized(&mut self) -> Option<&'a [u8]> {
        let length = self.number(2)?;
        self.take(length as usize)
    }

    /// Returns the properties that are numbers, and skips the others.
    fn properties(&mut self) -> Option<Vec<(u8, u32)>> {
        let length = self.variable()?;
        let (mut all, mut numbers) = (Reader(self.take(length)?), Vec::new());
        while let Some(id) = all.number(1) {
            match id as u8 {
                id @ (0x01 | 0x17 | 0x19 | 0x24 | 0x25 | 0x28..=0x2a) => numbers.push((id, all.number(1)?)),
                id @ (0x13 | 0x21..=0x23) => numbers.push((id, all.number(2)?)),
                id @ (0x02 | 0x11 | 0x18 | 0x27) => numbers.push((id, all.number(4)?)),
                SUBSCRIPTION_ID => numbers.push((SUBSCRIPTION_ID, all.variable()? as u32)),
                0x26 => _ = (all.sized()?, all.sized()?),
                _ => _ = all.sized()?,
            }
        }
        Some(numbers)
    }
}

/// Returns a reason code in words.
pub fn explain(reason: u8) -> String {
    let meaning = match reason {
        0x01 | 0x84 => "it does not support this version of MQTT: set \"version\"",
        0x02 | 0x85 => "the client id is not valid",
        0x04 | 0x86 => "the user or the password is wrong",
        0x05 | 0x87 => "the client is not authorized",
        0x03 | 0x88 | 0x89 | 0x8b => "it is not available",
        0x8d => "the keep-alive timeout expired",
        0x8e => "another client has connected with the same id",
        0x8f | 0x90 => "the topic is not valid",
        0x95 => "the message is too large",
        0x96 | 0x97 => "a quota is exceeded",
        0x9a => "it does not support retained messages",
        _ => "see the broker's log",
    };
    format!("{meaning} (reason code 0x{reason:02x})")
}

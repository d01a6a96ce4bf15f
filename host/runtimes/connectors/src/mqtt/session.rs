//! A connection to an MQTT broker: logs in, reads packets, and keeps the connection alive.

use std::time::Duration;

use millrace::custom::ConnectorContext;
use millrace::{Level, Result};

use super::packet::{self, Packet, Version, explain};
use crate::broker::{ANSWER_TIMEOUT, Broker, MESSAGE_BYTES_MAX, Wire};

const KEEP_ALIVE_S: u16 = 60;

/// How a client logs in.
pub struct Login<'a> {
    pub version: Version,
    /// If it is empty, the broker chooses one.
    pub client_id: &'a str,
    /// How long the broker keeps the session; `None` for a new one that ends with the connection.
    pub expiry_s: Option<u32>,
    /// Whether the broker should drop the messages that are too large for the client.
    pub drops_large: bool,
}

pub struct Session {
    pub wire: Wire,
    pub version: Version,
    context: ConnectorContext,
    /// Whether the broker has resumed a session.
    pub is_resumed: bool,
    numbers: Vec<(u8, u32)>,
    pinged_ms: i64,
    /// The number of pings since the last packet from the broker.
    unanswered: u32,
}

/// Opens a connection without logging in.
pub fn connect(broker: &Broker) -> Result<Wire> {
    let mut wire = Wire::open(broker)?;
    if broker.uses_tls {
        wire.connection.start_tls(&broker.tls)?;
    }
    Ok(wire)
}

impl Session {
    pub fn open(context: &ConnectorContext, broker: &Broker, login: &Login<'_>) -> Result<Self> {
        let mut wire = connect(broker)?;
        let version = login.version;
        let flags = u8::from(broker.user.is_some()) << 7
            | u8::from(broker.password.is_some()) << 6
            | u8::from(login.expiry_s.is_none()) << 1;
        let mut body = [&packet::text("MQTT")?[..], &[version as u8, flags], &KEEP_ALIVE_S.to_be_bytes()].concat();
        // Mosquitto sends only 20 unacknowledged messages unless the client names a limit.
        let mut properties = vec![packet::RECEIVE_MAXIMUM, 0xff, 0xff, packet::SESSION_EXPIRY];
        properties.extend(login.expiry_s.unwrap_or(0).to_be_bytes());
        if login.drops_large {
            properties
                .extend([packet::MAXIMUM_PACKET_SIZE].into_iter().chain((MESSAGE_BYTES_MAX as u32).to_be_bytes()));
        }
        body.extend(version.properties(&properties));
        for text in [Some(login.client_id), broker.user.as_deref(), broker.password.as_deref()].into_iter().flatten() {
            body.extend(packet::text(text)?);
        }
        packet::write(&mut wire.outgoing, packet::CONNECT, &[&body]);
        let (context, pinged_ms) = (context.clone(), context.now_ms());
        let mut session =
            Self { wire, version, context, is_resumed: false, numbers: Vec::new(), pinged_ms, unanswered: 0 };
        let answer = session.answer();
        if answer.is_err() && login.expiry_s.is_some() {
            let warning = "the broker did not answer the connection request, but may have started a new session. If \
                           it had lost the old session, the next attempt cannot detect the missing messages";
            session.context.log(Level::Warn, warning);
        }
        match answer? {
            Packet::ConnAck { has_session, reason: 0, numbers } => {
                Ok(Self { is_resumed: has_session, numbers, ..session })
            }
            Packet::ConnAck { reason, .. } => {
                Err(session.wire.error(format_args!("refuses the connection: {}", explain(reason))))
            }
            _ => Err(session.wire.error("does not speak MQTT")),
        }
    }

    /// Returns a property of the broker's answer to the login.
    pub fn property(&self, id: u8) -> Option<u32> {
        self.numbers.iter().find(|(known, _)| *known == id).map(|(_, number)| *number)
    }

    /// Returns the next packet, or `None` if the broker is silent for this long.
    pub fn next(&mut self, timeout: Duration) -> Result<Option<Packet>> {
        loop {
            match packet::sizes(self.wire.unread()) {
                Some((_, body)) if body > MESSAGE_BYTES_MAX => {
                    let remedy = "With MQTT 5, the broker drops such messages if you set \"lost-messages\" to \
                                  \"skip\" (SQL: 'scan.lost-messages')";
                    return Err(self
                        .wire
                        .error(format_args!("has sent a message of more than {MESSAGE_BYTES_MAX} bytes. {remedy}")));
                }
                Some((header, body)) if self.wire.unread().len() >= header + body => {
                    self.unanswered = 0;
                    let bytes = self.wire.consume(header + body);
                    match packet::parse(self.version, bytes[0], &bytes[header..]) {
                        Some(Packet::PingResp) => {}
                        Some(Packet::Disconnect { reason }) => {
                            return Err(self.wire.error(format_args!("has ended the connection: {}", explain(reason))));
                        }
                        None => return Err(self.wire.error("sent an invalid MQTT packet")),
                        packet => return Ok(packet),
                    }
                }
                _ if self.wire.fill(timeout)? => {}
                _ => return Ok(None),
            }
        }
    }

    /// Sends what is waiting, and returns the next packet.
    pub fn answer(&mut self) -> Result<Packet> {
        self.wire.flush()?;
        self.next(ANSWER_TIMEOUT)?.ok_or_else(|| self.wire.silent())
    }

    /// Pings three times in each period of the keepalive. `has_read_all`: whether the caller would have seen an answer.
    pub fn keep_alive(&mut self, has_read_all: bool) -> Result<()> {
        let period_s = self.property(packet::SERVER_KEEP_ALIVE).filter(|s| *s > 0).unwrap_or(KEEP_ALIVE_S.into());
        let now_ms = self.context.now_ms();
        if now_ms.abs_diff(self.pinged_ms) < u64::from(period_s) * 1000 / 3 {
            return Ok(());
        }
        if has_read_all && self.unanswered >= 3 {
            return Err(self.wire.error(format_args!("has been silent for {period_s} s")));
        }
        (self.pinged_ms, self.unanswered) = (now_ms, self.unanswered + 1);
        packet::write(&mut self.wire.outgoing, packet::PINGREQ, &[]);
        self.wire.flush()
    }

    /// Ends the connection, and makes the broker forget the session.
    pub fn forget(mut self, broker: &Broker, login: &Login<'_>) -> Result<()> {
        if self.version == Version::V3 {
            // Only a clean session ends with its connection.
            self = Self::open(&self.context, broker, &Login { expiry_s: None, ..*login })?;
            packet::write(&mut self.wire.outgoing, packet::DISCONNECT, &[]);
        } else {
            packet::write(&mut self.wire.outgoing, packet::DISCONNECT, &[&[0, 5, packet::SESSION_EXPIRY, 0, 0, 0, 0]]);
        }
        self.wire.flush()
    }
}

//! A connection to a NATS server, with one subscription for all replies.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace::custom::ConnectorContext;
use millrace::{Error, Result};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::broker::{ANSWER_TIMEOUT, Broker, MESSAGE_BYTES_MAX, Wire};

/// Maximum length of a line of the protocol, in bytes.
const LINE_BYTES_MAX: usize = 64 * 1024;

/// Maximum size of what the server delivers, in bytes. An answer of the API may have a message in base64.
const RECEIVED_BYTES_MAX: usize = MESSAGE_BYTES_MAX / 2 * 3;

/// The status of a reply if nobody listens to the request's subject.
pub const NO_RESPONDERS: u16 = 503;

#[derive(Deserialize)]
struct Info {
    client_id: u64,
    server_id: String,
    max_payload: usize,
    #[serde(default)]
    tls_required: bool,
}

pub struct Message {
    pub subject: String,
    pub reply: String,
    /// Set if the server tells something, instead of delivering a message.
    pub status: Option<(u16, String)>,
    pub headers: BTreeMap<String, String>,
    pub payload: Vec<u8>,
}

enum Received {
    Message(Message),
    Info(String),
    Pong,
}

/// An error of JetStream's API.
#[derive(Deserialize)]
pub struct ApiError {
    #[serde(default)]
    pub err_code: u32,
    pub description: String,
}

pub struct Client {
    pub wire: Wire,
    /// Maximum size of a message's headers and payload, in bytes.
    pub max_payload: usize,
    inbox: String,
    requests: u64,
}

impl Client {
    pub fn open(context: &ConnectorContext, broker: &Broker) -> Result<Self> {
        let mut client = Self { wire: Wire::open(broker)?, max_payload: 0, inbox: String::new(), requests: 0 };
        let Some(Received::Info(info)) = client.receive(ANSWER_TIMEOUT)? else {
            return Err(client.wire.error("did not send a NATS greeting"));
        };
        let info: Info = serde_json::from_str(&info)?;
        if broker.uses_tls {
            // Bytes from before the handshake must not pass for protected ones.
            client.wire.consume(client.wire.unread().len());
            client.wire.connection.start_tls(&broker.tls)?;
        } else if info.tls_required {
            return Err(client.wire.error("requires TLS: write its URL with tls://"));
        }
        let mut login = json!({
            "verbose": false, "name": "millrace", "protocol": 1, "headers": true, "no_responders": true,
            "tls_required": broker.uses_tls,
        });
        if let Some(user) = &broker.user {
            login["user"] = user.as_str().into();
        }
        if let Some(password) = &broker.password {
            login[if broker.user.is_some() { "pass" } else { "auth_token" }] = password.as_str().into();
        }
        // A server gives each of its connections another number.
        client.inbox = format!("_INBOX.{}-{}-{}", info.server_id, info.client_id, context.now_ms());
        client.max_payload = info.max_payload;
        client.wire.outgoing.extend(format!("CONNECT {login}\r\nSUB {}.* 1\r\nPING\r\n", client.inbox).bytes());
        client.wire.flush()?;
        while !matches!(client.receive(ANSWER_TIMEOUT)?.ok_or_else(|| client.wire.silent())?, Received::Pong) {}
        Ok(client)
    }

    /// Queues a message. Returns the subject on which its replies will arrive.
    pub fn publish(&mut self, subject: &str, headers: &[u8], payload: &[u8]) -> String {
        self.requests += 1;
        let (reply, all) = (format!("{}.{}", self.inbox, self.requests), headers.len() + payload.len());
        let line = match headers.len() {
            0 => format!("PUB {subject} {reply} {all}\r\n"),
            length => format!("HPUB {subject} {reply} {length} {all}\r\n"),
        };
        [line.as_bytes(), headers, payload, b"\r\n"].iter().for_each(|part| self.wire.outgoing.extend_from_slice(part));
        reply
    }

    /// Calls JetStream's API. Drops other messages that arrive meanwhile.
    pub fn request<T: DeserializeOwned>(&mut self, api: &str, body: &Value) -> Result<Result<T, ApiError>> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let reply = self.publish(&format!("$JS.API.{api}"), &[], body.as_bytes());
        loop {
            let message = self.next(ANSWER_TIMEOUT)?.ok_or_else(|| self.wire.silent())?;
            if message.subject == reply {
                return match message.status {
                    Some(_) => Err(self.wire.error("has no JetStream for this account, or it is not available")),
                    None => decode(&message.payload),
                };
            }
        }
    }

    /// Sends what is waiting, and returns the next message, or `None` if the server is silent for this long.
    pub fn next(&mut self, timeout: Duration) -> Result<Option<Message>> {
        loop {
            match self.receive(timeout)? {
                Some(Received::Message(message)) => return Ok(Some(message)),
                Some(Received::Info(_) | Received::Pong) => {}
                None => return Ok(None),
            }
        }
    }

    fn receive(&mut self, timeout: Duration) -> Result<Option<Received>> {
        loop {
            self.wire.flush()?;
            let unread = self.wire.unread();
            let Some(end) = unread.iter().take(LINE_BYTES_MAX).position(|byte| *byte == b'\n') else {
                if unread.len() >= LINE_BYTES_MAX {
                    return Err(self.wire.error("does not speak the NATS protocol"));
                }
                if self.wire.fill(timeout)? { continue } else { return Ok(None) }
            };
            let line = String::from_utf8_lossy(&unread[..end]).into_owned();
            let (verb, rest) = line.trim_end().split_once([' ', '\t']).unwrap_or((line.trim_end(), ""));
            if matches!(verb, "MSG" | "HMSG") {
                return Ok(self.message(verb == "HMSG", rest, end + 1, timeout)?.map(Received::Message));
            }
            self.wire.consume(end + 1);
            match verb {
                "PING" => self.wire.outgoing.extend(b"PONG\r\n"),
                "PONG" => return Ok(Some(Received::Pong)),
                "INFO" => return Ok(Some(Received::Info(rest.to_owned()))),
                "+OK" => {}
                "-ERR" => return Err(self.wire.error(format_args!("reports {rest}"))),
                _ => return Err(self.wire.error("does not speak the NATS protocol")),
            }
        }
    }

    /// Reads a message whose line has `line_bytes`. Consumes nothing unless all of it arrives.
    fn message(
        &mut self,
        has_headers: bool,
        line: &str,
        line_bytes: usize,
        timeout: Duration,
    ) -> Result<Option<Message>> {
        let mut words: Vec<&str> = line.split([' ', '\t']).filter(|word| !word.is_empty()).collect();
        let mut size = || words.pop().and_then(|word| word.parse::<usize>().ok());
        let sizes = size().and_then(|all| Some((all, if has_headers { size()? } else { 0 })));
        let Some((all, head)) =
            sizes.filter(|(all, head)| head <= all && *all <= RECEIVED_BYTES_MAX && words.len() >= 2)
        else {
            return Err(self
                .wire
                .error(format_args!("has sent a malformed message, or one above {RECEIVED_BYTES_MAX} bytes")));
        };
        while self.wire.unread().len() < line_bytes + all + 2 {
            if !self.wire.fill(timeout)? {
                return Ok(None);
            }
        }
        let (head, payload) = self.wire.consume(line_bytes + all + 2)[line_bytes..][..all].split_at(head);
        let head = String::from_utf8_lossy(head);
        let mut lines = head.lines();
        let mut first = lines.next().unwrap_or_default().splitn(3, ' ').skip(1);
        let status = first.next().and_then(|code| code.parse().ok()).map(|code| (code, first.collect()));
        let mut headers = BTreeMap::<String, String>::new();
        for (name, value) in lines.filter_map(|line| line.split_once(':')) {
            let value = value.trim();
            headers.entry(name.to_owned()).and_modify(|all| *all += &format!(", {value}")).or_insert(value.to_owned());
        }
        let (subject, reply) = (words[0].to_owned(), words.get(2).copied().unwrap_or_default().to_owned());
        Ok(Some(Message { subject, reply, status, headers, payload: payload.to_vec() }))
    }
}

/// Decodes an answer of JetStream.
pub fn decode<T: DeserializeOwned>(payload: &[u8]) -> Result<Result<T, ApiError>> {
    #[derive(Deserialize)]
    struct Failed {
        error: ApiError,
    }
    match serde_json::from_slice(payload) {
        Ok(Failed { error }) => Ok(Err(error)),
        Err(_) => serde_json::from_slice(payload)
            .map(Ok)
            .map_err(|error| Error::from(error).context("the response is not a JetStream response")),
    }
}

//! A consumer that takes no acknowledgements. The server may drop it at any time, since the offset says where to go on.

use millrace::{Error, Result};
use serde::Deserialize;
use serde_json::{Value, json};

use super::client::{Client, Message};
use crate::broker::{ANSWER_TIMEOUT, MESSAGE_BYTES_MAX};

/// The most that one request asks for, in messages and in bytes. A larger message is asked for once more.
const BATCH: usize = 1_000;
const BATCH_BYTES: usize = 1024 * 1024;

/// The server deletes a consumer that has not been asked for this long.
const INACTIVE_NS: u64 = 10_000_000_000;

/// The statuses that end a request without any messages.
const NO_MESSAGES: [u16; 2] = [404, 408];

/// The error of the API for a consumer that does not exist.
const NOT_FOUND: u32 = 10014;
/// The one for a stream or an account that allows no further consumer.
const TOO_MANY: u32 = 10026;

pub struct Consumer {
    /// `STREAM.CONSUMER`.
    name: String,
    /// The number of messages that have arrived.
    delivered: u64,
    batch: usize,
    /// Whether the next message exceeds [`BATCH_BYTES`].
    pub is_next_large: bool,
}

/// A message of a stream.
pub struct Stored {
    pub message: Message,
    pub sequence: u64,
    pub timestamp_ns: u64,
    /// The number of the consumer's messages after it.
    pub pending: u64,
}

#[derive(Deserialize)]
struct Info {
    name: String,
    config: Config,
    delivered: Sequences,
    num_pending: u64,
}

#[derive(Deserialize)]
struct Config {
    /// Set by the server's limits.
    max_batch: Option<usize>,
}

#[derive(Deserialize)]
struct Sequences {
    consumer_seq: u64,
}

impl Consumer {
    /// With `may_wait`, returns `None` if there is no room for it: that of an earlier attempt may be about to go.
    pub fn create(
        client: &mut Client,
        stream: &str,
        subject: Option<&str>,
        first: u64,
        may_wait: bool,
    ) -> Result<Option<Self>> {
        let config = json!({
            "deliver_policy": "by_start_sequence", "opt_start_seq": first, "ack_policy": "none", "max_deliver": 1,
            "filter_subject": subject, "inactive_threshold": INACTIVE_NS, "mem_storage": true, "num_replicas": 1,
        });
        let body = json!({ "stream_name": stream, "config": config });
        let created = client.request::<Info>(&format!("CONSUMER.CREATE.{stream}"), &body)?;
        if may_wait && created.as_ref().is_err_and(|error| error.err_code == TOO_MANY) {
            return Ok(None);
        }
        let refused =
            |reason: String| Error::msg(format_args!("cannot create a consumer for the stream {stream}: {reason}"));
        let info = created.map_err(|error| refused(error.description))?;
        let batch = info.config.max_batch.unwrap_or(BATCH).clamp(1, BATCH);
        Ok(Some(Self { name: format!("{stream}.{}", info.name), delivered: 0, batch, is_next_large: false }))
    }

    /// Asks the server to delete it. If that is refused, it goes a little later.
    pub fn delete(self, client: &mut Client) -> Result<()> {
        client.publish(&format!("$JS.API.CONSUMER.DELETE.{}", self.name), &[], &[]);
        client.wire.flush()
    }

    /// Appends the next messages, without gaps. Returns why the consumer cannot be used again, if so.
    pub fn fetch(&mut self, client: &mut Client, out: &mut Vec<Stored>) -> Result<Option<String>> {
        let is_large = self.is_next_large;
        let (batch, bytes) = if is_large { (1, MESSAGE_BYTES_MAX) } else { (self.batch, BATCH_BYTES) };
        let request = json!({ "batch": batch, "max_bytes": bytes, "no_wait": true });
        let subject = format!("$JS.API.CONSUMER.MSG.NEXT.{}", self.name);
        let reply = client.publish(&subject, &[], request.to_string().as_bytes());
        while out.len() < batch {
            let Some(message) = client.next(ANSWER_TIMEOUT)? else { return Ok(Some("it does not answer".to_owned())) };
            if let Some((consumer, [sequence, number, timestamp_ns, pending])) = metadata(&message.reply) {
                // A consumer that was given up may still deliver.
                if consumer != self.name {
                    continue;
                }
                if number != self.delivered + 1 {
                    return Ok(Some("some of its messages do not arrive".to_owned()));
                }
                (self.delivered, self.is_next_large) = (number, false);
                out.push(Stored { message, sequence, timestamp_ns, pending });
            } else if let Some((status, text)) = message.status.filter(|_| message.subject == reply) {
                self.is_next_large = out.is_empty() && !is_large && text.contains("Exceeds MaxBytes");
                // After some messages, a status only says that the request has ended.
                let is_usable = NO_MESSAGES.contains(&status) || !out.is_empty() || self.is_next_large;
                return Ok((!is_usable).then(|| format!("the server answers {status} {text}")));
            }
        }
        Ok(None)
    }

    /// Returns the number of messages that the consumer has yet to deliver. `None` if it is gone, or has sent messages
    /// that have not arrived.
    pub fn pending(&self, client: &mut Client) -> Result<Option<u64>> {
        match client.request::<Info>(&format!("CONSUMER.INFO.{}", self.name), &Value::Null)? {
            Ok(Info { delivered, num_pending, .. }) if delivered.consumer_seq == self.delivered => {
                Ok(Some(num_pending))
            }
            Err(error) if error.err_code != NOT_FOUND => {
                Err(Error::msg(error.description).context("the consumer has failed"))
            }
            _ => Ok(None),
        }
    }
}

/// Returns a message's `STREAM.CONSUMER`, its sequences in the stream and the consumer, its time, and the pending count.
fn metadata(reply: &str) -> Option<(String, [u64; 4])> {
    let tokens: Vec<&str> = reply.strip_prefix("$JS.ACK.")?.split('.').collect();
    // The newer form has a domain and an account in front.
    let [stream, consumer, _, numbers @ ..] = tokens.get(if tokens.len() > 7 { 2.. } else { 0.. })? else {
        return None;
    };
    let number = |at: usize| numbers.get(at)?.parse().ok();
    Some((format!("{stream}.{consumer}"), [number(0)?, number(1)?, number(2)?, number(3)?]))
}

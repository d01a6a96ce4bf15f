//! The connectors that Millrace includes as guest code. They use the same interface as an application's own.
//!
//! The host has checked their options, and has filled in defaults and secrets (`host/connectors/guest/src/included`).
//! A connector whose connection breaks fails, and the job's restart connects again from the last checkpoint.
#![deny(unsafe_code)]

// A dependency on `millrace-types` would compile all of that crate's dependencies to Wasm for this one file.
#[path = "../../../common/types/src/backoff.rs"]
mod backoff;
mod broker;
mod counters;
mod envelope;
pub mod mqtt;
pub mod nats;
mod rotation;
pub mod webhook;

use millrace::{Args, Environment, Raw, Result};

#[millrace::application]
pub fn offer(env: &Environment, _args: &Args) -> Result<()> {
    env.offer_source("mqtt", Raw, mqtt::Subscriber::open);
    env.offer_sink("mqtt", Raw, mqtt::Publisher::open);
    env.offer_source("nats", Raw, nats::Reader::open);
    env.offer_sink("nats", Raw, nats::Publisher::open);
    env.offer_sink("webhook", Raw, webhook::Webhook::open);
    Ok(())
}

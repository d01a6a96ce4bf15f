//! Answers the requests that the functions of other languages make while they run.
//!
//! A request is a JSON object with one field, such as `{"get": [state, key, entry]}`. [`states::Request`] lists those about
//! states, [`connections::Request`] those of connectors, and `host/runtimes/modules/src/services/platform.rs` the others.
#![deny(unsafe_code)]

pub mod connections;
pub mod states;

//! Answers the requests that the functions of other languages make while they run.
//!
//! A request is a JSON object with one field, such as `{"get": [state, key, entry]}`. [`states::Request`] lists those about
//! states, [`connections::Request`] those of connectors, and `platform.rs` the others.
#![deny(unsafe_code)]

#[cfg(all(target_arch = "wasm32", feature = "component"))]
mod component;
pub mod connections;
#[cfg(all(target_arch = "wasm32", feature = "component"))]
mod http;
#[cfg(all(target_arch = "wasm32", feature = "component"))]
mod platform;
pub mod states;
pub mod values;

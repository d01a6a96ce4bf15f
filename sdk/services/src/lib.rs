//! Answers the requests that the functions of other languages make while they run.
//!
//! A request is a JSON object with one field, such as `{"get": [state, key, entry]}`. [`states::Request`] lists those about
//! states, and `platform.rs` the others. Nothing is remembered from one request to the next.
#![deny(unsafe_code)]

#[cfg(all(target_arch = "wasm32", feature = "component"))]
mod component;
#[cfg(all(target_arch = "wasm32", feature = "component"))]
mod http;
#[cfg(all(target_arch = "wasm32", feature = "component"))]
mod platform;
pub mod states;
pub mod values;

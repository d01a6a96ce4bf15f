//! HTTP requests by `wasi:http`, to origins that are granted. The host does TLS, and follows no redirects.

#[cfg(target_arch = "wasm32")]
mod component;
#[cfg(not(target_arch = "wasm32"))]
mod machine;
mod message;

#[cfg(target_arch = "wasm32")]
pub use component::send;
#[cfg(not(target_arch = "wasm32"))]
pub use machine::send;
pub use message::{Request, Response};

//! What connectors use of their surroundings: the host's functions in a component, the machine's in a native test.

#[cfg(target_arch = "wasm32")]
mod component;
#[cfg(not(target_arch = "wasm32"))]
mod machine;

#[cfg(target_arch = "wasm32")]
pub(crate) use component::{Socket, log, now_ms, secret, sleep};
#[cfg(not(target_arch = "wasm32"))]
pub(crate) use machine::{SECRETS, Socket, log, now_ms, secret, sleep};

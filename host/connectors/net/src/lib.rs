//! What connectors need to talk to services: an HTTP client that checks grants, TLS, OAuth, and the schema registry with
//! the decoders and encoders that ask it.

mod decoder;
mod encoder;
pub mod http_client;
pub mod http_headers;
mod keystore;
pub mod oauth;
mod registry;
mod registry_client;
mod registry_options;
mod subject;
pub mod tls_options;

pub use decoder::{Decoder, ReadOptions, ValueFormat};
pub use encoder::{Encoder, WrittenFormat};
pub use registry::RegistryOptions;
pub use subject::Subject;

//! Sets up every HTTP client of the host, and TLS for connections to services (`docs/decisions/055-hosted-services.md`).
//!
//! Invariants:
//! - A server's certificate is always verified. The machine's authorities are read at a handshake, so plain HTTP works
//!   on a machine that has none.
//! - A client follows no redirects unless its owner asks for them, since a redirect leaves the origin that was checked.
//! - No request to a loopback or link-local address goes to a proxy.

mod proxies;
mod public;
mod relay;
pub mod s3;
mod tls;
pub mod transfer;
mod verifier;

use std::error::Error;

pub use proxies::Proxies;
pub use public::{NoPublicAddress, PublicNames, is_public};
pub use relay::{Relay, relay};
pub use tls::{Identity, SetupError, Tls};

/// Returns the builder of a client. The caller adds its time limits and headers.
///
/// # Errors
/// If a certificate or key cannot be used.
pub fn client(tls: Tls, proxies: &Proxies) -> Result<reqwest::ClientBuilder, SetupError> {
    install_crypto();
    let builder = reqwest::Client::builder()
        .tls_backend_preconfigured(tls.config()?)
        .redirect(reqwest::redirect::Policy::none())
        .no_proxy();
    Ok(proxies.rules().into_iter().fold(builder, reqwest::ClientBuilder::proxy))
}

/// Libraries that build a client of their own need a default provider.
pub fn install_crypto() {
    let _is_installed_already = rustls::crypto::ring::default_provider().install_default();
}

/// Returns why a request failed. Leaves out the URL, which may contain confidential values.
pub fn explain(error: &reqwest::Error) -> String {
    let causes = std::iter::successors(error.source(), |&cause| cause.source()).map(ToString::to_string);
    // The outer layers only say which library reported the error.
    let causes: Vec<String> = causes.filter(|cause| !cause.starts_with("client error (")).collect();
    if causes.is_empty() { "the request failed".to_owned() } else { causes.join(": ") }
}

//! TLS between the processes of a cluster, and for its REST API.
//!
//! Invariants:
//! - With [`PeerTls::mutual`], both sides of a connection present a certificate issued by the cluster's own CA. Host
//!   names are not checked: a process with such a certificate belongs to the cluster.
//! - A member accepts another one's REST certificate at any address, if it is valid for a name of its own certificate.
//! - Certificates are read again within a second after their files change. If the new files are unusable, the previous
//!   certificates stay in use, and the log says why.
//! - A slow or silent client does not delay others ([`Incoming`]).

mod certificates;
mod error;
mod facts;
mod incoming;
mod member;
mod peers;
mod rest;
mod stream;

pub use certificates::CertificateFiles;
pub use error::TlsError;
pub use facts::CertificateFacts;
pub use incoming::{Acceptor, Incoming};
pub use peers::PeerTls;
pub use rest::RestTls;
pub use stream::Stream;

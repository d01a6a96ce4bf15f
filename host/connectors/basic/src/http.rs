//! The `http-lookup` operator: sends a request to an HTTP service for each record.
//!
//! Invariants:
//! - Requests only go to the origin in the options: no placeholder can change it, it must be granted, and
//!   redirects are not followed.
//! - The length of a response is limited before it is stored.

mod body;
mod lookup;
mod options;
mod record;
mod template;

pub use options::HttpLookupPlan;
pub use options::Options;

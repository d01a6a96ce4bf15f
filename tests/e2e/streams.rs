//! The streams that tenants post records to and read results from.

mod answers;
mod chaos;
mod jobs;
mod limits;
mod model;
mod webhooks;

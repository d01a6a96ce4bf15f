//! The streams that tenants post records to and read results from.

mod chaos;
mod jobs;
mod limits;
mod model;

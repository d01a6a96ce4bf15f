//! Files, HTTP look-ups, PostgreSQL, and the connectors that run as guest code.

mod async_lookup;
mod files;
mod growing_input;
mod guests;
mod postgres_mirror;

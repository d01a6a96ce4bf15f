//! The REST API, against Flink's answers and clients.

mod applications;
mod bad_requests;
mod error_codes;
mod events;
mod flink_clients;
mod forms;
mod index;
mod openapi;
mod pages;
pub(crate) mod shapes;
mod states;

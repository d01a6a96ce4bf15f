//! The part of a story that is about Kafka: what the owner of the topics does, and how jobs treat losses.
//!
//! [`topics`] writes the input and reads the output with another client. [`audit`] decides whether the output has
//! every record once, or the jobs have reported exactly what is missing.

pub(super) mod audit;
mod plan;
pub(super) mod topics;

pub use plan::{KafkaPlan, OwnerStep};

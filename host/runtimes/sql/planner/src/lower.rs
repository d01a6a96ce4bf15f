//! Turns logical plans into the nodes and edges of a job.
//!
//! Each operation is asked for the columns that its reader needs, and asks its inputs in turn. Rows and columns carry digests of
//! how they are computed, and an operator's uid is a digest of its parameters and inputs. So equal parts of a script share one
//! operator, and a changed part never finds the state of what it was before.

mod aggregates;
mod calc;
mod changes;
mod encoding;
mod flow;
mod graph;
mod joins;
mod lookups;
mod lowering;
mod ordering;
mod relations;
mod show;
mod sinks;
mod sources;
mod timed_rows;

pub(crate) use graph::Graph;
pub(crate) use lowering::Lowering;
pub(crate) use sinks::Target;

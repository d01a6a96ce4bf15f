//! The tests, in a module whose name selects them all.

mod access;
mod bulk;
mod changes;
mod drivers;
mod gaps;
mod lookups;
mod random_changes;
mod sinks;
mod slots;
mod values;

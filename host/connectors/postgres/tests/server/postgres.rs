//! The tests, in a module whose name selects them all.

mod access;
mod advice;
mod bulk;
mod changes;
mod drivers;
mod gaps;
mod independent;
mod lookups;
mod pausing;
mod poolers;
mod random_changes;
mod replica;
mod sink_tables;
mod sink_targets;
mod sinks;
mod slots;
mod split_transactions;
mod standby;
mod values;

//! Keyed state: a bounded write-back cache of the host's values.
//!
//! Hot values stay decoded in linear memory. The cache sees all keys of a batch in advance, and reads missing values in
//! one `get` per state. It writes changed values to the host on `flush`, or earlier if there are many. It evicts only
//! values that the host has.
//!
//! Invariants: a dirty cell is in its table's dirty list, and its key is not evicted. A *complete* table has a cell for
//! every key with a value in the host.

pub(crate) mod backing;
pub(crate) mod broadcast;
pub(crate) mod cached;
mod chain;
pub(crate) mod hash;
pub(crate) mod index;
pub(crate) mod keys;
pub(crate) mod list;
mod list_table;
pub(crate) mod map;
pub(crate) mod namespaced;
pub(crate) mod operator_list;
pub(crate) mod registry;
pub(crate) mod slots;
pub(crate) mod store;
pub(crate) mod table;
pub(crate) mod timers;
pub(crate) mod ttl;
pub(crate) mod value;

pub use broadcast::BroadcastState;
pub use list::ListState;
pub use map::MapState;
pub use operator_list::OperatorListState;
pub use registry::States;
pub use ttl::{StateTtlConfig, StateVisibility, UpdateType};
pub use value::{AggregatingState, ReducingState, ValueState};

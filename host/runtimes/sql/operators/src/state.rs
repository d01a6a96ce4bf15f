//! Caches in front of the host's state.

mod arena;
mod backend;
mod entry;
mod filter;
mod index;
mod keys;
mod overflow;
mod packed;
mod page;
mod paged;
mod preload;
mod retired;
mod sorted;
mod summaries;
mod table;
mod values;

pub use backend::{Cache, States};
pub(crate) use backend::{Progress, Scope};
pub(crate) use entry::Entry;
pub(crate) use keys::{are_equal, compare, hash, wide};
pub(crate) use overflow::{KEPT_MAX, Overflow};
pub(crate) use paged::PagedState;
pub(crate) use sorted::{Cursor, SortedState};
pub(crate) use summaries::Summaries;
pub(crate) use table::{Names, Slot, Table};
pub(crate) use values::ValueState;

//! What the instance and its host tell each other about failures (`sdk/wit/diagnostics`).

use std::cell::Cell;

/// How much speed operators give up to fail at the record that is to blame. Each includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Care {
    /// None.
    None,
    /// The job skips failed records.
    Skipping,
    /// A call has failed.
    Careful,
    /// The host searches one call.
    Searching,
}

thread_local! {
    static CARE: Cell<Care> = const { Cell::new(Care::None) };

    /// Set when a call fails for the length of a row.
    pub(crate) static IS_ROW_TOO_LONG: Cell<bool> = const { Cell::new(false) };
}

/// Returns the care that the host has asked for.
pub fn care() -> Care {
    CARE.get()
}

/// Sets the care of this thread's operators.
pub fn set_care(care: Care) {
    CARE.set(care);
}

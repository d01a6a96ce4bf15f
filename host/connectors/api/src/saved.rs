//! The state of a source, as connectors see it.

/// What a savepoint or checkpoint has of a source.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Saved {
    /// The splits that were not read to the end, each with its offset. The offset is empty if reading has not begun.
    pub splits: Vec<(Vec<u8>, Vec<u8>)>,
    /// The last [`Listing::seen`](crate::Listing::seen).
    pub seen: Option<Vec<u8>>,
}

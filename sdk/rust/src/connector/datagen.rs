//! Generated lines, for experiments.

use super::native::NativeSource;
use crate::format::Raw;

/// Generates records that each contain a number as text.
pub struct DatagenSource;

impl DatagenSource {
    /// Generates numbers from 0 on, without end.
    pub fn unbounded() -> NativeSource<String, Raw> {
        NativeSource::new("datagen")
    }

    /// Generates `rows` numbers.
    pub fn rows(rows: u64) -> NativeSource<String, Raw> {
        Self::unbounded().option("rows", rows)
    }
}

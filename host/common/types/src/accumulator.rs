//! Accumulators: values that operators collect for users. No decision depends on them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::NodeId;

/// The value of an accumulator. Each kind has a merge rule that does not depend on the order of the values.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum Accumulated {
    /// The sum, which wraps around.
    LongCounter(i64),
    /// The sum.
    DoubleCounter(f64),
    /// The minimum; infinite before the first number.
    DoubleMinimum(f64),
    /// The maximum; infinite before the first number.
    DoubleMaximum(f64),
    /// The average of all numbers.
    Average { sum: f64, count: u64 },
}

impl Accumulated {
    /// Returns Flink's name of the kind.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::LongCounter(_) => "LongCounter",
            Self::DoubleCounter(_) => "DoubleCounter",
            Self::DoubleMinimum(_) => "DoubleMinimum",
            Self::DoubleMaximum(_) => "DoubleMaximum",
            Self::Average { .. } => "AverageAccumulator",
        }
    }

    /// Merges two values. If their kinds differ, returns the later one.
    #[must_use]
    pub fn merged(self, later: Self) -> Self {
        match (self, later) {
            (Self::LongCounter(one), Self::LongCounter(other)) => Self::LongCounter(one.wrapping_add(other)),
            (Self::DoubleCounter(one), Self::DoubleCounter(other)) => Self::DoubleCounter(one + other),
            (Self::DoubleMinimum(one), Self::DoubleMinimum(other)) => Self::DoubleMinimum(one.min(other)),
            (Self::DoubleMaximum(one), Self::DoubleMaximum(other)) => Self::DoubleMaximum(one.max(other)),
            (Self::Average { sum, count }, Self::Average { sum: more, count: further }) => {
                Self::Average { sum: sum + more, count: count.saturating_add(further) }
            }
            _ => later,
        }
    }

    /// Returns the kind and the bits of the numbers.
    fn bits(&self) -> (&'static str, u64, u64) {
        let (first, second) = match *self {
            Self::LongCounter(sum) => (sum.cast_unsigned(), 0),
            Self::DoubleCounter(number) | Self::DoubleMinimum(number) | Self::DoubleMaximum(number) => {
                (number.to_bits(), 0)
            }
            Self::Average { sum, count } => (sum.to_bits(), count),
        };
        (self.kind(), first, second)
    }
}

/// Compares bit for bit, so that NaN equals itself.
impl PartialEq for Accumulated {
    fn eq(&self, other: &Self) -> bool {
        self.bits() == other.bits()
    }
}

impl Eq for Accumulated {}

/// Why a value cannot be added.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AccumulatorError {
    /// The name is empty or too long.
    #[error(
        "an accumulator's name has {0} bytes: it may have 1 to {max}",
        max = Accumulators::NAME_BYTES_MAX
    )]
    Name(usize),
    /// The operator has too many accumulators. Each is kept per subtask, and is a separate series in Prometheus.
    #[error("accumulator \"{0}\" exceeds the limit: an operator may have {max}", max = Accumulators::COUNT_MAX)]
    TooMany(String),
}

/// The accumulators of an operator in one subtask, by name.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Accumulators(BTreeMap<String, Accumulated>);

/// The accumulators of all operators in a subtask.
pub type TaskAccumulators = BTreeMap<NodeId, Accumulators>;

impl Accumulators {
    /// Maximum number of accumulators of an operator.
    pub const COUNT_MAX: usize = 32;
    /// Maximum length of a name, in bytes.
    pub const NAME_BYTES_MAX: usize = 100;

    /// Adds to an accumulator, and creates it if necessary. Resets the accumulator if new operator code has changed its
    /// kind.
    pub fn add(&mut self, name: &str, added: Accumulated) -> Result<(), AccumulatorError> {
        if let Some(present) = self.0.get_mut(name) {
            *present = present.merged(added);
            return Ok(());
        }
        if !(1..=Self::NAME_BYTES_MAX).contains(&name.len()) {
            return Err(AccumulatorError::Name(name.len()));
        }
        if self.0.len() >= Self::COUNT_MAX {
            return Err(AccumulatorError::TooMany(name.to_owned()));
        }
        self.0.insert(name.to_owned(), added);
        Ok(())
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, Accumulated)> {
        self.0.iter().map(|(name, value)| (name.as_str(), *value))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_its_rule() {
        use Accumulated::{Average, DoubleCounter, DoubleMaximum, DoubleMinimum, LongCounter};
        for (one, other, both) in [
            (LongCounter(i64::MAX), LongCounter(2), LongCounter(i64::MIN + 1)),
            (DoubleCounter(0.5), DoubleCounter(1.0), DoubleCounter(1.5)),
            (DoubleMinimum(f64::INFINITY), DoubleMinimum(3.0), DoubleMinimum(3.0)),
            (DoubleMaximum(3.0), DoubleMaximum(-4.0), DoubleMaximum(3.0)),
            (Average { sum: 3.0, count: 1 }, Average { sum: 4.0, count: 2 }, Average { sum: 7.0, count: 3 }),
        ] {
            assert_eq!((one.merged(other), other.merged(one)), (both, both));
        }
        assert_eq!(LongCounter(1).merged(DoubleCounter(2.0)), DoubleCounter(2.0));
        assert_eq!(DoubleCounter(f64::NAN), DoubleCounter(f64::NAN));
    }

    #[test]
    fn names_and_their_number_are_bounded() {
        let mut accumulators = Accumulators::default();
        let one = Accumulated::LongCounter(1);
        for name in ["", &"x".repeat(Accumulators::NAME_BYTES_MAX + 1)] {
            assert_eq!(accumulators.add(name, one), Err(AccumulatorError::Name(name.len())));
        }
        for number in 0..Accumulators::COUNT_MAX {
            assert_eq!(accumulators.add(&number.to_string(), one), Ok(()));
        }
        let error = accumulators.add("more", one).err().map(|error| error.to_string());
        assert_eq!(error.as_deref(), Some("accumulator \"more\" exceeds the limit: an operator may have 32"));
        assert_eq!(accumulators.add("0", one), Ok(()));
        assert_eq!(accumulators.iter().next(), Some(("0", Accumulated::LongCounter(2))));
    }
}

//! Recognises timestamps that are not in milliseconds.

use std::collections::BTreeSet;
use std::ops::Range;

use millrace_types::{EventTime, NodeId};

/// The years 1990 to 2099, in seconds since 1970.
const PLAUSIBLE_SECONDS: Range<i64> = 631_152_000..4_102_444_800;

/// Each unit that users mistake for milliseconds, and how many of it make a second.
const UNITS: [(&str, i64); 3] = [("seconds", 1), ("microseconds", 1_000_000), ("nanoseconds", 1_000_000_000)];

/// Checks the first watermark of each operator. Later ones prove nothing: generated times that start at zero pass
/// through the range of seconds.
#[derive(Default)]
pub(crate) struct TimeUnitCheck {
    checked: BTreeSet<NodeId>,
}

impl TimeUnitCheck {
    /// Returns the unit in which the operator's first watermark would be a plausible date.
    pub fn wrong_unit(&mut self, node: NodeId, watermark: EventTime) -> Option<&'static str> {
        if watermark <= 0 || !self.checked.insert(node) {
            return None;
        }

        let (unit, _) = UNITS.iter().find(|(_, per_second)| PLAUSIBLE_SECONDS.contains(&(watermark / per_second)))?;
        Some(unit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EASTER_2024_SECONDS: i64 = 1_711_843_200;

    #[test]
    fn the_first_real_watermark_shows_the_unit() {
        for (watermark, unit) in [
            (EASTER_2024_SECONDS, Some("seconds")),
            (EASTER_2024_SECONDS * 1_000, None),
            (EASTER_2024_SECONDS * 1_000_000, Some("microseconds")),
            (EASTER_2024_SECONDS * 1_000_000_000, Some("nanoseconds")),
            (60_000, None),
            (EventTime::MAX, None),
        ] {
            let mut check = TimeUnitCheck::default();
            assert_eq!(check.wrong_unit(NodeId(1), EventTime::MIN), None);
            assert_eq!(check.wrong_unit(NodeId(1), watermark), unit);
            assert_eq!(check.wrong_unit(NodeId(1), EASTER_2024_SECONDS), None);
        }
    }
}

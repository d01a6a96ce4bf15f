//! A source of numbers that is divided into parts, like the partitions of a topic.

use millrace::prelude::*;

/// Part p has the numbers p, p + parts, p + 2 * parts and so on.
pub struct Parts {
    pub parts: u64,
    /// Length of each part except the last; `None`: the same as the last.
    pub rows: Option<u64>,
    /// Length of the last part; `None`: unbounded.
    pub end: Option<u64>,
    /// How long a part waits after each number, in milliseconds.
    pub wait_ms: u32,
}

impl Source for Parts {
    type Record = String;
    type Split = u64;
    /// Index of the next number in its part.
    type Offset = u64;

    fn splits(&self, _: u32) -> Result<Vec<u64>> {
        Ok((0..self.parts).collect())
    }

    fn poll(&self, part: &u64, next: Option<u64>, out: &mut SourceOutput<String>) -> Result<(u64, SourceStatus)> {
        let is_last = part + 1 == self.parts;
        let end = self.rows.filter(|_| !is_last).or(self.end).unwrap_or(u64::MAX);
        let mut next = next.unwrap_or(0);
        while next < end && !out.is_full() {
            out.collect((next * self.parts + part).to_string());
            next += 1;
            if self.wait_ms > 0 {
                break;
            }
        }
        let status = match () {
            () if next >= end => SourceStatus::Finished,
            () if self.wait_ms > 0 => SourceStatus::Idle { wait_ms: self.wait_ms },
            () => SourceStatus::More,
        };
        Ok((next, status))
    }
}

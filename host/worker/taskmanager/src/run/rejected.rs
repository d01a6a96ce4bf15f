//! The rows that a guest cannot decode, which it reports on a port of their own (`sdk/wit/millrace.wit`).

use std::collections::BTreeMap;

use millrace_types::{Failure, FailureKind};
use millrace_wire::BatchView;

/// In place of a row's position: the guest asks to continue without a part of the call's work.
const PART_OF_CALL: u32 = u32::MAX;
/// In place of a row's position: the call's record must not be skipped as a whole.
const REQUIRED_RECORD: u32 = u32::MAX - 1;

/// What may be skipped of a failed call, according to the guest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Skippable {
    #[default]
    Record,
    /// The guest leaves out what fails, if the call is repeated with [`Rejected::allows_parts`].
    Part,
    Nothing,
}

/// Collects the rejected rows of one call.
#[derive(Debug, Default)]
pub(crate) struct Rejected {
    /// The number of rows in the call's batch, if they come from a source that skips rejected rows.
    skippable: Option<usize>,
    /// The reason for each row. The output limit of a call bounds their size.
    reasons: BTreeMap<u32, String>,
    /// The row at which the guest was stopped, and the reason.
    pub stopped_at: Option<(u32, String)>,
    pub on_failure: Skippable,
    /// Whether the guest may leave out parts of the call, whose failure is already listed.
    pub allows_parts: bool,
}

impl Rejected {
    /// Lets the guest go on after it has rejected rows of the next batch, which has this many.
    pub(crate) fn allow(&mut self, rows: usize) {
        self.skippable = Some(rows);
    }

    pub(crate) fn is_allowed(&self) -> bool {
        self.skippable.is_some()
    }

    /// Adds rows that [`Self::take`] has returned.
    pub(crate) fn extend(&mut self, reasons: BTreeMap<u32, String>) {
        self.reasons.extend(reasons);
    }

    /// Returns the rows that the guest has rejected since [`Self::allow`], and allows no further ones.
    pub(crate) fn take(&mut self) -> BTreeMap<u32, String> {
        std::mem::take(self).reasons
    }

    /// Adds a guest's reports. Fails at the first one unless rejected rows are allowed.
    pub(crate) fn add(&mut self, reports: &BatchView) -> Result<(), Failure> {
        let broken = |what: &str| Failure::new(FailureKind::Contract, format!("a report of a rejected row {what}"));
        for report in reports {
            let (row, reason) = report.payload.split_first_chunk().ok_or_else(|| broken("is too short"))?;
            let row = u32::from_le_bytes(*row);
            let reason = String::from_utf8_lossy(reason);
            match row {
                REQUIRED_RECORD => {
                    self.on_failure = Skippable::Nothing;
                    continue;
                }
                PART_OF_CALL if self.allows_parts => continue,
                PART_OF_CALL => {
                    self.on_failure = Skippable::Part;
                    return Err(Failure::new(FailureKind::GuestError, reason.into_owned()));
                }
                _ => {}
            }

            match self.skippable {
                Some(rows) if row as usize >= rows => return Err(broken(&format!("names row {row} of {rows}"))),
                Some(_) => self.reasons.insert(row, reason.into_owned()),
                None => {
                    self.stopped_at = Some((row, reason.to_string()));
                    return Err(Failure::new(FailureKind::GuestError, format!("record {row} of a batch: {reason}")));
                }
            };
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use millrace_wire::{BatchBuilder, BatchFlags};

    use super::*;

    fn reports(payloads: &[&[u8]]) -> BatchView {
        let mut batch = BatchBuilder::new(BatchFlags::default());
        payloads.iter().for_each(|payload| batch.push(None, None, payload));
        batch.finish_view()
    }

    #[test]
    fn a_guest_goes_on_only_in_a_batch_whose_rows_may_be_skipped() {
        let mut rejected = Rejected::default();
        rejected.allow(8);
        rejected.add(&reports(&[b"\x07\0\0\0odd", b"\x02\0\0\0even"])).unwrap();
        for wrong in [&b"\x08\0\0\0beyond the end"[..], b"\x01"] {
            assert_eq!(rejected.add(&reports(&[wrong])).unwrap_err().kind, FailureKind::Contract);
        }
        assert_eq!(rejected.take(), BTreeMap::from([(2, "even".to_owned()), (7, "odd".to_owned())]));
        rejected.add(&reports(&[b"\x03\0\0\0odd"])).unwrap_err();
        assert_eq!(rejected.stopped_at, Some((3, "odd".to_owned())));
    }
}

//! The rules that decide whether a record is to blame for a failure that involves state. They see the operator only
//! through [`Experiments`].
//!
//! A record is to blame if it fails in the same way without that state, or after each of several other records. The first
//! record of a `reduce` passes no function, so it is also to blame if it fails when it comes twice, while another record
//! that comes twice does not. A window's function sees many records, so there another record has to pass in its place.
//!
//! Invariant: in every other case nothing is skipped. A wrong skip loses data, and a missed one only fails the job.

use millrace_types::{Failure, FailureKind};

use super::examples::Example;
use crate::run::shared::TaskError;

/// One other record may have left the same bad state.
const CONTROLS_MIN: usize = 2;

pub(super) trait Experiments {
    /// Returns how these records fail if the operator starts without state.
    fn failure_of(&mut self, records: &[&Example]) -> impl Future<Output = Result<Option<Failure>, TaskError>> + Send;
}

/// A record that has failed alone.
pub(super) struct Case<'a> {
    pub own: Example,
    /// Distinct records to compare it with.
    pub others: Vec<Example>,
    pub failure: &'a Failure,
    pub is_in_window_function: bool,
    pub is_program: bool,
}

impl Case<'_> {
    pub async fn is_to_blame(&self, operator: &mut impl Experiments) -> Result<bool, TaskError> {
        let Some(alone) = operator.failure_of(&[&self.own]).await? else {
            return Ok(!self.is_in_window_function && self.only_it_fails_twice(operator).await?);
        };

        Ok(match (self.is_same(&alone, self.failure), self.is_in_window_function) {
            (true, false) => true,
            (true, true) => !self.failures_after_others(operator).await?.is_empty(),
            // A record that leaves the failure as it was has not made the state that this one needs.
            (false, false) => {
                let failures = self.failures_after_others(operator).await?;
                failures.iter().filter(|failure| !self.is_same(failure, &alone)).count() >= CONTROLS_MIN
            }
            (false, true) => false,
        })
    }

    /// The code's own errors are told apart only by their texts. Those of limits have measurements in them.
    fn is_same(&self, one: &Failure, other: &Failure) -> bool {
        // Further lines quote a program's output, which may show its state or addresses.
        let lines = if self.is_program { 1 } else { usize::MAX };
        let has_same_text = one.message.lines().take(lines).eq(other.message.lines().take(lines));

        one.kind == other.kind && (!matches!(one.kind, FailureKind::Trap | FailureKind::GuestError) || has_same_text)
    }

    /// Returns how the record fails after each of the others that pass. Returns nothing if it passes after one.
    async fn failures_after_others(&self, operator: &mut impl Experiments) -> Result<Vec<Failure>, TaskError> {
        let mut failures = Vec::new();
        for other in &self.others {
            let other = Example { key: None, payload: other.payload.clone() };
            if operator.failure_of(&[&other]).await?.is_none() {
                let Some(failure) = operator.failure_of(&[&other, &self.own]).await? else { return Ok(Vec::new()) };
                failures.push(failure);
            }
        }
        Ok(failures)
    }

    /// Returns whether the record fails when it comes twice, and another one does not.
    async fn only_it_fails_twice(&self, operator: &mut impl Experiments) -> Result<bool, TaskError> {
        if operator.failure_of(&[&self.own, &self.own]).await?.is_none() {
            return Ok(false);
        }

        for other in &self.others {
            if operator.failure_of(&[other, other]).await?.is_none() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    /// Returns the error for a sequence of records, each of which is one letter. The suspect is `x`.
    struct Model(fn(&str) -> Option<&'static str>);

    impl Experiments for Model {
        async fn failure_of(&mut self, records: &[&Example]) -> Result<Option<Failure>, TaskError> {
            let letters: String = records.iter().map(|record| char::from(record.payload[0])).collect();
            Ok((self.0)(&letters).map(|message| Failure::new(FailureKind::GuestError, message)))
        }
    }

    fn blames(others: &str, adjust: fn(&mut Case<'_>), model: fn(&str) -> Option<&'static str>) -> bool {
        let example = |letter: u8| Example { key: None, payload: vec![letter].into() };
        let failure = &Failure::new(FailureKind::GuestError, "bad");
        let others = others.bytes().map(example).collect();

        let mut case = Case { own: example(b'x'), others, failure, is_in_window_function: false, is_program: false };
        adjust(&mut case);
        case.is_to_blame(&mut Model(model)).now_or_never().unwrap().unwrap()
    }

    #[test]
    fn a_record_is_blamed_only_if_it_also_fails_without_the_state() {
        assert!(blames("", |_| (), |records| records.contains('x').then_some("bad")));
        assert!(!blames("ab", |_| (), |_| None));
    }

    #[test]
    fn a_reduce_blames_a_record_unless_it_rejects_every_repetition() {
        assert!(blames("a", |_| (), |records| records[1..].contains('x').then_some("bad")));
        assert!(!blames("a", |_| (), |records| (records.len() > 1).then_some("bad")));
    }

    #[test]
    fn a_record_that_needs_a_predecessor_must_fail_after_two_others() {
        let model =
            |records: &str| if records == "x" { Some("no state") } else { records.contains('x').then_some("bad") };
        assert!(blames("ab", |_| (), model));
        assert!(!blames("a", |_| (), model));
        assert!(!blames("ab", |_| (), |records| records.contains('x').then_some("no state")));
    }

    #[test]
    fn a_window_function_must_accept_another_record() {
        let in_window = |case: &mut Case<'_>| case.is_in_window_function = true;
        assert!(blames("a", in_window, |records| records.contains('x').then_some("bad")));
        assert!(!blames("a", in_window, |_| Some("bad")));
    }

    #[test]
    fn the_output_of_a_program_is_not_compared() {
        assert!(blames("", |case| case.is_program = true, |_| Some("bad\nstderr: at 0x17")));
        assert!(!blames("", |_| (), |_| Some("bad\nstderr: at 0x17")));
    }
}

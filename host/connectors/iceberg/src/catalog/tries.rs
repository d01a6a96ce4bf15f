//! Decides whether a failed operation gets another try, pauses its table or fails the task.
//!
//! Invariant: a refusal pauses a table only after it was repeated without any other outcome in between.

use millrace_types::Backoff;

use crate::error::TryError;

/// The pauses between tries.
pub const BACKOFF: Backoff = Backoff::from_ms(50, 5_000);

/// Maximum number of tries of one operation, which take about half a minute.
const TRIES_MAX: u32 = 14;

/// The number of refusals in a row that confirm each other. They take about 15 seconds.
pub const REFUSALS_MAX: u32 = 11;

/// The same for credible refusals. They take under a second, because hundreds of tables may be refused in turn.
const CREDIBLE_REFUSALS_MAX: u32 = 5;

#[derive(Debug, PartialEq)]
pub enum Next {
    Retry,
    /// The error concerns the table, and will not go away.
    Confirm,
    GiveUp,
}

#[derive(Default)]
pub struct Tries {
    failures: u32,
    refusals: u32,
    credible_refusals: u32,
}

impl Tries {
    pub fn after(&mut self, error: &TryError) -> Next {
        self.failures += 1;
        match error {
            TryError::Unfit(_) => return Next::Confirm,
            TryError::Final(_) => return Next::GiveUp,
            TryError::Refused { is_credible, .. } => {
                self.refusals += 1;
                self.credible_refusals = if *is_credible { self.credible_refusals + 1 } else { 0 };
            }
            TryError::Retryable(_) | TryError::MissingFile(_) => {
                self.refusals = 0;
                self.credible_refusals = 0;
            }
        }

        if self.refusals == REFUSALS_MAX || self.credible_refusals == CREDIBLE_REFUSALS_MAX {
            Next::Confirm
        } else if self.failures == TRIES_MAX {
            Next::GiveUp
        } else {
            Next::Retry
        }
    }
}

#[cfg(test)]
mod tests {
    use millrace_connector_api::ConnectorError;

    use super::*;

    #[test]
    fn only_uninterrupted_refusals_are_confirmed() {
        // `c` is a credible refusal, `r` another refusal, `m` a missing file and `-` an outage.
        let error = |letter| match letter {
            '-' => TryError::Retryable(String::new()),
            'm' => TryError::MissingFile(String::new()),
            _ => TryError::Refused { error: ConnectorError::Interrupted, is_credible: letter == 'c' },
        };
        for (letters, expected) in [
            ("ccccc", Next::Confirm),
            ("cccc-ccccc", Next::Confirm),
            ("ccccrccccrc", Next::Confirm),
            ("rrrrrrrrrrr", Next::Confirm),
            ("rrrrrrrrrr-rrr", Next::GiveUp),
            ("-------------c", Next::GiveUp),
            ("mmmmmmmmmmmmmm", Next::GiveUp),
        ] {
            let mut tries = Tries::default();
            let mut steps: Vec<Next> = letters.chars().map(|letter| tries.after(&error(letter))).collect();

            assert_eq!(steps.pop(), Some(expected), "{letters}");
            assert!(steps.iter().all(|step| *step == Next::Retry), "{letters}");
        }
    }
}

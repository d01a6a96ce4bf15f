//! The one retry policy: pauses that double up to a limit. The caller decides how long it keeps trying.

use std::time::Duration;

#[derive(Debug, Clone, Copy)]
pub struct Backoff {
    next: Duration,
    longest: Duration,
}

impl Backoff {
    pub const fn from_ms(first_ms: u64, longest_ms: u64) -> Self {
        Self { next: Duration::from_millis(first_ms), longest: Duration::from_millis(longest_ms) }
    }

    /// Returns the pause before the next attempt, and doubles the one after it.
    pub fn pause(&mut self) -> Duration {
        let later = self.next.saturating_mul(2).min(self.longest);
        std::mem::replace(&mut self.next, later)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn pauses_double_up_to_the_longest() {
        let mut backoff = super::Backoff::from_ms(20, 100);
        assert_eq!([(); 5].map(|()| backoff.pause().as_millis()), [20, 40, 80, 100, 100]);
    }
}

//! Chooses the runs to merge.
//!
//! A run is merged with the newer ones once they have twice its size. So an entry is written again each time that its
//! run triples, and the number of runs grows with the logarithm of the state.

use std::ops::Range;

/// From this many runs on, the smallest neighbours are merged whatever their sizes.
pub(super) const RUNS_CROWDED: usize = 16;

/// With this many runs, the writer waits for the merges.
pub(super) const RUNS_MAX: usize = 24;

/// Number of runs of one size that are merged.
const FAN_IN: usize = 3;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RunSize {
    pub bytes: u64,
    pub entries: u64,
    /// About how many entries of this run and older ones have expired, fired or been deleted.
    pub dead: u64,
    pub is_merging: bool,
}

/// Returns neighbours among `runs`, which begin with the oldest. Runs below `small_bytes` count as equal.
pub(super) fn choose(runs: &[RunSize], small_bytes: u64) -> Option<Range<usize>> {
    let sum = |runs: &[RunSize], of: fn(&RunSize) -> u64| runs.iter().map(of).fold(0, u64::saturating_add);
    let bytes = |range: Range<usize>| runs[range].iter().map(|run| run.bytes.max(small_bytes)).sum::<u64>();
    let is_idle = |range: &Range<usize>| runs[range.clone()].iter().all(|run| !run.is_merging);
    let idle = runs.iter().take_while(|run| !run.is_merging).count();
    // Only a merge that includes the oldest run is sure to free space.
    let is_half_dead = sum(&runs[..idle], |run| run.dead) > sum(&runs[..idle], |run| run.entries) / 2;
    if is_half_dead || (idle >= FAN_IN && bytes(1..idle) >= bytes(0..1)) {
        return Some(0..idle);
    }
    let firsts = 0..(runs.len() + 1).saturating_sub(FAN_IN);
    // Runs of one generation differ a little.
    let is_outgrown =
        |range: &Range<usize>| 10 * bytes(range.clone()) >= 9 * FAN_IN as u64 * bytes(range.start..range.start + 1);
    let outgrown = firsts.clone().map(|first| first..runs.len()).filter(is_idle).find(is_outgrown);
    let neighbours =
        firsts.map(|first| first..first + FAN_IN).filter(|range| runs.len() >= RUNS_CROWDED && is_idle(range));
    outgrown.or_else(|| neighbours.min_by_key(|range| bytes(range.clone())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growing_state_has_few_runs_and_is_seldom_written_again() {
        let (mut runs, mut written, flushes) = (Vec::new(), 0, 20_000);
        for _ in 0..flushes {
            runs.push(RunSize { bytes: 1, ..RunSize::default() });
            while let Some(range) = choose(&runs, 1) {
                let bytes = runs[range.clone()].iter().map(|run| run.bytes).sum();
                runs.splice(range, [RunSize { bytes, ..RunSize::default() }]);
                written += bytes;
            }
            assert!(runs.len() < RUNS_CROWDED);
        }
        assert!(written < 11 * flushes, "{written}");
    }

    #[test]
    fn small_deletes_free_a_large_run_unless_it_is_being_merged() {
        let large = RunSize { bytes: 1 << 30, entries: 1_000, ..RunSize::default() };
        let deletes = |count| RunSize { bytes: 100, entries: count, dead: 2 * count, is_merging: false };
        assert_eq!(choose(&[large, deletes(100)], 1), None);
        assert_eq!(choose(&[large, deletes(500)], 1), Some(0..2));
        assert_eq!(choose(&[RunSize { is_merging: true, ..large }, deletes(500)], 1), None);
    }
}

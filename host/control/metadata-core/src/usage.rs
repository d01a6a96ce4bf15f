//! Resource usage of tenants: by month, by job, and by day and name.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_types::{JobId, Timestamp, Usage};
use serde::{Deserialize, Serialize};

use crate::limits::{USAGE_DAYS_MAX, USAGE_MONTHS_MAX, USAGE_NAME_BYTES_MAX, USAGE_NAMES_PER_DAY_MAX};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// One day's usage, sorted by job name. The empty name has the usage outside jobs. Most days have one or two names, for
/// which a map would allocate over a kilobyte.
pub type UsageByName = Vec<(String, Usage)>;

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TenantUsage {
    /// By month in UTC, written as year times 100 plus month.
    pub months: BTreeMap<u32, Usage>,
    /// By job, for jobs that are still recorded.
    pub jobs: BTreeMap<JobId, Usage>,
    /// By day since 1970, in UTC. Copies of the state share the days that have not changed.
    #[serde(default, with = "millrace_types::named::only")]
    pub(crate) days: BTreeMap<u64, Arc<UsageByName>>,
}

impl TenantUsage {
    /// Adds usage to its month and job.
    pub(crate) fn add(&mut self, job: Option<JobId>, at: Timestamp, used: Usage) {
        let (year, month, _) = at.date();
        let month = u32::try_from(year * 100 + month).unwrap_or(u32::MAX);
        *self.months.entry(month).or_default() += used;
        while self.months.len() > USAGE_MONTHS_MAX {
            self.months.pop_first();
        }

        if let Some(job) = job {
            *self.jobs.entry(job).or_default() += used;
        }
    }

    /// Adds usage to its day and name.
    pub(crate) fn add_to_day(&mut self, name: &str, at: Timestamp, used: Usage) {
        let name = &name[..name.floor_char_boundary(USAGE_NAME_BYTES_MAX)];
        add_to_name(Arc::make_mut(self.days.entry(at.0 / DAY_MS).or_default()), name, used);

        // Days are limited by number and not by age, so that a clock that jumps ahead cannot delete them.
        while self.days.len() > USAGE_DAYS_MAX {
            self.days.pop_first();
        }
    }

    /// Keeps only the total of each day, since the names are a purged tenant's data.
    pub(crate) fn forget_names(&mut self) {
        for names in self.days.values_mut() {
            let total = names.iter().map(|(_, used)| *used).sum();
            *names = Arc::new(vec![(String::new(), total)]);
        }
    }

    /// Returns the sum of all months.
    pub fn total(&self) -> Usage {
        self.months.values().copied().sum()
    }

    /// Returns the part of the total that belongs to no recorded job.
    pub fn outside_recorded_jobs(&self) -> Usage {
        self.total() - self.jobs.values().copied().sum::<Usage>()
    }

    /// Returns the start and the usage of each of the last [`USAGE_DAYS_MAX`] days that has any.
    pub fn recent_days(&self, now: Timestamp) -> impl Iterator<Item = (Timestamp, &UsageByName)> {
        let first = (now.0 / DAY_MS + 1).saturating_sub(USAGE_DAYS_MAX as u64);
        self.days.range(first..).map(|(day, names)| (Timestamp(day * DAY_MS), names.as_ref()))
    }
}

fn add_to_name(names: &mut UsageByName, name: &str, used: Usage) {
    match names.binary_search_by(|(known, _)| known.as_str().cmp(name)) {
        Ok(index) => names[index].1 += used,
        Err(_) if names.len() >= USAGE_NAMES_PER_DAY_MAX && !name.is_empty() => add_to_name(names, "", used),
        Err(index) => names.insert(index, (name.to_owned(), used)),
    }
}

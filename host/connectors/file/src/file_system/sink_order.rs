//! Puts the files of the sink `file` into the order in which they were written, which matters if they hold changes.
//!
//! Their names (`sink/names.rs`) do not sort that way: job ids are random, and checkpoint 10 comes before checkpoint 2.

use std::collections::BTreeMap;
use std::path::Path;

use millrace_types::JobId;

/// Follows the job's id in the name of a file that another job has published.
pub const RESTORED: &str = "restored-";

const JOB_ID_DIGITS: usize = 32;
/// A time has more digits than the number of a node.
const TIME_DIGITS_MIN: usize = 10;
const NS_PER_MS: i128 = 1_000_000;

struct SinkFile<'a> {
    folder_and_prefix: &'a str,
    job: JobId,
    /// Tells apart the runs with one id. Plain text files do not name it.
    submitted_ns: Option<i128>,
    /// The checkpoint and the attempt, which both only grow, then the node, the subtask and its count of files.
    position: [u64; 5],
}

fn parse(path: &Path) -> Option<SinkFile<'_>> {
    let path = path.to_str()?;
    let name_start = path.rfind('/').unwrap_or(0);
    let (folder_and_prefix, job, rest) = path[name_start..].rmatch_indices('-').find_map(|(at, _)| {
        let (before, after) = path.split_at(name_start + at + 1);
        let (job, rest) = after.split_once('-').filter(|(job, _)| job.len() == JOB_ID_DIGITS)?;
        Some((before, job.parse().ok()?, rest.strip_prefix(RESTORED).unwrap_or(rest)))
    })?;
    let (first, rest) = rest.split_once('-')?;
    let submitted_ms = u64::from_str_radix(first, 16).ok().filter(|_| first.len() >= TIME_DIGITS_MIN);
    let digits = rest.split(|it: char| !it.is_ascii_digit() && it != '-').next()?;
    let numbers: Vec<u64> = digits.split('-').map_while(|text| text.parse().ok()).collect();
    // The suffix may have further numbers.
    let position = match (submitted_ms, &numbers[..]) {
        (Some(_), &[node, subtask, attempt, after, count, ..]) => {
            [after.checked_add(1)?, attempt, node, subtask, count]
        }
        (None, &[subtask, checkpoint, attempt, count, ..]) => {
            [checkpoint, attempt, first.parse().ok()?, subtask, count]
        }
        (None, &[subtask, count, ..]) => [1, u64::MAX, first.parse().ok()?, subtask, count],
        _ => return None,
    };
    Some(SinkFile { folder_and_prefix, job, submitted_ns: submitted_ms.map(|ms| i128::from(ms) * NS_PER_MS), position })
}

/// Sorts the sinks' files of each folder and prefix, and puts them where the first of them is. All others keep their order.
pub fn sorted_as_written<T>(files: Vec<T>, path: impl Fn(&T) -> &Path, modified_ns: impl Fn(&T) -> i128) -> Vec<T> {
    let parsed: Vec<_> = files.iter().enumerate().filter_map(|(at, file)| Some((at, parse(path(file))?))).collect();
    if parsed.is_empty() {
        return files;
    }
    let (mut places, mut began_ns) = (BTreeMap::new(), BTreeMap::new());
    for (at, file) in &parsed {
        places.entry(file.folder_and_prefix).or_insert(*at);
        let time = file.submitted_ns.unwrap_or_else(|| modified_ns(&files[*at]));
        let earliest = began_ns.entry(file.job).or_insert(time);
        *earliest = time.min(*earliest);
    }
    let mut keys: Vec<_> = (0..files.len()).map(|at| (at, 0, [0; 5])).collect();
    for (at, file) in parsed {
        keys[at] = (places[file.folder_and_prefix], file.submitted_ns.unwrap_or(began_ns[&file.job]), file.position);
    }
    let mut keyed: Vec<_> = keys.into_iter().zip(files).collect();
    keyed.sort_by_key(|(key, _)| *key);
    keyed.into_iter().map(|(_, file)| file).collect()
}

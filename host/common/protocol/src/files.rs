//! Names of the files of a job's checkpoints: each name states the attempt that wrote the file.

use millrace_types::{AttemptId, JobId};

/// Folder, within the job's checkpoint folder, of files that several checkpoints may refer to.
pub const SHARED_FOLDER: &str = "shared";

/// Returns the prefix of the names of all files that an attempt writes; `-` and a number follow it.
pub fn file_prefix(attempt: &AttemptId) -> String {
    let AttemptId { vertex, subtask, attempt, .. } = attempt;
    format!("{vertex}-{subtask}-{attempt}")
}

/// Returns the attempt that wrote a job's file, or `None` if Millrace did not write it. `path` starts with
/// [`SHARED_FOLDER`].
pub fn writer_of(job: JobId, path: &str) -> Option<AttemptId> {
    let name = path.strip_prefix(SHARED_FOLDER)?.strip_prefix('/')?;
    let mut parts = name.split('-');
    let vertex = parts.next()?.parse().ok()?;
    let [subtask, attempt, number] = [parts.next()?, parts.next()?, parts.next()?].map(str::parse::<u32>);
    let subtask = subtask.ok()?;
    let attempt = attempt.ok()?;
    number.ok()?;
    parts.next().is_none().then_some(AttemptId { job, vertex, subtask, attempt })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_types::VertexId;

    use super::*;

    #[test]
    fn a_name_tells_who_wrote_the_file() {
        let job = JobId::from_bytes([1; 16]);
        let attempt = AttemptId { job, vertex: VertexId::from_bytes([0xab; 16]), subtask: 3, attempt: 12 };
        let path = format!("{SHARED_FOLDER}/{}-7", file_prefix(&attempt));
        assert_eq!(writer_of(job, &path), Some(attempt));
        for other in
            ["", "shared", "shared/", "shared/notes", &path[7..], &path[..path.len() - 2], &format!("{path}-1")]
        {
            assert_eq!(writer_of(job, other), None, "{other}");
        }
    }
}

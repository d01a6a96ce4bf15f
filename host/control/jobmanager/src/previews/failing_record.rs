//! Finds the input on which a job has last failed. Tasks remember only the records that have succeeded.

use millrace_rest_api::FailedRecord;
use millrace_types::JobId;

use super::attempt::Tester;
use super::endpoints::sources;
use super::records::{Record, encode};
use super::testing::test_on_own_thread;
use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::previewing::LoadedCode;
use crate::error::DispatcherError;

/// Maximum number of sources on which the record is tried.
const SOURCES_MAX: usize = 4;

/// Adds the record on which a job has last failed to its recent records. Returns a note if there is such a record.
pub(super) async fn add_to(
    records: &mut Vec<Record>,
    dispatcher: &TenantDispatcher,
    job: JobId,
    tester: &Tester,
    running: &LoadedCode,
) -> Result<Option<String>, DispatcherError> {
    let total = dispatcher.failed_records(job, 0, 0).await?.total as usize;
    let newest = dispatcher.failed_records(job, total.saturating_sub(1), 1).await?.records.pop();
    let Some(failed) = newest else { return Ok(None) };

    let Some(record) = reproduce(&failed, tester, running).await? else {
        return Ok(Some(format!(
            "The job has failed on a record in \"{}\", but the sample lacks it, because the failure needs earlier state or \
             the original input. Send such records in the field `input`.",
            failed.operator
        )));
    };

    records.retain(|recent| recent.source != record.source || recent.payload != record.payload);
    records.push(record);
    for (index, record) in records.iter_mut().enumerate() {
        record.number = index + 1;
    }
    Ok(Some(format!("Record {} is the one on which the job has last failed.", records.len())))
}

/// Earlier operators may have changed the record. So it counts as a source's only if the code fails on it in the same way.
async fn reproduce(
    failed: &FailedRecord,
    tester: &Tester,
    running: &LoadedCode,
) -> Result<Option<Record>, DispatcherError> {
    let content = failed.input.as_ref().unwrap_or(&failed.content);
    if failed.truncated || content.printable.is_some() {
        return Ok(None);
    }

    let candidates: Vec<Record> = sources(&running.code.graph)
        .iter()
        .take(SOURCES_MAX)
        .filter_map(|source| {
            let payload = encode(content.record.as_bytes(), source, 0, tester.now_ms).ok()?;
            Some(Record { number: 1, source: source.id, timestamp: failed.timestamp.or(Some(tester.now_ms)), payload })
        })
        .collect();

    let cause = failed.error.trim_end().lines().last().unwrap_or_default();
    for record in candidates {
        let tested = test_on_own_thread(tester.clone(), running.clone(), vec![record.clone()], 0).await?;
        let has_same_cause = tested.failures.iter().any(|failure| failure.message.contains(cause));
        if has_same_cause {
            return Ok(Some(record));
        }
    }
    Ok(None)
}

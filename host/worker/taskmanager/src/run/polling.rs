//! Makes one poll of a source, at a size that follows the speed of its chain.

use bytes::Bytes;
use millrace_task_core::split_queue::{ReadStatus, Split};
use millrace_types::NodeId;

use crate::run::chain::Chain;
use crate::run::poll_size::PollSize;
use crate::run::shared::TaskError;

/// Reads from a split. If the chain holds its watermarks afterwards, the split has more, and has to be read next.
pub(crate) async fn poll(
    chain: &mut Chain,
    node: NodeId,
    split: &Split,
    poll_size: &mut PollSize,
) -> Result<(Bytes, ReadStatus), TaskError> {
    let usual_bytes = poll_size.bytes();
    let asked_bytes = chain.poll_bytes(usual_bytes);
    let is_small = asked_bytes < usual_bytes;
    if is_small {
        chain.hold_watermarks();
    }

    let portion = chain.begin_portion();
    let read_before = chain.bytes_read();
    let (offset, status) = chain.read(node, split, asked_bytes).await?;

    // Readers count a record's size in different ways. If one has filled the poll, it has counted at least the poll's size.
    let line_bytes = chain.polled_line_bytes();
    let is_full = line_bytes.is_none() || chain.bytes_read() - read_before >= u64::from(asked_bytes);
    let has_more = status == ReadStatus::More && is_full;
    let read_bytes = line_bytes.unwrap_or(0).max(if has_more { asked_bytes.into() } else { 0 });
    let took = chain.end_portion(portion, read_bytes);

    if has_more {
        chain.count_held(read_bytes, usual_bytes).await?;
    } else {
        chain.release_watermarks().await?;
    }

    // An asynchronous operator only queues its input, so the time of a poll says nothing about its speed.
    if status == ReadStatus::More && !is_small && !chain.awaits_answers() {
        poll_size.adjust(took);
    }
    Ok((offset, status))
}

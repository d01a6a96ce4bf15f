//! The interface of a sink.

use crate::error::Result;

/// Writes the records of one subtask, in transactions that the host names.
///
/// A sink that only has [`write`](Self::write), or also flushes in [`prepare`](Self::prepare), delivers at least once.
/// One that keeps records invisible until [`commit`](Self::commit) delivers exactly once.
pub trait SinkWriter: 'static {
    /// The type of the records.
    type Record;

    /// Adds records to a transaction, which begins with its first records.
    fn write(&mut self, transaction: &str, records: Vec<Self::Record>) -> Result<()>;

    /// Makes the records of a transaction durable. The checkpoint stores the result for [`commit`](Self::commit).
    fn prepare(&mut self, _transaction: &str) -> Result<String> {
        Ok(String::new())
    }

    /// Makes a prepared transaction visible. Another writer may repeat the call, which must then change nothing.
    fn commit(&mut self, _transaction: &str, _prepared: &str) -> Result<()> {
        Ok(())
    }

    /// Returns the uncommitted transactions that the target holds. The host aborts those that no checkpoint can commit.
    fn recover(&mut self) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    /// Discards an uncommitted transaction. The call may be repeated.
    fn abort(&mut self, _transaction: &str) -> Result<()> {
        Ok(())
    }

    /// Called about once a second, for keepalives.
    fn tick(&mut self) -> Result<()> {
        Ok(())
    }
}

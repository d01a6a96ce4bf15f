//! The accumulators that count dropped or misread data, and how checkpoints store them.
//!
//! Other accumulators start from zero in each attempt. These describe what a job's result lacks, so a restart must not
//! reset them. A snapshot has each of them as a note among its operator's fingerprints, which older releases ignore.

use std::collections::BTreeMap;

use millrace_types::{Accumulated, Accumulators};

use crate::notes::Note;

/// A counter that Millrace itself maintains. An accumulator has its name, optionally followed by a dot and a detail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DataCounter {
    LateRecords,
    DroppedDeletes,
    NullRows,
    SkippedRecords,
    NulledValues,
    UnreadableRecords,
    InvalidLines,
    UnterminatedLines,
    DrainedLines,
    PaddedFiles,
    EmptyRows,
    RowsAboveHeader,
    PathConflicts,
    FailedRecords,
    FutureTimestamps,
    FutureWatermarks,
    /// The tasks whose timestamps seem to have another unit than milliseconds. That unit is the detail.
    WrongTimeUnits,
    /// How often an operator has reported the columns that its input lacks.
    ColumnChecks,
    /// How many of those reports named a column. The detail is its name, or the path of a nested field. A path
    /// that ends in a dot says that there was no row at that place, in which to look for fields.
    ColumnMisses,
    PaddedRecords,
    TruncatedRecords,
    HeadersAsData,
    RewrittenFiles,
    RejectedOutput,
    LostOutput,
    /// The detail is the likely delimiter.
    WrongDelimiters,
    /// The detail of this and the next five is a column.
    HeaderMismatches,
    FilesLackingColumn,
    FilesWithNewColumn,
    AmbiguousValues,
    RoundedValues,
    BareDecimals,
    TextNumbers,
    /// The detail is a table.
    UnenforcedKeys,
    /// The detail of these two names the input.
    LostInput,
    RepeatedInput,
    /// Schema changes that affect rows which a CDC source has already emitted. The table is the detail.
    AlteredTables,
    /// Source transactions that a checkpoint has divided. The result is complete again after a later checkpoint.
    SplitTransactions,
    /// Notices about speed, which reach the user in the same way. Each attempt of a task counts at most once.
    ReducedBatches,
    SlowStarts,
}

impl DataCounter {
    pub const ALL: &[Self] = &[
        Self::LateRecords,
        Self::DroppedDeletes,
        Self::NullRows,
        Self::SkippedRecords,
        Self::NulledValues,
        Self::UnreadableRecords,
        Self::InvalidLines,
        Self::UnterminatedLines,
        Self::DrainedLines,
        Self::PaddedFiles,
        Self::EmptyRows,
        Self::RowsAboveHeader,
        Self::PathConflicts,
        Self::FailedRecords,
        Self::FutureTimestamps,
        Self::FutureWatermarks,
        Self::WrongTimeUnits,
        Self::ColumnChecks,
        Self::ColumnMisses,
        Self::PaddedRecords,
        Self::TruncatedRecords,
        Self::HeadersAsData,
        Self::RewrittenFiles,
        Self::RejectedOutput,
        Self::LostOutput,
        Self::WrongDelimiters,
        Self::HeaderMismatches,
        Self::FilesLackingColumn,
        Self::FilesWithNewColumn,
        Self::AmbiguousValues,
        Self::RoundedValues,
        Self::BareDecimals,
        Self::TextNumbers,
        Self::UnenforcedKeys,
        Self::LostInput,
        Self::RepeatedInput,
        Self::AlteredTables,
        Self::SplitTransactions,
        Self::ReducedBatches,
        Self::SlowStarts,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Self::LateRecords => "numLateRecordsDropped",
            Self::DroppedDeletes => "numDeletesDropped",
            Self::NullRows => "numNullRowsDropped",
            Self::SkippedRecords => "numRecordsSkipped",
            Self::NulledValues => "numValuesReadAsNull",
            Self::UnreadableRecords => "numRecordsUnreadable",
            Self::InvalidLines => "numLinesWithInvalidBytes",
            Self::UnterminatedLines => "numUnterminatedLines",
            Self::DrainedLines => "numUnterminatedLinesDrained",
            Self::PaddedFiles => "numFilesWithPaddedFields",
            Self::EmptyRows => "numEmptyRowsSkipped",
            Self::RowsAboveHeader => "numRowsAboveHeaderSkipped",
            Self::PathConflicts => "numFilesContradictingPath",
            Self::FailedRecords => "numFailedRecordsSkipped",
            Self::FutureTimestamps => "numFutureTimestampsIgnored",
            Self::FutureWatermarks => "numFutureWatermarks",
            Self::WrongTimeUnits => "numTasksWithWrongTimeUnit",
            Self::ColumnChecks => "numColumnChecks",
            Self::ColumnMisses => "numColumnMisses",
            Self::PaddedRecords => "numRecordsPadded",
            Self::TruncatedRecords => "numRecordsTruncated",
            Self::HeadersAsData => "numHeadersReadAsData",
            Self::RewrittenFiles => "numFilesReadAgain",
            Self::RejectedOutput => "numRecordsRejectedBySink",
            Self::LostOutput => "numRecordsInLostTransactions",
            Self::WrongDelimiters => "numFilesWithOtherDelimiter",
            Self::HeaderMismatches => "numHeaderMismatches",
            Self::FilesLackingColumn => "numFilesLackingColumn",
            Self::FilesWithNewColumn => "numFilesWithNewColumn",
            Self::AmbiguousValues => "numAmbiguousValues",
            Self::RoundedValues => "numValuesRounded",
            Self::BareDecimals => "numTasksUsingBareDecimal",
            Self::TextNumbers => "numTasksUsingNumbersAsText",
            Self::UnenforcedKeys => "numTasksIgnoringPrimaryKey",
            Self::LostInput => "numInputGaps",
            Self::RepeatedInput => "numInputRepeats",
            Self::AlteredTables => "numTableAlterations",
            Self::SplitTransactions => "numTransactionsSplit",
            Self::ReducedBatches => "numTasksWithReducedBatches",
            Self::SlowStarts => "numTasksWithSlowStarts",
        }
    }

    /// Returns the name of the accumulator for a detail, which may be empty.
    pub fn about(self, detail: &str) -> String {
        if detail.is_empty() { self.name().to_owned() } else { format!("{}.{detail}", self.name()) }
    }

    /// Returns whether a restored operator starts without the count, because it raises it again if it still applies.
    pub fn is_raised_again(self) -> bool {
        matches!(
            self,
            Self::FutureWatermarks
                | Self::WrongTimeUnits
                | Self::BareDecimals
                | Self::TextNumbers
                | Self::UnenforcedKeys
        )
    }

    /// Returns whether the counter says something about a job's result, rather than about how it was delivered.
    pub fn affects_rows(self) -> bool {
        !matches!(self, Self::SplitTransactions | Self::ReducedBatches | Self::SlowStarts)
    }

    /// Returns the counter that an accumulator's name stands for, and its detail.
    pub fn parse(accumulator: &str) -> Option<(Self, &str)> {
        let (name, detail) = accumulator.split_once('.').unwrap_or((accumulator, ""));
        let counter = Self::ALL.iter().find(|counter| counter.name() == name)?;
        Some((*counter, detail))
    }
}

/// The values of data counters, by the names of their accumulators.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DataCounts(BTreeMap<String, u64>);

impl DataCounts {
    pub fn of(accumulators: &Accumulators) -> Self {
        let mut counts = Self::default();
        counts.add_accumulators(accumulators);
        counts
    }

    pub fn add(&mut self, name: &str, count: u64) {
        let total = self.0.entry(name.to_owned()).or_default();
        *total = total.saturating_add(count);
    }

    pub fn add_accumulators(&mut self, accumulators: &Accumulators) {
        for (name, value) in accumulators.iter() {
            if let Accumulated::LongCounter(count @ 1..) = value
                && DataCounter::parse(name).is_some()
            {
                self.add(name, count.unsigned_abs());
            }
        }
    }

    /// Adds the counts that a snapshot has among its fingerprints.
    pub fn add_notes(&mut self, fingerprints: &BTreeMap<String, String>) {
        for (name, text) in Note::counts(fingerprints) {
            if let Ok(count) = text.parse() {
                self.add(name, count);
            }
        }
    }

    /// Replaces the counts among an operator's fingerprints with these.
    pub fn write_notes(&self, fingerprints: &mut BTreeMap<String, String>) {
        Note::remove_counts(fingerprints);
        for (name, count) in self.iter() {
            Note::Count(name).write(fingerprints, count.to_string());
        }
    }

    pub fn get(&self, counter: DataCounter) -> u64 {
        self.0.get(counter.name()).copied().unwrap_or(0)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, u64)> {
        self.0.iter().map(|(name, count)| (name.as_str(), *count))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

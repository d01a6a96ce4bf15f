//! Decides whether a change in a table's storage is a gap. Each rule names the statements that it catches or excuses.
//!
//! In the examples, `t` is a published table and `p` is one of its partitions. `tests/server/postgres/gaps/cases.rs`
//! has such statements, which the tests run against a real server.
//!
//! Invariant: if the evidence is inconclusive, there is a gap. A false alarm costs a copy, but a missed gap loses data.

use std::collections::BTreeMap;

use crate::source::files::Evidence;
use crate::source::offset::{File, Storage};
use crate::source::source_table::SourceTable;

/// Values of `pg_class.relkind`.
pub const ORDINARY_TABLE: char = 'r';
const PARTITIONED_TABLE: char = 'p';

/// What a probe has found out about a table whose storage has changed.
pub struct StorageChange {
    /// The new storage. If the probe has counted the rows, `rows` is that count plus the changes streamed since.
    pub storage: Storage,
    /// The evidence about each new data file, by the OID of its table or partition.
    pub evidence: BTreeMap<u32, Evidence>,
}

/// What one new data file means. The texts follow the name of its table or partition in a message.
enum Verdict {
    Harmless,
    Gap(&'static str),
    /// A gap, unless the row count shows that the stream has deleted all of its rows.
    MayHaveRemovedRows,
    /// A gap, unless the row count shows that the stream has inserted all of its rows.
    MayHaveAddedRows,
}

const ATTACHED_WITH_ROWS: &str = "was attached with rows";
const LOST_PARTITION: &str = "a partition was detached or dropped";

/// Returns the cause of a gap, if there is one. `before` must include the changes streamed up to the probe.
pub fn find_gap(table: &SourceTable, before: &Storage, change: &StorageChange) -> Option<String> {
    let after = &change.storage;

    // ALTER TABLE t SET SCHEMA other; UPDATE other.t ...; ALTER TABLE other.t SET SCHEMA public
    // Only a publication that lists the table by name is certain to have followed it.
    if before.placed_by != after.placed_by && !table.selection.is_named {
        return Some("it was in another schema for a while".to_owned());
    }

    // ALTER TABLE t ATTACH PARTITION p ...; UPDATE t ...; ALTER TABLE t DETACH PARTITION p
    // Only the stream has seen this partition. Its changes may have delivered rows without changing the row count.
    let came_and_went = |file: &File| file.node.is_none() && file.has_had_rows && after.file(file.oid).is_none();
    if before.files.iter().any(came_and_went) && table.selection.has_all_changes {
        return Some(LOST_PARTITION.to_owned());
    }

    let mut suspected_removal = None;
    let mut suspected_addition = None;

    // DROP TABLE p, or ALTER TABLE t DETACH PARTITION p
    let has_lost_partition = before.files.iter().any(|file| file.has_had_rows && after.file(file.oid).is_none());
    if has_lost_partition && table.selection.has_all_changes {
        suspected_removal = Some(LOST_PARTITION.to_owned());
    }

    for file in &after.files {
        let Some(evidence) = change.evidence.get(&file.oid) else { continue };
        let name = &evidence.name;
        match judge_file(table, before, file, evidence) {
            Verdict::Harmless => {}
            Verdict::Gap(cause) => return Some(format!("{name} {cause}")),
            Verdict::MayHaveRemovedRows => suspected_removal = Some(format!("{name} was emptied")),
            Verdict::MayHaveAddedRows => suspected_addition = Some(format!("{name} {ATTACHED_WITH_ROWS}")),
        }
    }

    // DROP TABLE p; ALTER TABLE t ATTACH PARTITION q ...
    // The two may have equally many rows, so a matching count proves nothing.
    if suspected_removal.is_some() && suspected_addition.is_some() {
        return suspected_removal;
    }

    let suspicion = suspected_removal.or(suspected_addition);
    let (Some(streamed), Some(counted)) = (before.rows, after.rows) else { return suspicion };

    // Harmless: DELETE FROM p; DROP TABLE p
    if streamed == counted {
        return None;
    }

    // The count also catches what leaves no other trace, such as TRUNCATE t; INSERT INTO p ...; TRUNCATE p
    Some(suspicion.unwrap_or_else(|| format!("it has {counted} rows, but replication accounts for {streamed}")))
}

/// Judges a table or partition that is new, unlogged or reattached, or has a new data file. The first matching rule wins.
fn judge_file(table: &SourceTable, before: &Storage, file: &File, evidence: &Evidence) -> Verdict {
    let old = before.file(file.oid).copied().unwrap_or_default();
    let is_new_partition = old.node.is_none();

    // ALTER TABLE other ATTACH PARTITION t ...; UPDATE other ...; ALTER TABLE other DETACH PARTITION t
    if old.links == File::ATTACHED_ELSEWHERE {
        // A table that is still attached is no longer published, which the checks of the publication handle.
        if evidence.is_partition {
            return Verdict::Harmless;
        }
        return Verdict::Gap("was a partition of another table for a while");
    }

    // Harmless: any DDL on a table or partition that had no rows and still has none.
    if evidence.is_empty && !old.has_had_rows {
        return Verdict::Harmless;
    }

    // ALTER TABLE p SET UNLOGGED
    if file.node.is_none() {
        return Verdict::Gap("is UNLOGGED");
    }

    // ALTER TABLE t DETACH PARTITION p; UPDATE p ...; ALTER TABLE t ATTACH PARTITION p ...
    if !is_new_partition && old.links != file.links {
        return Verdict::Gap("was detached, and attached again");
    }

    if is_new_partition {
        // The same statements, on a partition that was created and filled since the last probe. The stream has
        // inserted its rows, so a count would miss the UPDATE.
        if old.has_had_rows && evidence.has_brought_row {
            return Verdict::Gap(ATTACHED_WITH_ROWS);
        }

        // ALTER TABLE t ATTACH PARTITION p ...; UPDATE t ...; then p is truncated, or emptied while it is detached.
        // This is harmless if the stream has deleted the rows.
        if evidence.is_empty && !evidence.is_born_partition && table.selection.has_all_changes {
            return Verdict::MayHaveRemovedRows;
        }

        // CREATE TABLE p (LIKE t); INSERT INTO p ...; ALTER TABLE t ATTACH PARTITION p ...
        // This is harmless if the INSERT came last.
        if !evidence.is_empty && !evidence.is_born_partition {
            return Verdict::MayHaveAddedRows;
        }

        // Harmless: CREATE TABLE p PARTITION OF t ...; INSERT INTO t ...
        if is_original_file(file) {
            return Verdict::Harmless;
        }
    }

    judge_replaced_file(table, before, &old, file, evidence)
}

/// Works out which statement has replaced the data file `old` with `new`. The first matching rule wins.
fn judge_replaced_file(table: &SourceTable, before: &Storage, old: &File, new: &File, evidence: &Evidence) -> Verdict {
    // A rewrite by ALTER TABLE creates a new TOAST table. VACUUM FULL, CLUSTER and TRUNCATE keep the old one.
    let had_toast_table = old.toast != 0;
    let keeps_toast_table = had_toast_table && old.toast == new.toast;

    // Harmless: VACUUM FULL t, CLUSTER t, or ALTER TABLE t SET TABLESPACE ...
    // Only these preserve the transaction ids of rows.
    if evidence.has_old_row {
        return Verdict::Harmless;
    }

    // ALTER TABLE t ALTER v TYPE int USING v * 2
    if old.node.is_some() && !keeps_toast_table && !evidence.is_empty && evidence.has_altered_column {
        return Verdict::Gap("was rewritten by ALTER TABLE");
    }

    // The remaining rules look for SET UNLOGGED and for the TRUNCATE of a single partition.
    if !can_bypass_replication(table) {
        return Verdict::Harmless;
    }

    // Harmless: UPDATE t SET v = 0; VACUUM FULL t
    // No old row is left, but the TOAST table rules out SET UNLOGGED, and there is no partition to truncate.
    if keeps_toast_table && table.table.kind == ORDINARY_TABLE {
        return Verdict::Harmless;
    }

    // Harmless: TRUNCATE t, which the stream has delivered, and after which the table is still empty.
    if before.is_truncated && evidence.is_empty && before.rows == Some(0) {
        return Verdict::Harmless;
    }

    // Any other new file, if the user cannot read it: only the rows distinguish the remaining cases.
    if !evidence.is_readable {
        return Verdict::Gap("has a new data file, which the source cannot check without the SELECT privilege");
    }

    // Harmless: TRUNCATE t; INSERT INTO t ...
    // The streamed TRUNCATE explains the new file, unless a rewrite has followed. If the file is empty, the row count
    // shows whether rows are missing.
    let was_rewritten = if had_toast_table { !keeps_toast_table } else { evidence.has_rewritten_row };
    if before.is_truncated && (evidence.is_empty || !was_rewritten) {
        return Verdict::Harmless;
    }

    // TRUNCATE p, or ALTER TABLE t SET UNLOGGED; DELETE FROM t; ALTER TABLE t SET LOGGED
    // The harmless DELETE FROM t; VACUUM FULL t leaves the same evidence.
    if evidence.is_empty {
        return Verdict::MayHaveRemovedRows;
    }

    // TRUNCATE p; INSERT INTO p ..., or the statements of the next rule on a partition.
    if table.table.kind == PARTITIONED_TABLE {
        return Verdict::Gap("was truncated, rewritten or UNLOGGED");
    }

    // ALTER TABLE t SET UNLOGGED; INSERT INTO t ...; ALTER TABLE t SET LOGGED
    Verdict::Gap("was rewritten, or UNLOGGED for a while")
}

/// Returns whether a table whose changes are all published can gain or lose rows without the stream showing it.
///
/// PostgreSQL refuses `SET UNLOGGED` for a table that a publication lists by name, but not for its partitions.
pub fn can_bypass_replication(table: &SourceTable) -> bool {
    table.selection.has_all_changes && (table.table.kind == PARTITIONED_TABLE || !table.selection.is_named)
}

/// Returns whether [`find_gap`] needs a row count. Counting scans the whole table, so the probe avoids it if it can.
pub fn needs_row_count(before: &Storage, change: &StorageChange) -> bool {
    let after = &change.storage;
    let is_inconclusive = |oid: u32, evidence: &Evidence| {
        let is_new_partition = before.file(oid).is_none_or(|old| old.node.is_none());
        if !is_new_partition {
            return !evidence.has_old_row;
        }

        let has_had_rows = !evidence.is_empty || before.file(oid).is_some_and(|old| old.has_had_rows);
        let may_have_brought_rows = has_had_rows && !evidence.is_born_partition;
        let was_replaced = after.file(oid).is_some_and(|file| !is_original_file(file));
        may_have_brought_rows || was_replaced
    };

    let has_lost_partition = before.files.iter().any(|old| after.file(old.oid).is_none());
    has_lost_partition || change.evidence.iter().any(|(oid, evidence)| is_inconclusive(*oid, evidence))
}

/// A table's `relfilenode` equals its OID until its data file is first replaced.
fn is_original_file(file: &File) -> bool {
    file.node == Some(file.oid)
}

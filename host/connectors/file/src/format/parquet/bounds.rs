//! What the statistics of a row group say about a declared field.

use millrace_formats::typed::{Cell, Column, Digits, Kind, RowType, convert_scalar};
use parquet::file::metadata::RowGroupMetaData;
use parquet::file::statistics::Statistics;

use super::plan::{Plan, Shape};
use crate::format::filter::Bounds;

/// Trusts only the statistics of signed integers and of text. Writers have ordered the others wrongly.
pub fn bounds(plan: &Plan, group: &RowGroupMetaData, declared: &RowType, name: &str) -> Option<Bounds> {
    let kind = declared.fields()[declared.position(name)?].of.kind.clone();
    let only_nulls = || Bounds { kind: kind.clone(), ends: Column::nulls(&kind, 1), has_nulls: true };
    let Some(at) = plan.schema.find(name) else { return Some(only_nulls()) };
    let node = plan.fields.get(at).filter(|node| matches!(node.shape, Shape::Scalar))?;
    let (number, stored) = &plan.columns[node.columns.start];
    let statistics = group.columns().get(*number)?.statistics().filter(|_| stored.is_plain())?;
    if statistics.null_count_opt() == Some(group.num_rows().unsigned_abs()) {
        return Some(only_nulls());
    }
    let is_text = |kind: &Kind| matches!(kind, Kind::String | Kind::Bytes);
    let own = match statistics {
        // Numbers and their texts have other orders.
        _ if is_text(&stored.kind) != is_text(&kind) => return None,
        Statistics::Int32(it) => stored.int32(&[*it.min_opt()?, *it.max_opt()?]),
        Statistics::Int64(it) => stored.int64(&[*it.min_opt()?, *it.max_opt()?]),
        Statistics::ByteArray(it) if is_text(&kind) && !statistics.is_min_max_deprecated() => {
            stored.bytes([it.min_bytes_opt()?, it.max_bytes_opt()?].into_iter(), 0).ok()?
        }
        _ => return None,
    };
    let mut ends = Column::new(&kind);
    for end in [own.get(0), own.get(1)] {
        // A bound that was shortened need not be text.
        let converted = if let Cell::Bytes(_) = end {
            ends.push(end)
        } else {
            ends.push(convert_scalar(end, (&stored.kind, &kind), Digits::Drop, &mut Vec::new()).ok()?)
        };
        converted.ok()?;
    }
    Some(Bounds { kind, ends, has_nulls: statistics.null_count_opt() != Some(0) })
}

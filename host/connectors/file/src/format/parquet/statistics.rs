//! Sums up the statistics of a written file's row groups, for the columns of a table.

use parquet::basic::ConvertedType;
use parquet::file::metadata::ParquetMetaData;
use parquet::file::statistics::{Statistics, ValueStatistics};

use crate::format::interface::ColumnStatistics;

/// Only the first columns get statistics, so that a table's manifests stay small.
const COLUMNS_MAX: usize = 100;

/// Returns the statistics of the scalar fields of the rows that have ids.
pub fn statistics_of(file: &ParquetMetaData) -> Vec<ColumnStatistics> {
    let columns = file.file_metadata().schema_descr().columns().iter().enumerate();
    let known = columns.filter(|(_, column)| column.path().parts().len() == 1 && column.get_basic_info().has_id());
    let summed = known.take(COLUMNS_MAX).filter_map(|(number, column)| {
        let (mut nulls, mut with_values) = (0, Vec::new());
        for group in file.row_groups() {
            let statistics = group.column(number).statistics()?;
            let count = statistics.null_count_opt()?;
            nulls += count;
            with_values.extend((count < group.num_rows().unsigned_abs()).then_some(statistics));
        }
        // Decimals, floats and bytes have none: Iceberg encodes or orders them differently.
        let bounds = match with_values.first() {
            _ if column.converted_type() == ConvertedType::DECIMAL => None,
            Some(Statistics::Int32(_)) => bounds(&with_values, |it| match it {
                Statistics::Int32(it) => ends(it, |number| (*number, number.to_le_bytes().to_vec())),
                _ => None,
            }),
            Some(Statistics::Int64(_)) => bounds(&with_values, |it| match it {
                Statistics::Int64(it) => ends(it, |number| (*number, number.to_le_bytes().to_vec())),
                _ => None,
            }),
            _ if column.converted_type() == ConvertedType::UTF8 => bounds(&with_values, |it| {
                Some([((), it.min_bytes_opt()?.to_vec()), ((), it.max_bytes_opt()?.to_vec())])
            }),
            _ => None,
        };
        Some(ColumnStatistics { id: column.get_basic_info().id(), nulls, bounds: bounds.filter(is_short) })
    });
    summed.collect()
}

/// The library shortens long text, unless it cannot raise the last character.
fn is_short((lowest, highest): &(Vec<u8>, Vec<u8>)) -> bool {
    const BOUND_BYTES_MAX: usize = 64;
    lowest.len().max(highest.len()) <= BOUND_BYTES_MAX
}

/// The lowest and the highest value, each with what orders it before its bytes do.
type Ends<K> = [(K, Vec<u8>); 2];

fn ends<T, K>(statistics: &ValueStatistics<T>, keyed: impl Fn(&T) -> (K, Vec<u8>)) -> Option<Ends<K>> {
    Some([keyed(statistics.min_opt()?), keyed(statistics.max_opt()?)])
}

fn bounds<K: Ord>(groups: &[&Statistics], ends: impl Fn(&Statistics) -> Option<Ends<K>>) -> Option<(Vec<u8>, Vec<u8>)> {
    let all: Vec<Ends<K>> = groups.iter().map(|statistics| ends(statistics)).collect::<Option<_>>()?;
    Some((all.iter().flatten().min()?.1.clone(), all.iter().flatten().max()?.1.clone()))
}

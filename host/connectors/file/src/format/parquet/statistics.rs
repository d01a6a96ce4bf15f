//! Sums up the statistics of a written file's row groups, for the columns of a table.

use parquet::basic::ConvertedType;
use parquet::file::metadata::ParquetMetaData;
use parquet::file::statistics::Statistics;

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
        let ends = |statistics: &&Statistics| {
            let [least, greatest] = match statistics {
                _ if column.converted_type() == ConvertedType::DECIMAL => return None,
                Statistics::Int32(it) => [*it.min_opt()?, *it.max_opt()?].map(i64::from),
                Statistics::Int64(it) => [*it.min_opt()?, *it.max_opt()?],
                _ => (column.converted_type() == ConvertedType::UTF8).then_some([0; 2])?,
            };
            // A number is ordered by its value, and a text by its bytes.
            Some([(least, statistics.min_bytes_opt()?.to_vec()), (greatest, statistics.max_bytes_opt()?.to_vec())])
        };
        let all = with_values.iter().map(ends).collect::<Option<Vec<_>>>().unwrap_or_default().concat();
        let bounds =
            all.iter().min().zip(all.iter().max()).map(|(least, greatest)| (least.1.clone(), greatest.1.clone()));
        Some(ColumnStatistics { id: column.get_basic_info().id(), nulls, bounds: bounds.filter(is_short) })
    });
    summed.collect()
}

/// The library shortens long text, unless it cannot raise the last character.
fn is_short((lowest, highest): &(Vec<u8>, Vec<u8>)) -> bool {
    const BOUND_BYTES_MAX: usize = 64;
    lowest.len().max(highest.len()) <= BOUND_BYTES_MAX
}

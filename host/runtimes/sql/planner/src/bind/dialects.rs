//! Advice for the functions of other SQL dialects, such as PostgreSQL, ksqlDB and Spark.
//!
//! They are not accepted as aliases, because their arguments or results often differ from those of the replacement.

/// Functions of other dialects, separated by spaces, and what to use instead.
const FUNCTIONS: &[(&str, &str)] = &[
    // Strings
    ("LENGTH LEN", "CHAR_LENGTH(text)"),
    ("UCASE", "UPPER(text)"),
    ("LCASE", "LOWER(text)"),
    ("STRPOS CHARINDEX", "POSITION(part IN text)"),
    ("SPLIT_PART", "SPLIT_INDEX(text, separator, index), whose index starts at 0"),
    ("STRING_TO_ARRAY", "SPLIT(text, separator)"),
    ("REGEXP_LIKE RLIKE", "REGEXP(text, pattern)"),
    ("FORMAT FORMAT_STRING", "PRINTF(format, value, …)"),
    // Numbers and conditions
    ("NVL", "COALESCE(value, default)"),
    ("POW", "POWER(base, exponent)"),
    ("RANDOM", "RAND()"),
    ("GEN_RANDOM_UUID", "UUID()"),
    // Dates and times
    ("DATE_TRUNC", "FLOOR(time TO unit), as in FLOOR(ts TO HOUR)"),
    ("DATE_PART", "EXTRACT(unit FROM time)"),
    ("DATEDIFF DATE_DIFF", "TIMESTAMPDIFF(unit, start, end)"),
    ("DATEADD DATE_ADD DATE_SUB ADD_MONTHS", "TIMESTAMPADD(unit, count, time)"),
    ("TO_CHAR FORMAT_TIMESTAMP STRFTIME", "DATE_FORMAT(time, pattern) with a Java pattern such as 'yyyy-MM-dd'"),
    ("PARSE_TIMESTAMP", "TO_TIMESTAMP(text, pattern)"),
    ("TIMESTAMP_MILLIS", "TO_TIMESTAMP_LTZ(milliseconds, 3)"),
    ("DATE_BIN TIME_BUCKET", "a window, as in FROM TUMBLE(TABLE t, DESCRIPTOR(ts), INTERVAL '5' MINUTE)"),
    // Collections and JSON
    ("ARRAY_LENGTH ARRAY_SIZE SIZE", "CARDINALITY(collection)"),
    ("ARRAY_TO_STRING", "ARRAY_JOIN(array, separator)"),
    ("ELEMENT_AT", "array[index] or map[key]"),
    ("EXPLODE UNNEST", "CROSS JOIN UNNEST(array) AS t(x) in the FROM clause"),
    ("STRUCT NAMED_STRUCT", "ROW(value, …)"),
    ("EXTRACTJSONFIELD GET_JSON_OBJECT JSON_EXTRACT JSON_EXTRACT_PATH_TEXT", "JSON_VALUE(text, '$.field')"),
    ("JSON_BUILD_OBJECT JSONB_BUILD_OBJECT", "JSON_OBJECT('key' VALUE value, …)"),
    ("TO_JSON TO_JSONB TO_JSON_STRING", "JSON_STRING(value)"),
    // Aggregates
    ("STRING_AGG GROUP_CONCAT", "LISTAGG(text, separator)"),
    ("COLLECT_LIST", "ARRAY_AGG(value)"),
    ("COLLECT_SET", "ARRAY_AGG(DISTINCT value)"),
    ("COUNT_DISTINCT", "COUNT(DISTINCT value)"),
    ("COUNT_IF", "COUNT(*) FILTER (WHERE condition)"),
    ("EARLIEST_BY_OFFSET ANY_VALUE", "FIRST_VALUE(value)"),
    ("LATEST_BY_OFFSET", "LAST_VALUE(value)"),
    ("MEDIAN", "PERCENTILE(value, 0.5)"),
    ("JSON_AGG JSONB_AGG", "JSON_ARRAYAGG(value)"),
];

/// Returns what to use instead of another dialect's function, whose name is in upper case.
pub(super) fn replacement_function(name: &str) -> Option<&'static str> {
    let (_, replacement) = FUNCTIONS.iter().find(|(names, _)| names.split(' ').any(|known| known == name))?;
    Some(*replacement)
}

#[cfg(test)]
mod tests {
    use super::FUNCTIONS;

    #[test]
    fn no_built_in_function_is_reported_as_missing() {
        for name in FUNCTIONS.iter().flat_map(|(names, _)| names.split(' ')) {
            assert!(!sql_scalar::is_function(name), "{name} is built in");
        }
    }
}

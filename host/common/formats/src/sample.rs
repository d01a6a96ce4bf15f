//! What the file source and SQL share to infer a table's columns from text files.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// What common programs and data sets write for a missing value.
pub const NULL_MARKS: [&str; 10] = ["NA", "N/A", "n/a", "#N/A", "NULL", "null", "None", "\\N", "?", "-"];

/// The beginning and the end of a file, decompressed and decoded.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SampledFile {
    pub path: String,
    /// Whole lines. For JSON, each line is one record.
    pub text: String,
    /// The last whole lines of a CSV file that is longer than `text`. Empty for a compressed file.
    pub ending: String,
}

/// Returns distinct names for the fields of a CSV header. An empty field is named after its position, as in `column0`,
/// and a repeated name gets a number, as in `price_1`.
pub fn column_names(header: &[impl AsRef<[u8]>]) -> Vec<String> {
    let written = header.iter().map(|name| String::from_utf8_lossy(name.as_ref().trim_ascii()).into_owned());
    let mut names: Vec<String> = written.collect();
    let mut taken: BTreeSet<String> = names.iter().cloned().collect();
    let mut repeats = BTreeMap::new();

    for (position, name) in names.iter_mut().enumerate() {
        if !name.is_empty() && !repeats.contains_key(name.as_str()) {
            repeats.insert(name.clone(), 0_usize);
            continue;
        }

        let stem = if name.is_empty() { format!("column{position}") } else { name.clone() };
        let number = repeats.entry(std::mem::replace(name, stem.clone())).or_default();
        while !taken.insert(name.clone()) {
            *number += 1;
            *name = format!("{stem}_{number}");
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_names_never_replace_written_ones() {
        let names = column_names(&["", " a", "a", "a_1", "", "column4", "a"]);
        assert_eq!(names, ["column0", "a", "a_2", "a_1", "column4_1", "column4", "a_3"]);
    }
}

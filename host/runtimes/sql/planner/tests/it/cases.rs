//! Each `NAME.sql` has to give `NAME.rows`.

use std::path::Path;

use crate::engine::run_file;

fn differing(folder: &str, parallelism: u32, seed: Option<u64>) -> millrace::Result<Vec<String>> {
    let mut differing = Vec::new();
    let mut count = 0;
    for entry in Path::new(env!("CARGO_MANIFEST_DIR")).join(folder).read_dir()? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        // Which rows are late depends on the batches.
        if !name.ends_with(".sql") || seed.is_some() && name.starts_with("late_") {
            continue;
        }
        count += 1;
        let table = run_file(&entry.path(), parallelism, seed).unwrap_or_else(|error| error.to_string());
        if table != std::fs::read_to_string(entry.path().with_extension("rows"))? {
            differing.push(format!("{name} with the seed {seed:?}: {table}"));
        }
    }
    assert!(count > 0, "{folder} has no cases");
    Ok(differing)
}

#[test]
fn queries_give_flinks_rows() {
    assert_eq!(differing("../../../../tests/oracles/sql/cases", 1, None).unwrap(), [""; 0]);
}

#[test]
fn subtasks_and_new_instances_change_no_row() {
    for seed in 0..5 {
        assert_eq!(differing("../../../../tests/oracles/sql/cases", 3, Some(seed)).unwrap(), [""; 0]);
    }
}

#[test]
fn functions_and_corners_give_the_recorded_rows() {
    assert_eq!(differing("../cases", 1, None).unwrap(), [""; 0]);
}

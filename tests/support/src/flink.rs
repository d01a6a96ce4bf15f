//! Apache Flink's own classes, which `scripts/setup` fetches.

use anyhow::{Result, ensure};

use crate::repository;

/// Returns the class path of all of Flink, for `java -cp`.
pub fn class_path() -> Result<String> {
    let lib = repository::cache()?.join("flink-2.3.0/lib");
    ensure!(lib.exists(), "{} is not there: `scripts/setup` fetches it", lib.display());
    Ok(format!("{}/*", lib.display()))
}

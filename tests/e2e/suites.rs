//! The tests that other tools run: those of other workspaces and languages. Each suite is a recipe of the Justfile, and
//! takes its turn in the queue of all tests.

use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use millrace_tests::repository;

fn passes(recipe: &[&str]) -> Result<()> {
    let mut just = Command::new("just");
    // What cargo tells this test would make another cargo run build scripts again.
    let is_for_this_test = |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_for_this_test)) {
        just.env_remove(name);
    }
    let status = just.args(recipe).current_dir(repository::root()).stdin(Stdio::null()).status();
    ensure!(status.context("cannot run just: `scripts/setup` installs it")?.success(), "`just {}`", recipe.join(" "));
    Ok(())
}

macro_rules! suites {
    ($($name:ident: $($recipe:literal)+,)+) => {
        $(
            #[test]
            fn $name() -> Result<()> {
                passes(&[$($recipe),+])
            }
        )+
    };
}

suites! {
    c: "test-c",
    dashboard: "test-dashboard",
    dashboard_hosted: "test-browser" "hosted",
    dashboard_jobs: "test-browser" "jobs",
    dashboard_pages: "test-browser" "pages",
    dashboard_session: "test-browser" "session",
    go: "test-go",
    java: "test-java",
    javascript: "test-javascript",
    python: "test-python",
    rust_examples: "test-rust-examples",
    sql: "test-sql",
    sql_tables: "test-sql-tables" "-k" "not (test_port.py or test_transfers.py)",
    sql_tables_readers: "test-sql-tables" "-k" "test_port.py or test_transfers.py",
}

#[test]
fn every_file_of_browser_tests_is_a_suite() -> Result<()> {
    for entry in std::fs::read_dir(repository::root().join("web-ui/e2e"))? {
        if let Some(name) = entry?.file_name().to_string_lossy().strip_suffix(".test.js") {
            ensure!(include_str!("suites.rs").contains(&format!("\"test-browser\" \"{name}\"")), "{name} never runs");
        }
    }
    Ok(())
}

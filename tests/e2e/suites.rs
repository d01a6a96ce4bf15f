//! The tests that other tools run: those of other workspaces and languages. Each suite is a recipe of the Justfile, and
//! takes its turn in the queue of all tests.
//!
//! A suite named `_built` has the tests of an SDK that compile their programs to Wasm, which takes most of its time.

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
    dashboard_deploying: "test-browser" "deploying",
    dashboard_hosted: "test-browser" "hosted",
    dashboard_jobs: "test-browser" "jobs",
    dashboard_overview: "test-browser" "overview",
    dashboard_pages: "test-browser" "pages",
    dashboard_session: "test-browser" "session",
    dashboard_starters: "test-browser" "starters",
    go: "test-go" "-skip=^TestBuilt",
    go_built: "test-go" "-run=^TestBuilt",
    java: "test-java" "-Dtest=*Test,!BuiltTest",
    java_built: "test-java" "-Dtest=BuiltTest",
    // Node.js runs every test if the pattern matches their common parent, `<root>`.
    javascript: "test-javascript" "--test-name-pattern=^(?!<root>|.*built.:true)",
    javascript_built: "test-javascript" "--test-name-pattern=built.:true",
    ordinary_jobs: "test-ordinary-jobs",
    python: "test-python" "-k" "not (test_packages.py or (test_programs.py and True))",
    python_built: "test-python" "-k" "test_packages.py or (test_programs.py and True)",
    rust_examples: "test-rust-examples",
    sql: "test-sql",
    sql_duckdb: "test-sql-duckdb",
    sql_tables: "test-sql-tables" "-k"
        "not (test_port.py or test_transfers.py or test_lives.py or test_memory.py or test_types.py)",
    sql_tables_matrices: "test-sql-tables" "-k" "test_lives.py or test_memory.py or test_types.py",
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

//! `scripts/check`, which chooses the lints and tests for a change.

use std::process::Command;

use anyhow::Result;
use millrace_tests::{python, repository};

/// Runs Python with the script's definitions, and with `names`: those of all end-to-end tests.
fn with_script(code: &str) -> Result<()> {
    let names = Command::new(std::env::current_exe()?).args(["--list", "--format", "terse"]).output()?.stdout;
    let prelude = "import re, runpy, sys\n\
                   globals().update(runpy.run_path(sys.argv[1]))\n\
                   names = re.findall(r'(.*): test', sys.stdin.read())\n";
    let script = repository::root().join("scripts/check");
    python::run(&["-c", &format!("{prelude}{code}"), &script.to_string_lossy()], &names).map(drop)
}

#[test]
fn no_rule_names_tests_that_are_gone() -> Result<()> {
    with_script(
        r"
for rule in END_TO_END.values():
    for part in re.findall(r'(?:\([^)]*\)|[^|])+', rule):
        assert any(re.search(part, name) for name in names), part",
    )
}

#[test]
fn a_change_selects_the_lints_and_tests_that_it_can_affect() -> Result<()> {
    with_script(
        r"
plan = lambda path: ' '.join(sum(commands([path]), []))
assert 'all()' in plan('something/new')
state, go = plan('host/worker/state/src/lib.rs'), plan('sdk/go/tags.go')
assert '_lint-rust' in state and 'rdeps(=millrace-state)' in state and 'test(/./)' in state, state
assert '_lint-go' in go and '^suites::go(_built)?$' in go and '_lint-rust' not in go and 'test(/./)' not in go, go",
    )
}

//! `.ci/run`, in a folder in which `just` and the other scripts are stand-ins.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use anyhow::Result;
use millrace_tests::repository;

/// Prints its recipe, and fails for the one that `FAILING` names.
const JUST: &str = "#!/bin/sh\necho \"recipe $1\"\ntest \"$1\" != \"$FAILING\"\n";

const DO_NOTHING: &str = "#!/bin/sh\n";

/// A slow machine takes this long to reach the integration tier.
const ONE_HOUR_S: u32 = 60 * 60;

struct Outcome {
    has_passed: bool,
    recipes: Vec<String>,
    last_line: String,
}

/// Runs CI as if `elapsed_s` had already passed. Bash starts its clock at the value of `SECONDS`.
fn run_ci(elapsed_s: u32, failing_recipe: &str) -> Result<Outcome> {
    let folder = tempfile::tempdir()?;
    let root = folder.path();
    fs::create_dir(root.join(".ci"))?;
    fs::create_dir(root.join("scripts"))?;
    fs::copy(repository::root().join(".ci/run"), root.join(".ci/run"))?;
    for (name, text) in [("just", JUST), ("setup", DO_NOTHING), ("build-cache", DO_NOTHING)] {
        let script = root.join("scripts").join(name);
        fs::write(&script, text)?;
        fs::set_permissions(&script, fs::Permissions::from_mode(0o755))?;
    }

    let output = Command::new("bash")
        .arg(root.join(".ci/run"))
        .env("PATH", format!("{}:{}", root.join("scripts").display(), std::env::var("PATH")?))
        .env("SECONDS", elapsed_s.to_string())
        .env("FAILING", failing_recipe)
        .output()?;

    let printed = String::from_utf8(output.stdout)?;
    Ok(Outcome {
        has_passed: output.status.success(),
        recipes: printed.lines().filter_map(|line| line.strip_prefix("recipe ")).map(str::to_owned).collect(),
        last_line: printed.lines().last().unwrap_or_default().to_owned(),
    })
}

#[test]
fn the_whole_integration_tier_runs_if_there_is_time() -> Result<()> {
    let outcome = run_ci(0, "")?;

    assert!(outcome.has_passed);
    assert_eq!(outcome.recipes, ["compile", "verify", "test", "test-integration"]);
    assert!(outcome.last_line.starts_with("all steps took"), "{}", outcome.last_line);
    Ok(())
}

#[test]
fn a_slow_machine_runs_the_essential_tests_and_names_what_it_left_out() -> Result<()> {
    let outcome = run_ci(ONE_HOUR_S, "")?;

    assert!(outcome.has_passed);
    assert_eq!(outcome.recipes, ["compile", "verify", "test", "test-essential"]);
    assert!(outcome.last_line.starts_with("not checked: most integration tests"), "{}", outcome.last_line);
    Ok(())
}

#[test]
fn a_failed_step_ends_the_run_as_a_failure() -> Result<()> {
    for (elapsed_s, recipe) in [(0, "verify"), (0, "test-integration"), (ONE_HOUR_S, "test-essential")] {
        let outcome = run_ci(elapsed_s, recipe)?;

        assert!(!outcome.has_passed, "{recipe}");
        assert_eq!(outcome.recipes.last().map(String::as_str), Some(recipe));
    }
    Ok(())
}

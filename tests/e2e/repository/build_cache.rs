//! `scripts/build-cache`, which CI runs before it compiles anything.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use millrace_tests::repository;

const SCRIPT: &str = "scripts/build-cache";

/// Creates a clone that holds only the script and a lock file.
fn clone_in(folder: &Path, name: &str, lock_file: &str) -> PathBuf {
    let clone = folder.join(name);
    fs::create_dir_all(clone.join("scripts")).unwrap();
    std::os::unix::fs::symlink(repository::root().join(SCRIPT), clone.join(SCRIPT)).unwrap();
    let crates = "name = \"millrace-wire\"\n\nname = \"serde\"\nsource = \"registry\"\n";
    fs::write(clone.join("Cargo.lock"), format!("# {lock_file}\n{crates}")).unwrap();
    clone
}

/// Writes the files that cargo leaves for a compiled crate.
fn compile(profile: &Path, unit: &str) {
    let fingerprint = profile.join(".fingerprint").join(unit);
    fs::create_dir_all(&fingerprint).unwrap();
    fs::write(fingerprint.join("lib.json"), "{}").unwrap();
    fs::create_dir_all(profile.join("deps")).unwrap();
    fs::write(profile.join(format!("deps/lib{unit}.rlib")), profile.to_str().unwrap()).unwrap();
}

fn run(clone: &Path, action: &str, cache: &Path) -> String {
    let output = Command::new(clone.join(SCRIPT)).arg(action).env("MILLRACE_BUILD_CACHE", cache).output().unwrap();
    assert!(output.status.success(), "{action}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_machine_without_a_cache_loads_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let clone = clone_in(folder.path(), "clone", "one");
    let cache = folder.path().join("never/created");
    assert!(run(&clone, "load", &cache).starts_with("no compiled dependencies"));
    run(&clone, "save", &cache);
}

#[test]
fn another_clone_gets_the_dependencies_but_not_our_crates() {
    let folder = tempfile::tempdir().unwrap();
    let cache = folder.path().join("cache");
    let first = clone_in(folder.path(), "first", "one");
    let profiles = ["target/debug", "target/core/wasm32-unknown-unknown/release", "guest-examples/target/debug"];
    for profile in profiles {
        compile(&first.join(profile), "serde-0123456789abcdef");
        compile(&first.join(profile), "millrace-wire-fedcba9876543210");
    }
    run(&first, "save", &cache);

    for (name, lock_file) in [("same-lock-file", "one"), ("other-lock-file", "two")] {
        let clone = clone_in(folder.path(), name, lock_file);
        run(&clone, "load", &cache);
        for profile in profiles.map(|profile| clone.join(profile)) {
            let loaded = fs::read_dir(profile.join("deps")).unwrap();
            let loaded: Vec<_> = loaded.map(|file| file.unwrap().file_name()).collect();
            assert_eq!(loaded, ["libserde-0123456789abcdef.rlib"], "{name}");
            assert!(profile.join(".fingerprint/serde-0123456789abcdef/lib.json").exists(), "{name}");
        }
    }
}

#[test]
fn crates_that_different_clones_compiled_are_never_mixed() {
    let folder = tempfile::tempdir().unwrap();
    let cache = folder.path().join("cache");
    let [first, second, third] = ["first", "second", "third"].map(|name| clone_in(folder.path(), name, "one"));
    for (clone, own_unit) in [(&first, "serde-1111111111111111"), (&second, "serde-2222222222222222")] {
        compile(&clone.join("target/debug"), "serde-0123456789abcdef");
        compile(&clone.join("target/debug"), own_unit);
        run(clone, "save", &cache);
    }

    run(&third, "load", &cache);
    let loaded = fs::read_dir(third.join("target/debug/deps")).unwrap();
    let origins: Vec<_> = loaded.map(|file| PathBuf::from(fs::read_to_string(file.unwrap().path()).unwrap())).collect();
    assert_eq!(origins, [second.join("target/debug"), second.join("target/debug")]);
}

//! Checks the layers of ARCHITECTURE.md against cargo's dependencies, and finds files that import each other.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use millrace_tests::repository;

/// Crates with control logic or plain data.
const CORES: [&str; 9] = [
    "millrace-types",
    "millrace-graph",
    "millrace-wire",
    "millrace-protocol",
    "millrace-rest-api",
    "millrace-job-core",
    "millrace-resource-core",
    "millrace-metadata-core",
    "millrace-task-core",
];

/// Dependencies that would let a core do IO, read a clock, or use randomness.
const FORBIDDEN: [&str; 10] =
    ["tokio", "wasmtime", "openraft", "redb", "tonic", "axum", "hyper", "rand", "object_store", "async-std"];

/// The layers, bottom up. A crate may use those of lower layers.
const LAYERS: [&[&str]; 7] = [
    &["types", "tls", "http", "kafka"],
    &["graph", "wire", "protocol", "rest-api"],
    &["job-core", "resource-core", "metadata-core", "task-core"],
    &["state", "storage", "metadata", "network", "sandbox", "connectors"],
    &["jobmanager", "taskmanager"],
    &["rest", "client"],
    &["cli"],
];

/// Returns the dependencies of a package by name: all of them, or only the direct ones.
fn dependencies(package: &str, deep: bool) -> Result<Vec<String>> {
    let mut command = Command::new(env!("CARGO"));
    command.current_dir(repository::root());
    command.args([
        "tree",
        "--locked",
        "--offline",
        "-e",
        "normal",
        "--prefix",
        "none",
        "--format",
        "{p}",
        "-p",
        package,
    ]);
    if !deep {
        command.args(["--depth", "1"]);
    }
    let output = command.output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout)?;
    let names = text.lines().skip(1).filter_map(|line| line.split(' ').next()).map(str::to_owned);
    Ok(names.collect())
}

#[test]
fn cores_can_do_no_io() -> Result<()> {
    for core in CORES {
        for name in dependencies(core, true)? {
            assert!(!FORBIDDEN.contains(&name.as_str()), "{core} depends on {name}");
        }
    }
    Ok(())
}

#[test]
fn arrows_point_down() -> Result<()> {
    let layer_of = |name: &str| {
        let short = name.strip_prefix("millrace-")?;
        LAYERS.iter().position(|layer| layer.contains(&short))
    };
    for (level, layer) in LAYERS.iter().enumerate() {
        for name in *layer {
            let package = format!("millrace-{name}");
            for used in dependencies(&package, false)? {
                let Some(used_level) = layer_of(&used) else { continue };
                // The protocol crate carries the graph's types.
                let within = package == "millrace-protocol" && used == "millrace-graph";
                assert!(used_level < level || within, "{package} uses {used}, which is not below it");
            }
        }
    }
    Ok(())
}

/// Every crate of the workspace is in a layer.
#[test]
fn no_crate_is_forgotten() -> Result<()> {
    for entry in std::fs::read_dir(repository::root().join("host"))? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        let name = if name == "millrace" { "cli" } else { &name };
        assert!(LAYERS.iter().any(|layer| layer.contains(&name)), "host/{name} is in no layer");
    }
    Ok(())
}

/// Returns the files of a crate by module path, each with the files that it imports.
fn imports(source: &Path) -> Result<BTreeMap<String, BTreeSet<String>>> {
    let mut texts = BTreeMap::new();
    let mut folders = vec![source.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let module = path.strip_prefix(source)?.with_extension("").to_string_lossy().replace('/', "::");
                // Imports that only tests use do not count.
                let text = fs::read_to_string(&path)?;
                let code = text.split("#[cfg(test)]\nmod tests").next().unwrap_or_default().to_owned();
                if !module.contains("tests") && module != "lib" {
                    texts.insert(module, code);
                }
            }
        }
    }
    let modules: BTreeSet<String> = texts.keys().cloned().collect();
    // Finds the longest prefix of the path that is a file.
    let file = |path: &str| {
        let parts: Vec<&str> = path.split("::").collect();
        (1..=parts.len()).rev().map(|count| parts[..count].join("::")).find(|path| modules.contains(path))
    };
    let of_file = |(module, text): (&String, &String)| {
        let used = text.split("crate::").skip(1).flat_map(paths).filter_map(|path| file(&path));
        (module.clone(), used.filter(|used| used != module).collect())
    };
    Ok(texts.iter().map(of_file).collect())
}

/// Returns the paths that follow `crate::`: one, or several in braces.
fn paths(text: &str) -> Vec<String> {
    let end = text.find(|char: char| !char.is_alphanumeric() && char != '_' && char != ':').unwrap_or(text.len());
    let (head, rest) = text.split_at(end);
    let Some(names) = rest.strip_prefix('{').and_then(|rest| rest.split_once('}')) else {
        return vec![head.trim_end_matches(':').to_owned()];
    };
    names.0.split([',', '{', ' ', '\n']).filter(|name| !name.is_empty()).map(|name| format!("{head}{name}")).collect()
}

/// Returns the files that are part of an import cycle.
fn circular(imports: &BTreeMap<String, BTreeSet<String>>) -> Vec<&String> {
    let reaches_itself = |start: &&String| {
        let mut seen = BTreeSet::new();
        let mut next: Vec<&String> = imports[*start].iter().collect();
        while let Some(file) = next.pop() {
            if seen.insert(file) {
                next.extend(&imports[file]);
            }
        }
        seen.contains(start)
    };
    imports.keys().filter(reaches_itself).collect()
}

#[test]
fn files_do_not_import_each_other_in_circles() -> Result<()> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(repository::root().join("host"))? {
        let folder = entry?.path();
        let imports = imports(&folder.join("src"))?;
        let circular: Vec<String> = circular(&imports).into_iter().cloned().collect();
        if !circular.is_empty() {
            found.insert(folder.file_name().unwrap_or_default().to_string_lossy().into_owned(), circular);
        }
    }
    assert!(found.is_empty(), "give what these files share a file of its own: {found:#?}");
    Ok(())
}

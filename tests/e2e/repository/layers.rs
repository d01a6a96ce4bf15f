//! Checks the layers of ARCHITECTURE.md against cargo's dependencies, and finds files that import each other.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::iter::Peekable;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use millrace_tests::repository;
use serde_json::Value;

/// Crates with control logic or plain data.
const CORES: [&str; 11] = [
    "millrace-formats",
    "millrace-types",
    "millrace-graph",
    "millrace-wire",
    "millrace-protocol",
    "millrace-rest-api",
    "millrace-job-core",
    "millrace-resource-core",
    "millrace-metadata-core",
    "millrace-table-core",
    "millrace-task-core",
];

/// Dependencies that would let a core do IO, read a clock, or use randomness.
const FORBIDDEN: [&str; 10] =
    ["tokio", "wasmtime", "openraft", "redb", "tonic", "axum", "hyper", "rand", "object_store", "async-std"];

/// The layers, bottom up. A crate may use those of lower layers.
const LAYERS: [&[&str]; 11] = [
    &["types", "os", "tls", "http", "inspect", "formats", "postgres-calls", "sql-catalog"],
    &["graph", "wire", "protocol", "rest-api", "kafka"],
    &["job-core", "resource-core", "metadata-core", "task-core"],
    &["state", "storage", "metadata", "network", "sandbox", "connector-api", "postgres-port", "table-core"],
    &["connector-net", "streams"],
    &["connector-basic", "connector-file", "connector-guest", "connector-kafka", "connector-postgres"],
    &["connector-iceberg"],
    &["connector-registry"],
    &["jobmanager", "taskmanager"],
    &["rest", "client", "platforms"],
    &["cli"],
];

fn cargo(arguments: &[&str]) -> Result<String> {
    let mut command = Command::new(env!("CARGO"));
    let output = command.current_dir(repository::root()).args(arguments).args(["--locked", "--offline"]).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Returns each crate of the workspace's build with its features, following the given kinds of dependencies.
fn crates_with_features(edges: &str) -> Result<BTreeSet<String>> {
    let tree = cargo(&["tree", "--workspace", "--edges", edges, "--prefix", "none", "--format", "{p} {f}"])?;
    Ok(tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect())
}

/// Returns the names of all dependencies of a package.
fn dependencies(package: &str) -> Result<Vec<String>> {
    let tree = cargo(&["tree", "-e", "normal", "--prefix", "none", "--format", "{p}", "-p", package])?;
    Ok(tree.lines().skip(1).filter_map(|line| line.split(' ').next()).map(str::to_owned).collect())
}

#[test]
fn cores_can_do_no_io() -> Result<()> {
    for core in CORES {
        for name in dependencies(core)? {
            assert!(!FORBIDDEN.contains(&name.as_str()), "{core} depends on {name}");
        }
    }
    Ok(())
}

/// Cargo would compile such a crate a second time for `just test`, and with it every crate that depends on it.
#[test]
fn the_tests_enable_no_further_features_of_the_binarys_dependencies() -> Result<()> {
    let without_tests = crates_with_features("normal,build")?;
    let with_tests = crates_with_features("normal,build,dev")?;

    let changed: Vec<_> = without_tests.difference(&with_tests).collect();
    assert!(changed.is_empty(), "a dev-dependency adds features to {changed:?}; enable them for the binary too");
    Ok(())
}

#[test]
fn arrows_point_down() -> Result<()> {
    let layer_of = |name: &str| {
        let short = name.strip_prefix("millrace-")?;
        LAYERS.iter().position(|layer| layer.contains(&short))
    };
    let workspace: Value = serde_json::from_str(&cargo(&["metadata", "--no-deps", "--format-version", "1"])?)?;
    for (level, layer) in LAYERS.iter().enumerate() {
        for name in *layer {
            let package = format!("millrace-{name}");
            let described = workspace["packages"].as_array().unwrap().iter().find(|it| it["name"] == *package).unwrap();
            for used in described["dependencies"].as_array().unwrap().iter().filter(|used| used["kind"].is_null()) {
                let used = used["name"].as_str().unwrap();
                let Some(used_level) = layer_of(used) else { continue };
                // The protocol crate carries the graph's types.
                let within = package == "millrace-protocol" && used == "millrace-graph";
                assert!(used_level < level || within, "{package} uses {used}, which is not below it");
            }
        }
    }
    Ok(())
}

/// Only the binary has it, for `millrace replay` and the test tools of other languages.
#[test]
fn no_part_of_a_cluster_links_the_guest_sdk() -> Result<()> {
    for package in ["millrace-rest", "millrace-jobmanager", "millrace-taskmanager", "millrace-platforms"] {
        let found = dependencies(package)?.into_iter().find(|name| name == "millrace");
        ensure!(found.is_none(), "{package} links the SDK: let the guest answer through sdk/wit instead");
    }
    Ok(())
}

/// `test = false` spares cargo a second compilation of a crate.
#[test]
fn a_target_whose_unit_tests_are_off_has_none() -> Result<()> {
    let workspace: Value = serde_json::from_str(&cargo(&["metadata", "--no-deps", "--format-version", "1"])?)?;
    for package in workspace["packages"].as_array().unwrap() {
        let targets = package["targets"].as_array().unwrap().iter();
        let mut own = targets.filter(|target| target["kind"][0] == "lib" || target["kind"][0] == "bin");
        if own.all(|target| target["test"] == false) {
            let folder = Path::new(package["manifest_path"].as_str().unwrap()).with_file_name("src");
            let found = Command::new("grep").args(["-rlE", r"#\[(tokio::)?test"]).arg(folder).output()?.stdout;
            ensure!(found.is_empty(), "remove `test = false`, or these never run: {}", String::from_utf8(found)?);
        }
    }
    Ok(())
}

#[test]
fn the_host_links_no_query_engine() -> Result<()> {
    let found = dependencies("millrace-cli")?.into_iter().find(|name| name.starts_with("sql-"));
    ensure!(found.is_none(), "{found:?} belongs in the sandbox");
    Ok(())
}

/// The directories of the native crates, apart from the binary.
const GROUPS: [&str; 5] = ["host/api", "host/common", "host/connectors", "host/control", "host/worker"];

#[test]
fn every_native_crate_is_in_a_layer() -> Result<()> {
    let workspace: Value = serde_json::from_str(&cargo(&["metadata", "--no-deps", "--format-version", "1"])?)?;
    for package in workspace["packages"].as_array().unwrap() {
        let parent = Path::new(package["manifest_path"].as_str().unwrap()).ancestors().nth(2).unwrap();
        if GROUPS.iter().any(|group| parent.ends_with(group)) {
            let name = package["name"].as_str().unwrap().trim_start_matches("millrace-");
            assert!(LAYERS.iter().any(|layer| layer.contains(&name)), "{name} is in no layer");
        }
    }
    Ok(())
}

/// Code that selects a system, does not compile for macOS, or behaves differently there.
const SYSTEM_SPECIFIC: [&str; 15] = [
    r#""/(proc|sys)[/"]"#,
    "target_(os|env|vendor|family)",
    "os::(linux|macos)",
    "libc::",
    "pidfd_",
    "prlimit",
    "fadvise",
    "fallocate",
    "statfs",
    "mknod",
    "sched_[gs]et",
    "setpriority",
    "death_signal",
    "set_tcp_user_timeout",
    "Resource::As",
];

#[test]
fn only_one_crate_depends_on_the_operating_system() -> Result<()> {
    let mut grep = Command::new("grep");
    grep.current_dir(repository::root());
    grep.args(["-rnE", "--include=*.rs", "--include=Cargo.toml", "--exclude-dir=os", "--exclude-dir=tests"]);
    let output = grep.arg(SYSTEM_SPECIFIC.join("|")).args(GROUPS).arg("host/millrace").output()?;

    ensure!(output.stderr.is_empty(), "{}", String::from_utf8(output.stderr)?);
    ensure!(output.stdout.is_empty(), "move this code to host/common/os:\n{}", String::from_utf8(output.stdout)?);
    Ok(())
}

/// Returns the text of a crate's files by module path. Files of tests and the crate's root are left out.
fn modules(source: &Path) -> Result<BTreeMap<String, String>> {
    let mut texts = BTreeMap::new();
    let mut folders = vec![source.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let module = path.strip_prefix(source)?.with_extension("").to_string_lossy().replace('/', "::");
                if !module.contains("tests") && module != "lib" && module != "main" {
                    texts.insert(module, fs::read_to_string(&path)?);
                }
            }
        }
    }
    Ok(texts)
}

/// Returns each file with the files that it names by a path from `crate` or `super`.
fn imports(modules: &BTreeMap<String, String>) -> BTreeMap<String, BTreeSet<String>> {
    // Finds the longest prefix of the path that is a file.
    let file = |path: &[&str]| {
        (1..=path.len()).rev().map(|count| path[..count].join("::")).find(|path| modules.contains_key(path))
    };
    let of_file = |(module, text): (&String, &String)| {
        let code = production_code(text);
        let mut tokens = tokens(&code).peekable();
        let mut paths = Vec::new();
        while let Some(token) = tokens.peek() {
            if matches!(*token, "crate" | "super") {
                read_paths(&mut tokens, module.split("::").collect(), &mut paths);
            } else {
                tokens.next();
            }
        }
        (module.clone(), paths.iter().filter_map(|path| file(path)).filter(|used| used != module).collect())
    };
    modules.iter().map(of_file).collect()
}

/// Returns a file's text without comment lines, visibilities, and the inline test modules at its end.
fn production_code(text: &str) -> String {
    let is_test_module = |(at, attribute): &(usize, &str)| {
        let next_line = text[at + attribute.len()..].lines().next().unwrap_or_default();
        next_line.split(' ').any(|word| word == "mod") && next_line.ends_with('{')
    };
    let end = text.match_indices("\n#[cfg(test)]\n").find(is_test_module).map_or(text.len(), |(at, _)| at);
    let lines: Vec<&str> = text[..end].lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    lines.join("\n").replace("pub(super)", "").replace("pub(crate)", "")
}

/// Splits code into words and single other characters, without white space.
fn tokens(code: &str) -> impl Iterator<Item = &str> {
    let ends_word = |char: char| !char.is_alphanumeric() && char != '_';
    let parts = code.split_inclusive(ends_word).flat_map(move |part| {
        let (word, other) = part.split_at(part.trim_end_matches(ends_word).len());
        [word, other]
    });
    parts.filter(|token| !token.trim().is_empty())
}

/// Reads a path or a tree of paths in braces, which continues `path`. Adds each complete path to `paths`.
fn read_paths<'a>(
    tokens: &mut Peekable<impl Iterator<Item = &'a str>>,
    mut path: Vec<&'a str>,
    paths: &mut Vec<Vec<&'a str>>,
) {
    loop {
        match tokens.next() {
            Some("crate") => path.clear(),
            Some("super") => _ = path.pop(),
            Some("{") => {
                while tokens.peek().is_some() && tokens.next_if_eq(&"}").is_none() {
                    read_paths(tokens, path.clone(), paths);
                    // Skips a new name and the comma.
                    while tokens.next_if(|token| *token != "}").is_some_and(|token| token != ",") {}
                }
                return;
            }
            name => path.extend(name),
        }
        if tokens.next_if_eq(&":").and_then(|_| tokens.next_if_eq(&":")).is_none() {
            return paths.push(path);
        }
    }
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
    for parent in GROUPS.into_iter().chain(["host", "host/runtimes", "host/runtimes/sql", "sdk"]) {
        for entry in fs::read_dir(repository::root().join(parent))? {
            let folder = entry?.path();
            if !folder.join("Cargo.toml").exists() || !folder.join("src").exists() {
                continue;
            }
            let imports = imports(&modules(&folder.join("src"))?);
            let circular: Vec<String> = circular(&imports).into_iter().cloned().collect();
            if !circular.is_empty() {
                found.insert(folder, circular);
            }
        }
    }
    assert!(found.is_empty(), "give what these files share a file of its own: {found:#?}");
    Ok(())
}

/// The JobManager's top-level modules that import each other. Remove pairs from this list, and add none.
const MUTUAL_IMPORTS: [(&str, &str); 21] = [
    ("checkpoints", "tables"),
    ("checkpoints", "tenancy"),
    ("dispatcher", "leadership"),
    ("dispatcher", "tables"),
    ("dispatcher", "tenancy"),
    ("job", "job_master"),
    ("job", "planning"),
    ("job", "records"),
    ("job", "tenancy"),
    ("job_master", "resources"),
    ("leadership", "records"),
    ("leadership", "resources"),
    ("leadership", "services"),
    ("monitoring", "options"),
    ("monitoring", "resources"),
    ("monitoring", "tenancy"),
    ("named_jobs", "tenancy"),
    ("records", "tables"),
    ("resources", "tenancy"),
    ("streams", "tenancy"),
    ("tables", "tenancy"),
];

/// Returns each top-level module of the JobManager with the other ones that its files import.
fn imports_in_jobmanager() -> Result<BTreeMap<String, BTreeSet<String>>> {
    let top_level = |file: &str| file.split("::").next().unwrap_or(file).to_owned();
    let files = modules(&repository::root().join("host/control/jobmanager/src"))?;

    let mut by_module: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (file, used) in imports(&files) {
        let module = top_level(&file);
        let others: Vec<String> = used.iter().map(|file| top_level(file)).filter(|used| *used != module).collect();
        by_module.entry(module).or_default().extend(others);
    }
    Ok(by_module)
}

#[test]
fn no_further_modules_of_the_jobmanager_import_each_other() -> Result<()> {
    let imports = imports_in_jobmanager()?;
    let mut found = BTreeSet::new();
    for (module, used) in &imports {
        let mutual = used.iter().filter(|other| module < *other && imports[*other].contains(module));
        found.extend(mutual.map(|other| (module.as_str(), other.as_str())));
    }

    let known = BTreeSet::from(MUTUAL_IMPORTS);
    let new: Vec<_> = found.difference(&known).collect();
    assert!(new.is_empty(), "these modules now import each other: {new:?}");
    let gone: Vec<_> = known.difference(&found).collect();
    assert!(gone.is_empty(), "remove these pairs from MUTUAL_IMPORTS: {gone:?}");
    Ok(())
}

#[test]
fn the_dispatcher_imports_neither_named_jobs_nor_mirrors() -> Result<()> {
    let imports = imports_in_jobmanager()?;
    for service in ["named_jobs", "mirrors"] {
        assert!(imports[service].contains("dispatcher"), "{service} is above the Dispatcher");
        assert!(!imports["dispatcher"].contains(service), "the Dispatcher imports {service}");
    }
    Ok(())
}

#[test]
fn a_circle_is_found_however_its_import_is_written() {
    let is_circle = |text: &str| {
        let files = [("a", ""), ("a::b", "use crate::a::c::d::D;"), ("a::c", ""), ("a::c::d", text), ("e", "")];
        let modules = files.into_iter().map(|(name, text)| (name.to_owned(), text.to_owned())).collect();
        !circular(&imports(&modules)).is_empty()
    };
    for text in [
        "use crate::a::b::B;",
        "use super::super::b::B;",
        "use super::super::{A as Z, b::{self, B}};",
        "use crate::{e::{E, F}, a::b::*};",
        "fn f() { super::super::b::g::<u8>(); }",
        "\n#[cfg(test)]\nmod tests;\nuse crate::a::b;",
    ] {
        assert!(is_circle(text), "{text}");
    }
    for text in ["use super::b;", "/// See [`crate::a::b`].", "\n#[cfg(test)]\nmod tests {\n    use crate::a::b;\n}"] {
        assert!(!is_circle(text), "{text}");
    }
}

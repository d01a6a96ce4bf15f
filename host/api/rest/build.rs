//! Builds the dashboard if its sources have changed, and embeds it in the binary. Each file of `web-ui/dist` is stored
//! plain and compressed, with an entity tag computed from its contents.

use std::fmt::Write as _;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use flate2::Compression;
use flate2::write::GzEncoder;

const WEB_UI: &str = "../../../web-ui";

/// The sources of the page.
const SOURCES: [&str; 6] = ["index.html", "package-lock.json", "tsconfig.json", "vite.config.ts", "src", "public"];

fn main() -> std::io::Result<()> {
    // Watch the sources, not the output folder. This script writes to that folder, so Cargo would rerun it every time.
    for source in SOURCES {
        println!("cargo::rerun-if-changed={WEB_UI}/{source}");
    }

    // Two cargo builds may run this script at the same time.
    let lock = std::fs::File::create(Path::new(WEB_UI).join(".building"))?;
    lock.lock()?;

    let dist = Path::new(WEB_UI).join("dist");
    if let Err(error) = build(&dist) {
        for line in error.to_string().lines() {
            println!("cargo::error={line}");
        }
        return Ok(());
    }
    embed(&dist)
}

/// Builds the dashboard into `dist`, unless that is up to date.
fn build(dist: &Path) -> std::io::Result<()> {
    let stamp = dist.join(".built-from");
    let digest = digest_of_sources()?;
    if dist.join("index.html").exists() && std::fs::read_to_string(&stamp).is_ok_and(|built| built == digest) {
        return Ok(());
    }

    if !Path::new(WEB_UI).join("node_modules").exists() {
        npm(&["ci", "--ignore-scripts", "--no-audit", "--no-fund"])?;
    }
    npm(&["run", "--silent", "build", "--", "--logLevel", "warn"])?;
    std::fs::write(stamp, digest)
}

/// Hashes the names and contents of all sources, because git does not preserve modification times.
fn digest_of_sources() -> std::io::Result<String> {
    let mut names = Vec::new();
    for source in SOURCES {
        let path = Path::new(WEB_UI).join(source);
        if path.is_dir() {
            list(&path, &format!("{source}/"), &mut names)?;
        } else {
            names.push(source.to_owned());
        }
    }
    names.sort();

    let mut hasher = DefaultHasher::new();
    for name in names {
        name.hash(&mut hasher);
        std::fs::read(Path::new(WEB_UI).join(name))?.hash(&mut hasher);
    }
    Ok(format!("{:016x}", hasher.finish()))
}

fn npm(arguments: &[&str]) -> std::io::Result<()> {
    let output = Command::new("npm").args(arguments).current_dir(WEB_UI).stdin(Stdio::null()).output();
    let output = output.map_err(|error| {
        std::io::Error::other(format!("cannot run npm ({error}): the dashboard needs Node.js 20 or newer with npm"))
    })?;

    if !output.status.success() {
        let printed = [output.stdout, output.stderr].concat();
        let message = format!("`npm {}` failed in web-ui:\n{}", arguments.join(" "), String::from_utf8_lossy(&printed));
        return Err(std::io::Error::other(message));
    }
    Ok(())
}

/// Writes the table of files that the crate includes.
fn embed(dist: &Path) -> std::io::Result<()> {
    let out = PathBuf::from(std::env::var_os("OUT_DIR").unwrap_or_default());
    let mut names = Vec::new();
    list(dist, "", &mut names)?;
    names.sort();
    let mut table = String::from("&[\n");
    for (number, name) in names.iter().enumerate() {
        let contents = std::fs::read(dist.join(name))?;
        // The crate embeds a copy, so that it does not depend on a folder that Cargo does not watch.
        let path = out.join(number.to_string());
        std::fs::write(&path, &contents)?;
        let packed = out.join(format!("{number}.gz"));
        let mut encoder = GzEncoder::new(std::fs::File::create(&packed)?, Compression::best());
        encoder.write_all(&contents)?;
        encoder.finish()?;
        let mut hasher = DefaultHasher::new();
        contents.hash(&mut hasher);
        let tag = format!("\"{:016x}\"", hasher.finish());
        let _ = writeln!(
            table,
            "    File {{ path: {:?}, tag: {tag:?}, plain: include_bytes!({path:?}), packed: include_bytes!({packed:?}) }},",
            format!("/{name}")
        );
    }
    table.push_str("]\n");
    std::fs::write(out.join("page.rs"), table)
}

/// Lists the files below a folder by their relative paths. Skips names that begin with a dot: they belong to the build
/// tool.
fn list(folder: &Path, prefix: &str, names: &mut Vec<String>) -> std::io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') {
            continue;
        }
        let path = format!("{prefix}{name}");
        if entry.file_type()?.is_dir() {
            list(&entry.path(), &format!("{path}/"), names)?;
        } else {
            names.push(path);
        }
    }
    Ok(())
}

//! Embeds the dashboard in the binary. Each file of `web-ui/dist` is stored plain and compressed, with an entity tag
//! computed from its contents.

use std::fmt::Write as _;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use flate2::Compression;
use flate2::write::GzEncoder;

/// The output folder of `scripts/page`.
const DIST: &str = "../../../web-ui/dist";

/// The sources of the page.
const SOURCES: [&str; 6] = ["index.html", "package-lock.json", "tsconfig.json", "vite.config.ts", "src", "public"];

fn main() -> std::io::Result<()> {
    // Watch the sources, not the output folder. This script writes to that folder, so Cargo would rerun it every time.
    for source in SOURCES {
        println!("cargo::rerun-if-changed=../../../web-ui/{source}");
    }
    let built = Command::new("../../../scripts/page").stdin(Stdio::null()).output()?;
    if !built.status.success() {
        for line in String::from_utf8_lossy(&built.stderr).lines() {
            println!("cargo::error={line}");
        }
        return Ok(());
    }
    let dist = Path::new(DIST);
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

//! Bundles without components, whose graphs consist of connectors.

use std::io::{Cursor, Write};
use std::path::{Path, PathBuf};

use anyhow::Result;
use zip::write::SimpleFileOptions;

/// Writes a bundle with these nodes and edges, given in the syntax of `millrace.toml`.
pub fn write_bundle(folder: &Path, graph: &str) -> Result<PathBuf> {
    let manifest =
        format!("[application]\nname = \"native\"\nversion = \"1\"\n\n[graph]\nname = \"native\"\n\n{graph}");
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    zip.start_file("millrace.toml", SimpleFileOptions::default())?;
    zip.write_all(manifest.as_bytes())?;
    let path = folder.join("native.mrb");
    std::fs::write(&path, zip.finish()?.into_inner())?;
    Ok(path)
}

/// A source and a sink with one edge between them.
#[derive(Debug, Clone, Copy)]
pub struct Pipe<'a> {
    /// Each a connector's name, and its options as the inside of a TOML table.
    pub from: (&'a str, &'a str),
    pub to: (&'a str, &'a str),
    pub partitioning: &'a str,
    pub format: &'a str,
}

impl<'a> Pipe<'a> {
    /// Ten numbers a second, without end and to nowhere.
    pub const IDLE: Self = Self::new(("datagen", "rows-per-second = 10"), ("discard", ""));

    pub const fn new(from: (&'a str, &'a str), to: (&'a str, &'a str)) -> Self {
        Self { from, to, partitioning: "forward", format: "raw" }
    }

    /// Writes its bundle into a folder.
    pub fn write(&self, folder: &Path) -> Result<PathBuf> {
        write_bundle(folder, &self.graph())
    }

    /// Returns its nodes and its edge in the syntax of `millrace.toml`.
    pub fn graph(&self) -> String {
        let Self { from: (source, reading), to: (sink, writing), partitioning, format } = self;
        format!(
            "[graph.nodes.from]\nnative-source = {{ connector = {source:?}, options = {{ {reading} }} }}\n\
             [graph.nodes.to]\nnative-sink = {{ connector = {sink:?}, options = {{ {writing} }} }}\n\
             [[graph.edges]]\nfrom = \"from\"\nto = \"to\"\npartitioning = {partitioning:?}\nformat = {format:?}\n"
        )
    }
}

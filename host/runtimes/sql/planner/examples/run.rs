//! `run [-p N] [--seed S] FILE...` prints the final table of each file's query, without a cluster.

#[path = "../tests/it/engine.rs"]
mod engine;

use std::io::Write;

fn main() -> millrace::Result<()> {
    let mut arguments = std::env::args().skip(1);
    let mut parallelism = 1;
    let mut seed = None;
    let mut files = Vec::new();
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "-p" => parallelism = arguments.next().unwrap_or_default().parse()?,
            "--seed" => seed = Some(arguments.next().unwrap_or_default().parse()?),
            _ => files.push(argument),
        }
    }
    let mut out = std::io::stdout();
    for file in &files {
        if files.len() > 1 {
            writeln!(out, "== {file}")?;
        }
        match engine::run_file(file.as_ref(), parallelism, seed) {
            Ok(table) => write!(out, "{table}")?,
            Err(error) => writeln!(out, "error: {}", error.to_string().lines().next().unwrap_or_default())?,
        }
    }
    Ok(())
}

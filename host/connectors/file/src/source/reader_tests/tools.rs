//! Files that other programs have written: `tools.py` has them written, and says which rows they have.

use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

use millrace_connector_api::{ConnectorError, SourceReader};
use millrace_wire::Fields;
use serde_json::{Value, json};

use super::monitored::Monitored;
use super::{Case, gzip};

/// Returns rows in the form in which `tools.py` writes them.
fn flattened(rows: &[Vec<u8>], is_csv: bool) -> Vec<u8> {
    let mut flat = Vec::new();
    for row in rows {
        let fields = if is_csv { Fields::parse(row).unwrap().iter().collect() } else { vec![&row[..]] };
        for field in fields {
            flat.extend_from_slice(field);
            flat.push(1);
        }
        flat.push(2);
    }
    flat
}

/// Reads a file with and without `monitor-interval`.
fn compare(file: &Value, what: &str) {
    let expected = fs::read(file["rows"].as_str().unwrap()).unwrap();
    let mut options = file["options"].clone();
    options["paths"] = json!([file["path"]]);
    let is_csv = options["format"] == "csv";
    let case = Case { options: options.to_string(), ..Case::new("unused", b"", "") };
    let rows = case.read().unwrap_or_else(|error| panic!("{what}: {error}"));
    assert!(flattened(&rows, is_csv) == expected, "{what}");

    options["monitor-interval"] = json!("1 s");
    let mut job = Monitored::of(Case { options: options.to_string(), ..case });
    job.scan();
    job.reader.drain();
    job.try_read().unwrap_or_else(|error| panic!("{what}, monitored: {error}"));
    assert!(job.rows == rows, "{what}, monitored");
}

#[test]
fn every_compression_encoding_and_line_end_gives_the_same_rows() {
    let seed = std::env::var("MILLRACE_SEED").map_or_else(|_| RandomState::new().hash_one(0), |it| it.parse().unwrap());
    println!("MILLRACE_SEED={seed}");
    let mut sizes = vec![0, 1, 9_000, 550_000];
    if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() {
        sizes.extend([100, 66_000, 5_000_000, 100_000_000]);
    }
    for size in sizes {
        let folder = tempfile::tempdir().unwrap();
        let mut python = Command::new("python3");
        python.args(["-c", include_str!("tools.py")]).arg(folder.path()).args([seed, size].map(|n| n.to_string()));
        let mut python = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut next = python.stdin.take().unwrap();
        let mut files = 0;
        for line in BufReader::new(python.stdout.take().unwrap()).lines() {
            let file: Value = serde_json::from_str(&line.unwrap()).unwrap();
            compare(&file, &format!("MILLRACE_SEED={seed}, {size} bytes, {}", file["path"]));
            writeln!(next).unwrap();
            files += 1;
        }
        assert!(python.wait().unwrap().success() && files > 0, "gzip, pigz, zstd and iconv are needed");
    }
}

#[test]
fn a_compression_that_is_not_read_is_refused_by_name() {
    for (command, name) in [
        ("bzip2", "bzip2"),
        ("xz", "xz"),
        ("xz --format=lzma", "lzma"),
        ("lz4", "lz4"),
        ("lz4 -l", "lz4"),
        ("pigz --zlib", "zlib"),
        ("pigz --zip", "zip"),
        ("gzip", "gzip"),
        ("zstd", "zstd"),
        ("iconv -t UTF-32", "UTF-32"),
    ] {
        for text in ["a line\n", ""].into_iter().filter(|text| !text.is_empty() || name != "UTF-32") {
            let output = Command::new("sh").args(["-c", &format!("printf '{text}' | {command}")]).output().unwrap();
            assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
            for (file, content) in [("t", output.stdout.clone()), ("t.gz", gzip(&output.stdout))] {
                let error = Case::new(file, &content, "").read().unwrap_err();
                let is_named = matches!(&error, ConnectorError::NotText { what, .. } if what.contains(name));
                assert!(is_named, "{command}: {error}");
            }
        }
    }
    let brotli = Case::new("t.br", b"\x8f\x00\x80a\n\x03", "").read().unwrap_err();
    assert!(brotli.to_string().contains("Brotli"), "{brotli}");
    assert_eq!(Case::new("example.com.br", b"a\n", "").read().unwrap(), [b"a"]);
}

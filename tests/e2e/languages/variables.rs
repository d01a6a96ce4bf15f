//! Operators in every language read the job's variables. Only Python and JavaScript can also do so while they load.

use anyhow::{Result, ensure};
use millrace_tests::cluster::Cluster;
use millrace_tests::project::Project;
use millrace_tests::rows;

use crate::cli::commands::{fails, succeeds};

/// Edits a new word count, so that it separates its columns by `$SEPARATOR`. If its builder then looks up `$EARLY`, a job
/// with that variable has to fail.
fn reads_variables(language: &str, file: &str, edits: &[(&str, &str)]) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &[])?;
    let project = Project::new(folder.path(), language, "words")?;

    let mut source = std::fs::read_to_string(project.folder.join(file))?;
    for (old, new) in edits {
        ensure!(source.contains(old), "{file} lacks {old}");
        source = source.replacen(old, new, 1);
    }
    std::fs::write(project.folder.join(file), &source)?;
    std::fs::write(project.folder.join("in.txt"), "one\n")?;
    if language == "rust" {
        project.run(&["sed", "-i", r#"s|sdk/rust"|&, features = ["variables"]|"#, "Cargo.toml"])?;
    }

    let address = cluster.address();
    let bundle = project.build()?.display().to_string();
    let run = ["run", "-m", &address, &bundle, "--env", "SEPARATOR==\"é "];
    let args = ["--", "--input", "in.txt", "--output", "out"];
    succeeds(&project.folder, &[&run[..], &args[..]].concat())?;
    assert_eq!(rows::sorted_rows(&project.folder.join("out"))?, ["one=\"é 1"]);

    if source.contains("EARLY") {
        let error = fails(&project.folder, &[&run[..], &["--env", "EARLY=1"][..], &args[..]].concat())?;
        assert!(error.contains("EARLY while it was loading"), "{error}");
    }
    Ok(())
}

#[test]
fn python_reads_variables() -> Result<()> {
    let edits =
        [("def count", "import os\nSEPARATOR = dict(os.environ)['SEPARATOR']\ndef count"), ("},{", "}{SEPARATOR}{")];
    reads_variables("python", "app.py", &edits)
}

#[test]
fn javascript_reads_variables() -> Result<()> {
    reads_variables("js", "app.js", &[("},$", "}${process.env.SEPARATOR}$")])
}

#[test]
fn go_reads_variables() -> Result<()> {
    let edits = [
        (r#""fmt""#, r#""fmt"; "os""#),
        ("func main", "var early = os.Getenv(\"EARLY\")\nfunc main"),
        (r#""%s,%d""#, r#""%s"+os.Getenv("SEPARATOR")+"%d""#),
    ];
    reads_variables("go", "main.go", &edits)
}

#[test]
fn java_reads_variables() -> Result<()> {
    let edits =
        [("env.execute", r#"System.getenv("EARLY"); env.execute"#), (r#"",""#, r#"System.getenv("SEPARATOR")"#)];
    reads_variables("java", "src/main/java/app/WordCount.java", &edits)
}

#[test]
fn c_reads_variables() -> Result<()> {
    let edits = [
        ("#include", "#include <stdlib.h>\n#include"),
        ("mr_stream lines", r#"if (getenv("EARLY")) abort(); mr_stream lines"#),
        (",%lld", "%s%lld"),
        ("(long long)", r#"getenv("SEPARATOR"), (long long)"#),
    ];
    reads_variables("c", "app.c", &edits)
}

#[test]
fn rust_reads_variables() -> Result<()> {
    let edits = [
        ("env.name", r#"assert!(millrace::variable("SEPARATOR").is_err()); env.name"#),
        (r#",{count}""#, r#"{}{count}", millrace::variable("SEPARATOR").unwrap().unwrap()"#),
    ];
    reads_variables("rust", "src/lib.rs", &edits)
}

//! How a program gets to the cluster: with files, with variables, and under several names.

use anyhow::Result;
use millrace_tests::cluster::{Cluster, Run};

use super::shell::Shell;

const MANIFEST: &str = "application = { name = 'probe', version = '1', entry = 'probe' }
components.probe = { path = 'probe.wasm', files = ['data'] }";

const JOBS: &str = "owner = 'tests'
[jobs.probe]
bundle = 'probe.wasm'
attach = ['app/data']
args = ['--from', 'stream:in', '--to', 'stream:out', '--', 'system']
env = { REGION = 'north', LEVEL = '1' }";

/// It reads stdin, because a program that ends without doing so fails when its task starts.
const WITH_MISSING_IMPORT: &str = r#"(module
    (import "env" "lookup" (func))
    (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
    (memory (export "memory") 1)
    (data (i32.const 0) "\10\00\00\00\01\00\00\00")
    (func (export "_start") (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8)))))"#;

#[test]
fn files_and_variables_reach_a_program_from_every_client() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("millrace.toml", MANIFEST)?;
    shell.write("jobs.toml", JOBS)?;
    shell.run("mkdir -p app/data; printf hello >app/data/a; echo /data/a >in")?;

    let found = shell.run("millrace run probe.wasm --attach app/data --env 'TEXT= a=b' --from in -- system")?;
    assert!(found.starts_with("\"hello\" 1 ") && found.contains("TEXT= a=b"), "{found}");

    // The form and `apply` arrive at the bundle that has just run.
    shell.run("curl -fsS -F 'file=@app/data/a;filename=data/a' -F jarfile=@probe.wasm $URL/jars/upload")?;
    let encoded = shell.run("curl -s -F 'file=@in;encoder=base64' -F jarfile=@probe.wasm $URL/jars/upload")?;
    assert!(encoded.contains("MIME-encoded"), "{encoded}");
    shell.run("millrace apply -f jobs.toml; millrace apply -f jobs.toml --check")?;
    assert_eq!(shell.run("curl -fsS $URL/jars")?.matches("\"uploaded\"").count(), 1);

    let plan =
        shell.run("sed -i s/north/south/ jobs.toml; touch app/data/{1..999}; millrace apply -f jobs.toml --dry-run")?;
    assert!(plan.contains("REGION") && plan.contains("bundle: "), "{plan}");

    shell.run("cp millrace.toml probe.wasm app; python3 -m zipfile -c app.zip app")?;
    let found = shell.run("millrace run app.zip --from in -- system")?;
    assert!(found.starts_with("\"hello\" 1000 "), "{found}");
    assert!(shell.run("millrace info app.zip")?.contains("/data/1 "));

    shell.write("lookup.wasm", wat::parse_str(WITH_MISSING_IMPORT)?)?;
    for command in ["info lookup.wasm", "run lookup.wasm -d --from stream:a --to stream:b"] {
        let messages = shell.run(&format!("millrace {command} 2>&1 >/dev/null"))?;
        assert!(messages.contains("Warning: lookup: "), "{messages}");
    }
    Ok(())
}

#[tokio::test]
async fn one_file_works_under_two_names_even_after_one_is_deleted() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(folder.path(), &["--slots", "2"])?;
    let program = wat::parse_str(WITH_MISSING_IMPORT)?;
    let request = Run { args: vec!["--from", "stream:in", "--to", "stream:out"], ..Run::default() }.request();

    let mut started = Vec::new();
    for name in ["orders.wasm", "refunds.wasm"] {
        let bundle = cluster.client.upload_bundle(name, program.clone().into()).await?.id;
        let job = cluster.client.run(&bundle, &request).await?.jobid;
        started.push((bundle, job));
    }

    cluster.client.delete_bundle(&started[0].0).await?;
    cluster.kill_and_restart()?;
    for (_, job) in &started {
        cluster.wait_running(job).await?;
    }
    Ok(())
}

//! Tests and deployments within the leader's memory budget.

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use millrace_tests::answer::Answer;
use millrace_tests::hosted::Hosted;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::user::User;
use millrace_tests::wait;
use reqwest::Method;
use reqwest::multipart::{Form, Part};
use serde_json::json;

const TABLE_MIB: u64 = 100;

/// Returns a WASI program that fills its memory, reads its input and then sleeps.
fn program(memory_mib: u64, sleep_ms: u64) -> Result<Form> {
    let (pages, bytes, sleep_ns) = (memory_mib * 16 + 1, memory_mib << 20, sleep_ms * 1_000_000);
    let module = wat::parse_str(format!(
        r#"(module
            (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
            (import "wasi_snapshot_preview1" "poll_oneoff" (func $poll (param i32 i32 i32 i32) (result i32)))
            (memory (export "memory") {pages})
            (func (export "_start")
                (memory.fill (i32.const 65536) (i32.const 1) (i32.const {bytes}))
                (loop $more
                    (i32.store (i32.const 0) (i32.const 1024))
                    (i32.store (i32.const 4) (i32.const 1024))
                    (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8)))
                    (br_if $more (i32.load (i32.const 8))))
                (i32.store (i32.const 80) (i32.const 1))
                (i64.store (i32.const 88) (i64.const {sleep_ns}))
                (drop (call $poll (i32.const 64) (i32.const 128) (i32.const 1) (i32.const 8)))))"#
    ))?;

    let form = Form::new().part("code", Part::bytes(module).file_name("table.wasm"));
    Ok(form.text("args", "--from stream:in --to stream:out").text("input", "a"))
}

async fn test(user: &User, form: Form) -> Result<Answer> {
    Answer::to(user.request(Method::POST, "/deployments/prices/test").multipart(form)).await
}

async fn test_with_table(user: &User) -> Result<()> {
    let result = test(user, program(TABLE_MIB, 300)?).await?.ok()?;
    ensure!(result["passed"] == true, "{result}");
    Ok(())
}

/// Runs six tests at once, and checks that they all pass without being in memory together.
async fn check_that_tests_take_turns(hosted: &Hosted, users: &[User]) -> Result<()> {
    test_with_table(&users[0]).await?;
    let peak_of_one = hosted.peak_mib()?;

    try_join_all(users.iter().cycle().take(6).map(test_with_table)).await?;

    let growth = hosted.peak_mib()? - peak_of_one;
    ensure!(growth < 2 * TABLE_MIB, "the leader has grown by {growth} MiB");
    Ok(())
}

#[tokio::test]
async fn the_tests_of_all_tenants_share_the_budget() -> Result<()> {
    let hosted = Hosted::start(&["jobmanager.memory.budget=150mb"])?;
    let users = try_join_all(["a", "b", "c", "d", "e", "f"].map(|name| hosted.tenant(name))).await?;
    check_that_tests_take_turns(&hosted, &users).await?;

    test(&users[0], program(200, 300)?).await?.refused(400, "jobmanager.memory.budget")
}

#[tokio::test]
async fn the_plans_of_one_tenant_share_its_quota() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let (is_installed, printed) = hosted.admin.command(&["runtimes", "install", "javascript"]).await?;
    ensure!(is_installed, "{printed}");
    let user = hosted.limited("acme", json!({ "memory": 150 << 20 })).await?;

    let folder = tempfile::tempdir()?;
    let source = folder.path().join("app.js");
    let code = format!(
        r#"import {{ application, streams }} from "millrace";
export const table = new Uint8Array({TABLE_MIB} << 20).fill(1);
for (let step = 0; step < 5e6; step++) table[0] = step;
export const functions = application((env) => {{ env.read(streams.text("in")).write(streams.text("out")); }});"#
    );
    std::fs::write(&source, code)?;
    let path = format!("/jars/{}/plan", user.client.upload(&source).await?);
    let plan = async || user.get(&path).await?.ok();

    plan().await?;
    let peak_of_one = hosted.peak_mib()?;
    try_join_all((0..6).map(|_| plan())).await?;

    let growth = hosted.peak_mib()? - peak_of_one;
    ensure!(growth < 2 * TABLE_MIB, "the leader has grown by {growth} MiB");
    Ok(())
}

#[tokio::test]
async fn tests_that_hang_do_not_hold_up_a_deployment_and_end_with_their_clients() -> Result<()> {
    let hosted = Hosted::start(&["taskmanager.sandbox.call-deadline=1h"])?;
    let user = hosted.limited("acme", json!({ "uploads": 4 })).await?;
    let quick_test = async || test(&user, program(1, 0)?).await;

    let folder = tempfile::tempdir()?;
    let code = Part::bytes(std::fs::read(Pipe::IDLE.write(folder.path())?)?).file_name("pipe.mrb");
    let form = Form::new().part("code", code);

    let mut hanging = tokio::task::JoinSet::new();
    for _ in 0..4 {
        let request = user.request(Method::POST, "/deployments/prices/test").multipart(program(1, 3_600_000)?);
        hanging.spawn(Answer::to(request));
    }
    let deployed = Answer::to(user.request(Method::POST, "/deployments/pipe").multipart(form)).await?.ok()?;
    ensure!(deployed["status"] == "running", "{deployed}");
    ensure!(hanging.try_join_next().is_none(), "a test has ended before the deployment");

    // The four have used up the quota, so another test is accepted only when they have ended.
    hanging.shutdown().await;
    wait::until("another test to be accepted", async || Ok(quick_test().await?.is_success().then_some(()))).await
}

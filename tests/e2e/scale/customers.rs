//! Many tenants that share one HTTP client, and the jobs that they run.

use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures::{StreamExt, TryStreamExt, stream};
use millrace_tests::answer::Answer;
use millrace_tests::hosted::add_tenant;
use millrace_tests::process::PATIENCE;
use millrace_tests::user::User;
use reqwest::multipart::{Form, Part};
use reqwest::{Method, RequestBuilder};

/// Number of tenants that send requests at the same time.
const TENANTS_AT_ONCE: usize = 16;

const POLL: Duration = Duration::from_millis(500);

/// A WASI program that copies its input.
const COPY: &str = r#"(module
    (type $io (func (param i32 i32 i32 i32) (result i32)))
    (import "wasi_snapshot_preview1" "fd_read" (func $read (type $io)))
    (import "wasi_snapshot_preview1" "fd_write" (func $write (type $io)))
    (memory (export "memory") 1)
    (data (i32.const 0) "\20\00\00\00\00\04\00\00\20") ;; two iovecs of the same buffer
    (func (export "_start")
        (loop $next
            (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 12)))
            (if (i32.load (i32.const 12)) (then
                (drop (call $write (i32.const 1) (i32.const 8) (i32.const 1) (i32.const 16)))
                (br $next))))))"#;

const RUNNING_TOTAL: &str = r#"
from millrace import application, native


@application
def totals(env, args):
    (
        env.read(native("stream", records="json", name="in"), uid="in")
        .key_by(lambda number: "all")
        .fold(lambda total, number: (total or 0) + number, uid="total")
        .map(lambda total: str(total[1]))
        .write(native("stream", name="out"), uid="out")
    )
"#;

pub fn copying_program() -> Result<Part> {
    Ok(Part::bytes(wat::parse_str(COPY)?).file_name("copy.wasm"))
}

/// Returns the form of a job that copies the stream `in` to the stream `out`.
pub fn copying_job() -> Result<Form> {
    Ok(Form::new().part("code", copying_program()?).text("args", "--from stream:in --to stream:out"))
}

/// Returns the form of a job that writes the running total of the stream `in` to the stream `out`.
pub fn python_job() -> Form {
    Form::new().part("code", Part::text(RUNNING_TOTAL).file_name("app.py"))
}

/// Runs some work for each item, several at a time. Returns the results in order.
pub async fn for_each<I, T>(items: impl IntoIterator<Item = I>, work: impl AsyncFn(I) -> Result<T>) -> Result<Vec<T>> {
    stream::iter(items).map(|item| work(item)).buffered(TENANTS_AT_ONCE).try_collect().await
}

/// A developer of one tenant. Its methods use the address and the connections of `via`.
pub struct Customer {
    pub number: usize,
    pub name: String,
    token: String,
}

impl Customer {
    pub async fn sign_up(admin: &User, numbers: Range<usize>) -> Result<Vec<Self>> {
        for_each(numbers, async |number| {
            let name = format!("customer-{number}");
            let token = add_tenant(admin, &name).await?;
            Ok(Self { number, name, token })
        })
        .await
    }

    pub fn request(&self, via: &User, method: Method, path: &str) -> RequestBuilder {
        via.http.request(method, via.url(path)).bearer_auth(&self.token)
    }

    pub async fn get(&self, via: &User, path: &str) -> Result<Answer> {
        Answer::to(self.request(via, Method::GET, path)).await
    }

    /// Creates a named job, and returns its id once it runs.
    pub async fn deploy(&self, via: &User, name: &str, form: Form) -> Result<String> {
        let answer =
            Answer::to(self.request(via, Method::POST, &format!("/deployments/{name}")).multipart(form)).await?;
        ensure!(answer.status == 200, "{}: {answer}", self.name);
        answer.parsed::<millrace_client::api::DeploymentChange>()?.job_id.context("the deployment has no job")
    }

    pub async fn append(&self, via: &User, record: u64) -> Result<()> {
        Answer::to(self.request(via, Method::POST, "/streams/in").body(format!("{record}\n"))).await?.ok().map(drop)
    }

    /// Waits until the job has written at least `count` records, and returns all of them.
    pub async fn output(&self, via: &User, count: usize) -> Result<Vec<String>> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let lines = self.get(via, "/streams/out").await?.lines()?;
            if lines.len() >= count {
                return Ok(lines);
            }
            ensure!(Instant::now() < deadline, "{} has only the output {lines:?}", self.name);
            tokio::time::sleep(POLL).await;
        }
    }
}

//! Ten thousand tenants, of which every tenth has a named job and every hundredth has one in Python.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures::{StreamExt, TryStreamExt, stream};
use millrace_tests::access::{ADMIN, Access};
use millrace_tests::answer::Answer;
use millrace_tests::hosted::Hosted;
use millrace_tests::process::Process;
use millrace_tests::processes::Processes;
use millrace_tests::user::User;
use millrace_tests::wait;
use reqwest::Method;
use reqwest::multipart::Form;
use serde_json::{Value, json};

use super::customers::{Customer, copying_job, copying_program, for_each, python_job};
use super::size::{is_full_size, sized};

/// The leader's background work repeats within this time, so each measurement lasts a multiple of it.
const PERIOD: Duration = Duration::from_secs(10);

/// A deployment waits for its first checkpoint. During a long wait, the leader's background work would drown its cost.
const QUICK_CHECKPOINTS: &str = "execution.checkpointing.interval=200 ms";

/// Number of tenants whose deployments wait for their first checkpoint at the same time.
const DEPLOYMENTS_AT_ONCE: usize = 48;

const OPERATIONS: [&str; 3] = ["a metadata command", "a deployment and its removal", "a tenant's request"];
const OPERATIONS_AT_ONCE: usize = 4;
const COST_RATIO_MAX: f64 = 2.0;

struct Job<'a> {
    owner: &'a Customer,
    id: String,
    is_python: bool,
}

impl Job<'_> {
    /// Returns the attempt numbers of all tasks. A restart changes them.
    async fn attempts(&self, via: &User) -> Result<Vec<Value>> {
        let details = self.owner.get(via, &format!("/jobs/{}", self.id)).await?.ok()?;
        let mut attempts = Vec::new();
        for vertex in details["vertices"].as_array().into_iter().flatten() {
            let path = format!("/jobs/{}/vertices/{}", self.id, vertex["id"].as_str().unwrap_or_default());
            attempts.push(self.owner.get(via, &path).await?.ok()?["subtasks"][0]["attempt"].clone());
        }
        ensure!(attempts.first().is_some_and(Value::is_u64), "{details}");
        Ok(attempts)
    }
}

async fn start_jobs<'a>(admin: &User, customers: &'a [Customer]) -> Result<Vec<Job<'a>>> {
    let starts = stream::iter(customers.iter().step_by(10)).map(async |owner| {
        let is_python = owner.number.is_multiple_of(100);
        let form = if is_python { python_job() } else { copying_job()? };
        let id = owner.deploy(admin, "main", form).await?;
        owner.append(admin, 1).await?;
        anyhow::Ok(Job { owner, id, is_python })
    });
    let jobs: Vec<_> = starts.buffered(DEPLOYMENTS_AT_ONCE).try_collect().await?;

    for_each(&jobs, async |job| job.owner.output(admin, 1).await).await?;
    Ok(jobs)
}

struct Measurement {
    cpu_time: Duration,
    periods: u32,
    count: u32,
}

/// Measures the leader while an operation is repeated, and until the end of the period.
async fn measure(leader: &Process, count: u32, operation: impl AsyncFn(usize) -> Result<()>) -> Result<Measurement> {
    let before = leader.cpu_time()?;
    let began = Instant::now();
    stream::iter(0..count as usize)
        .map(Ok)
        .try_for_each_concurrent(OPERATIONS_AT_ONCE, |round| operation(round))
        .await?;

    let periods = u32::try_from(began.elapsed().as_secs() / PERIOD.as_secs())? + 1;
    tokio::time::sleep_until((began + PERIOD * periods).into()).await;
    Ok(Measurement { cpu_time: leader.cpu_time()? - before, periods, count })
}

/// Returns the leader's CPU time for each of [`OPERATIONS`], without what the running jobs cost it meanwhile.
async fn costs(leader: &Process, admin: &User, customer: &Customer) -> Result<[Duration; 3]> {
    let quotas = format!("/tenants/{}/quotas", customer.name);
    let command = async |round: usize| {
        admin.json(Method::PATCH, &quotas, json!({ "bundles": 100 + round })).await?.ok().map(drop)
    };
    let deployment = async |round: usize| {
        let name = format!("extra-{round}");
        let form = Form::new().part("code", copying_program()?).text("args", "--from stream:in --to stream:extra");
        customer.deploy(admin, &name, form.text("option", QUICK_CHECKPOINTS)).await?;
        Answer::to(customer.request(admin, Method::DELETE, &format!("/deployments/{name}"))).await?.ok().map(drop)
    };
    let usage = format!("/tenants/{}/usage", customer.name);
    let paths = ["/jobs/overview", "/deployments", "/streams/out", "/tokens", "/metrics", &usage];
    let request = async |round: usize| customer.get(admin, paths[round % paths.len()]).await?.bytes().map(drop);

    let idle_before = measure(leader, 0, async |_| Ok(())).await?;
    let requests = measure(leader, sized(60, 9_000), request).await?;
    let commands = measure(leader, sized(20, 3_000), command).await?;
    let deployments = measure(leader, sized(2, 80), deployment).await?;
    let idle_after = measure(leader, 0, async |_| Ok(())).await?;

    println!(
        "without requests, the leader uses {:?} and {:?} in {PERIOD:?}",
        idle_before.cpu_time, idle_after.cpu_time
    );
    let idle = (idle_before.cpu_time + idle_after.cpu_time) / 2;
    Ok([commands, deployments, requests].map(|used| used.cpu_time.saturating_sub(idle * used.periods) / used.count))
}

fn report(cluster: &Processes, leader: usize, stage: &str, began: Instant) -> Result<()> {
    let mut cpu_time = Duration::ZERO;
    let mut bytes = 0;
    for task_manager in &cluster.task_managers {
        cpu_time += task_manager.cpu_time()?;
        bytes += task_manager.resident_bytes()?;
    }

    let leader = &cluster.job_managers[leader];
    println!(
        "{stage} after {:.0?}: the leader has used {:.1?} and has {} MiB; the TaskManagers {cpu_time:.1?} and {} MiB",
        began.elapsed(),
        leader.cpu_time()?,
        leader.resident_bytes()? >> 20,
        bytes >> 20,
    );
    Ok(())
}

/// Kills the leader while records are in flight. Returns its successor.
async fn check_failover(cluster: &mut Processes, leader: usize, jobs: &[Job<'_>]) -> Result<usize> {
    let admin = User::new(&cluster.job_managers[leader].rest, ADMIN)?;
    let before = for_each(jobs, async |job| job.attempts(&admin).await).await?;
    for_each(jobs, async |job| job.owner.append(&admin, 2).await).await?;

    cluster.job_managers[leader].kill()?;
    let killed_at = Instant::now();
    let successor = cluster.leader_after(leader).await?;
    let admin = User::new(&cluster.job_managers[successor].rest, ADMIN)?;
    wait::until("the new leader to serve", async || Ok(admin.client.overview().await.ok())).await?;
    println!("the new leader serves {:.1?} after the kill", killed_at.elapsed());

    for_each(jobs, async |job| job.owner.append(&admin, 3).await).await?;
    for job in jobs {
        let expected = if job.is_python { ["1", "3", "6"] } else { ["1", "2", "3"] };
        assert_eq!(job.owner.output(&admin, expected.len()).await?, expected, "{}", job.owner.name);
    }

    let after = for_each(jobs, async |job| job.attempts(&admin).await).await?;
    let restarted = before.iter().zip(&after).filter(|(before, after)| before != after).count();
    ensure!(restarted == 0, "all output is exact, but {restarted} of {} jobs were not adopted", jobs.len());
    Ok(successor)
}

#[tokio::test]
#[ignore = "part of `just acceptance scale`"]
async fn many_tenants_do_not_slow_each_other_and_their_jobs_survive_the_leader() -> Result<()> {
    let began = Instant::now();
    let folder = tempfile::tempdir()?;
    let cache = format!("taskmanager.sandbox.compile.cache={}/cache", folder.path().display());
    // Seven processes and all jobs may have to share two cores.
    let options = [
        cache.as_str(),
        "execution.checkpointing.interval=5 s",
        "heartbeat.timeout=10 s",
        "jobmanager.adoption.timeout=10 s",
        "high-availability.raft.election-timeout=4 s",
    ];
    let arguments = options.map(|option| ["-D", option]).concat();
    let mut cluster =
        Processes::start_group_with(Access::hosted(), folder.path(), 3, sized(1, 4), 260, &arguments).await?;

    let leader = cluster.leader().await?;
    let admin = User::new(&cluster.job_managers[leader].rest, ADMIN)?;
    let (is_installed, printed) = admin.command(&["runtimes", "install", "python"]).await?;
    ensure!(is_installed, "{printed}");

    let first = Customer::sign_up(&admin, 0..sized(20, 100)).await?;
    let mut jobs = start_jobs(&admin, &first).await?;
    report(&cluster, leader, &format!("{} tenants and {} jobs", first.len(), jobs.len()), began)?;
    let with_few = costs(&cluster.job_managers[leader], &admin, &first[10]).await?;

    let total = sized(100, 10_000);
    let others = Customer::sign_up(&admin, first.len()..total).await?;
    report(&cluster, leader, &format!("{total} tenants"), began)?;
    jobs.extend(start_jobs(&admin, &others).await?);
    report(&cluster, leader, &format!("{} jobs", jobs.len()), began)?;
    let with_many = costs(&cluster.job_managers[leader], &admin, &others[10]).await?;
    ensure!(cluster.leader().await? == leader, "the leader has changed during the measurements");

    let mut highest_ratio = 0.0_f64;
    for (operation, (few, many)) in OPERATIONS.into_iter().zip(with_few.into_iter().zip(with_many)) {
        let ratio = many.div_duration_f64(few);
        println!("{operation}: {few:.2?} with {} tenants, {many:.2?} with {total}: {ratio:.2} times", first.len());
        highest_ratio = highest_ratio.max(ratio);
    }

    let successor = check_failover(&mut cluster, leader, &jobs).await?;
    report(&cluster, successor, "all jobs adopted and exact", began)?;
    ensure!(!is_full_size() || highest_ratio <= COST_RATIO_MAX, "an operation costs {highest_ratio:.2} times as much");
    Ok(())
}

#[tokio::test]
#[ignore = "part of `just acceptance scale`"]
async fn a_new_leader_bills_and_expires_the_data_of_a_tenant_that_does_nothing() -> Result<()> {
    let mut hosted = Hosted::start(&[])?;
    let user = hosted.tenant("idle").await?;
    user.put("/files/notes", "a").await?.ok()?;
    user.append("lasting", "a").await?;
    user.append("expiring", "a").await?;
    user.json(Method::PATCH, "/streams/expiring", json!({ "retention-ms": 15_000 })).await?.ok()?;

    let user = hosted.kill_and_restart(&user)?;
    for meter in ["file-gib-hours", "stream-gib-hours"] {
        wait::until(&format!("{meter} to move"), async || {
            let usage = user.get("/tenants/idle/usage").await?.ok()?;
            Ok(usage["months"][0]["used"][meter].as_f64().filter(|amount| *amount > 0.0))
        })
        .await?;
    }

    let expired = async || Ok(user.stream("expiring").await?.filter(|stream| stream.first == stream.next));
    wait::until("the record to expire", expired).await.map(drop)
}

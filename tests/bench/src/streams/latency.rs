//! The time from a post until a job has read the record. The client learns of that later, so this is an upper bound.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use millrace_tests::follower::Follower;
use millrace_tests::native_bundle::Pipe;
use serde::Serialize;

use super::writers::{Target, Writer};
use crate::process::Standalone;

/// Posts that are measured, after some that are not.
const POSTS: usize = 500;
const WARM_UP: usize = 20;

#[derive(Debug, Serialize)]
pub struct Latency {
    pub median_ms: f64,
    pub p99_ms: f64,
}

/// Posts single records, each after `arrival` has seen the one before.
async fn measure(target: Target<'_>, mut arrival: impl AsyncFnMut(u64) -> Result<()>) -> Result<Latency> {
    let mut writer = Writer::connect(target, 1).await?;
    let mut times = Vec::new();
    for number in 0..(WARM_UP + POSTS) as u64 {
        // Pauses of different lengths keep the posts out of step with the job's timers.
        tokio::time::sleep(Duration::from_millis(number * 7 % 11)).await;
        let began = Instant::now();
        let arrived = async { arrival(number).await.map(|()| began.elapsed()) };
        let ((), time) = tokio::try_join!(writer.write(), arrived)?;
        times.push(time.as_secs_f64() * 1e3);
    }
    let mut times = times.split_off(WARM_UP);
    times.sort_by(f64::total_cmp);
    Ok(Latency { median_ms: times[POSTS / 2], p99_ms: times[POSTS * 99 / 100] })
}

/// Returns the times until the record is among a job's results, and until a follower gets it from a second stream that
/// a job without checkpoints writes.
pub async fn through_jobs(cluster: &Standalone, address: &str, folder: &Path) -> Result<[Latency; 2]> {
    let start =
        async |pipe: Pipe<'_>| cluster.run(&cluster.client.upload(&pipe.write(folder)?).await?, Vec::new(), 1).await;
    let job = start(Pipe::new(("stream", "name = \"collected\""), ("collect", ""))).await?;
    let collected = measure(Target::Stream(address, "collected"), async |number| {
        while cluster.client.results(&job, number, 10_000).await?.rows.is_empty() {}
        Ok(())
    });
    let collected = collected.await?;
    cluster.client.cancel(&job).await?;

    let job = start(Pipe::new(("stream", "name = \"copied\""), ("stream", "name = \"copies\""))).await?;
    let request = reqwest::Client::new().get(format!("http://{address}/v1/streams/copies?follow=true"));
    let mut follower = Follower::open(request).await?;
    let copied = measure(Target::Stream(address, "copied"), async |_| follower.lines(1).await.map(drop)).await?;
    cluster.client.cancel(&job).await?;
    Ok([collected, copied])
}

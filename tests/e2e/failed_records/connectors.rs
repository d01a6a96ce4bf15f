//! Records that a source cannot read, and rows that a sink refuses.

use anyhow::{Result, ensure};
use millrace_tests::cluster::Run;
use millrace_tests::hosted::Hosted;
use millrace_tests::native_bundle::Pipe;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::{CHECKPOINTS, SKIP, failed, records};

const OUT: (&str, &str) = ("stream", "name = \"out\"");

pub(super) async fn broken_lines_of_a_file_are_skipped_once_each(hosted: &Hosted) -> Result<()> {
    const BROKEN: [&[u8]; 5] = [b"1", b"1,a,b", b"1,\"open", b"one,a", b"1,caf\xe9"];
    let (user, mut random) = (hosted.tenant("csv").await?, StdRng::seed_from_u64(51));
    let (mut file, mut good, mut origins) = (b"id,name\n".to_vec(), Vec::new(), Vec::new());
    // Several splits and reads, with a broken line at each end.
    for id in 0..40_000 {
        if id == 0 || id == 39_999 || random.random_ratio(1, 2_000) {
            origins.push(format!("byte {} ", file.len()));
            file.extend(BROKEN[origins.len() % BROKEN.len()]);
        } else {
            file.extend(format!("{id},\"é, {id}\"").bytes());
            good.push(format!(r#"{{"id":{id},"name":"é, {id}"}}"#));
        }
        file.push(b'\n');
    }
    user.put("/files/in.csv", file).await?.ok()?;
    let options = "paths = [\"files://in.csv\"], format = \"csv\", header = true, multiline = false, split-size = \"100 kb\", \
                   schema = \"id INT, name STRING\"";
    let pipe = Pipe { format: "json", ..Pipe::new(("file", options), OUT) };
    let job = user.start(pipe, Run { options: vec![SKIP, CHECKPOINTS], parallelism: 2, ..Run::default() }).await?;
    user.wait_finished(&job).await?;
    let mut found = Vec::new();
    while found.len() < good.len() {
        let more = user.get(&format!("/streams/out?from={}&limit=10000", found.len())).await?.lines()?;
        ensure!(!more.is_empty(), "{} of {} rows", found.len(), good.len());
        found.extend(more);
    }
    found.sort();
    good.sort();
    ensure!(found == good);
    let skipped = failed(&user, &job).await?;
    assert_eq!(skipped.len(), origins.len());
    for origin in origins {
        ensure!(
            skipped.iter().any(|it| it.skipped && it.origin.as_ref().is_some_and(|it| it.starts_with(&origin))),
            "{origin}"
        );
    }
    Ok(())
}

pub(super) async fn a_row_that_a_sink_refuses_is_skipped(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("refused").await?;
    user.put("/files/in", format!("a\n{}\nb\n", "x".repeat(millrace_types::STREAM_RECORD_BYTES_MAX + 1)))
        .await?
        .ok()?;
    let pipe = Pipe::new(("file", "paths = [\"files://in\"]"), OUT);
    let job = user.start(pipe, Run { options: vec![SKIP, CHECKPOINTS], ..Run::default() }).await?;
    user.wait_finished(&job).await?;
    ensure!(records(&user, "out").await? == ["a", "b"]);
    let skipped = failed(&user, &job).await?;
    ensure!(matches!(&skipped[..], [row] if row.uid == "to" && row.truncated && row.error.contains("the limit is")));
    Ok(())
}

//! `millrace sql -f` prints an exact final table, or none.

use anyhow::{Result, ensure};
use millrace_tests::cluster::Cluster;
use millrace_tests::processes::Processes;
use millrace_tests::{checkpoints, wait};

use super::command::{TICKS, Table, error, script};

fn numbers(count: u32, per_second: u32) -> String {
    format!(
        "CREATE TABLE numbers (n BIGINT) WITH ('connector' = 'datagen', 'rows-per-second' = '{per_second}', \
         'fields.n.kind' = 'sequence', 'fields.n.start' = '1', 'fields.n.end' = '{count}');"
    )
}

#[tokio::test]
async fn a_table_is_printed_only_if_it_is_complete() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["--slots", "6"])?;
    let run = |text: &str| anyhow::Ok(script(folder.path(), &cluster.address(), text)?.args(["-p", "3"]).output()?);
    let many = numbers(30_000, 1_000_000);

    // More rows than a response has, and more bytes than the leader buffers.
    let table = Table::of(run(&format!("{many} SELECT n, REPEAT('x', 400) FROM numbers"))?)?;
    let mut expected: Vec<_> = (1..=30_000).map(|n| format!("[{n},\"{}\"]", "x".repeat(400))).collect();
    expected.sort_unstable();
    ensure!(table.rows() == expected, "there are {} rows", table.rows().len());

    // The strings of one chunk would not fit into an instance together.
    let long = format!("{} SELECT SUM(ASCII(REPEAT(CHR(65 + n % 2), 4000000))) FROM numbers", numbers(768, 1_000_000));
    assert_eq!(Table::of(run(&long)?)?.rows(), [format!("[{}]", 384 * (65 + 66))]);

    let top = "SELECT n, n + 9007199254740982, 1.50 FROM numbers WHERE n < 12 ORDER BY n DESC LIMIT 3";
    let expected = ["[11,9007199254740993,1.50]", "[10,9007199254740992,1.50]", "[9,9007199254740991,1.50]"];
    assert_eq!(Table::of(run(&format!("{many} {top}"))?)?.rows(), expected);
    assert_eq!(Table::of(run(&format!("{TICKS} SELECT 7 FROM ticks LIMIT 2"))?)?.rows(), ["[7]", "[7]"]);

    let failure = error(run(&format!("{many} SELECT 1 / (n - 29000) FROM numbers"))?)?;
    ensure!(failure.contains("failed") && failure.contains("zero"), "{failure}");
    let mistake = error(run(&format!("{many}\nSELECT m FROM numbers"))?)?;
    ensure!(mistake.contains("script.sql:2:8"), "{mistake}");
    wait::until("all jobs to end", async || Ok((cluster.client.overview().await?.jobs_running == 0).then_some(())))
        .await
}

#[tokio::test]
async fn a_table_is_exact_through_the_death_of_a_task_manager_and_of_the_leader() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let root = folder.path().join("root");
    std::fs::create_dir(&root)?;
    let mut cluster = Processes::start(folder.path(), 1, 4, &["--file-root", root.to_str().unwrap()]).await?;
    let write = |name: &str, rows: &str| std::fs::write(root.join(name), rows);
    write("a.csv", "1\n2\n2\n")?;
    // The query ends only when the test adds the last row.
    let text = "SET 'execution.checkpointing.interval' = '1 h';
        SET 'restart-strategy.type' = 'fixed-delay';
        CREATE TABLE t (n INT) WITH
          ('connector' = 'filesystem', 'path' = 'root', 'format' = 'csv', 'source.monitor-interval' = '100 ms');
        SELECT n FROM t LIMIT 6";
    let client = script(folder.path(), &cluster.address(), text)?.spawn()?;
    let mut seen = Vec::new();
    for (kills_leader, file, row, rows) in [(false, "b.csv", "3\n", 4), (true, "c.csv", "4\n", 5)] {
        let job = wait::until("a new job", async || {
            Ok(cluster.client.jobs().await?.jobs.into_iter().map(|job| job.jid).find(|job| !seen.contains(job)))
        })
        .await?;
        cluster.wait_running(&job).await?;
        checkpoints::take(&cluster, &job).await?;
        write(file, row)?;
        // The client now gets a row that the job would send again after its checkpoint.
        wait::until("the client to read", async || {
            let refusal = cluster.client.results(&job, 0, 0).await.err();
            Ok(refusal.filter(|refusal| refusal.to_string().contains(&format!("rows before {rows} were fetched"))))
        })
        .await?;
        seen.push(job);
        if kills_leader {
            cluster.restart_job_manager().await?;
        } else {
            cluster.kill_task_manager(0)?;
            cluster.add_task_manager()?;
        }
    }
    write("d.csv", "5\n")?;
    assert_eq!(Table::of(client.wait_with_output()?)?.rows(), ["[1]", "[2]", "[2]", "[3]", "[4]", "[5]"]);
    Ok(())
}

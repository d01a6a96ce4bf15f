//! The cluster's own storage lies inside a file root, as in `deploy`: jobs reach their files there, and not the cluster's.

use std::path::Path;

use anyhow::{Context, Result};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::native_bundle::write_bundle;
use millrace_tests::rows;

/// Runs a job that copies lines, to its end.
async fn copy(cluster: &Cluster, folder: &Path, from: &Path, to: &Path) -> Result<()> {
    let graph = format!(
        "[graph.nodes.from]\nnative-source = {{ connector = \"file\", options = {{ paths = [{from:?}] }} }}\n\
         [graph.nodes.to]\nnative-sink = {{ connector = \"file\", options = {{ path = {to:?} }} }}\n\
         [[graph.edges]]\nfrom = \"from\"\nto = \"to\"\npartitioning = \"forward\"\nformat = \"raw\"\n"
    );
    let job = cluster.run(&write_bundle(folder, &graph)?, Run::default()).await?;
    cluster.wait_finished(&job).await.map(drop)
}

#[tokio::test]
async fn jobs_neither_read_nor_write_the_files_of_the_cluster() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let root = folder.path();
    std::fs::create_dir(root.join("in"))?;
    std::fs::write(root.join("in/a.txt"), "a\n")?;
    let storage = format!("high-availability.storageDir={}", root.display());
    let cluster = Cluster::start(root, &["--file-root", root.to_str().context("a path")?, "-D", &storage])?;
    let (input, output) = (root.join("in"), root.join("out"));
    for own in ["blob/default", "checkpoints/acme", "data", "data/metadata.redb"].map(|path| root.join(path)) {
        for (from, to) in [(&input, &own), (&own, &output)] {
            let error = copy(&cluster, root, from, to).await.err().with_context(|| format!("{own:?} was reached"))?;
            assert!(error.to_string().contains("the cluster keeps its own files there"), "{error}");
        }
    }
    // A pattern skips the cluster's folders.
    std::fs::write(root.join("blob/b.txt"), "b\n")?;
    copy(&cluster, root, &root.join("**/*.txt"), &output).await?;
    assert_eq!(rows::sorted_rows(&output)?, ["a"]);
    Ok(())
}

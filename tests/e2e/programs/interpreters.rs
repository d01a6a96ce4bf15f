//! Interpreters, as others have published them, run a keyed script with a data file and a secret, and stay exact
//! through a kill. Only curl uploads, starts and feeds the job.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use millrace_tests::cluster::Cluster;
use millrace_tests::repository;
use serde_json::json;

use super::curl::{curl, response_field, upload_form, wait_for_rows};
use super::output_of;

const USERS: usize = 20;
const RECORDS_PER_APPEND: usize = 200;
const SALT: &str = "sel de Guérande";

/// The contents of `interpreters/data/prices.json`.
const PRICES: [(&str, u64); 3] = [("tea", 3), ("café", 5), ("cake", 11)];

const QUICKJS_MANIFEST: &str = r#"
application = { name = "totals", version = "1", entry = "quickjs" }
components.quickjs = { path = "quickjs.wasm", files = ["totals.js", "data"] }
"#;

fn interpreter(name: &str) -> Result<PathBuf> {
    Ok(repository::cache()?.join("interpreters").join(name))
}

fn fixture(name: &str) -> PathBuf {
    repository::root().join("tests/e2e/programs/interpreters").join(name)
}

/// The orders so far, and the output that they should give.
#[derive(Default)]
struct Orders {
    totals: [u64; USERS],
    expected: Vec<String>,
}

impl Orders {
    fn append(&mut self, cluster: &Cluster) -> Result<()> {
        let mut records = Vec::new();
        for _ in 0..RECORDS_PER_APPEND {
            let number = self.expected.len();
            let user = number % USERS;
            let (item, price) = PRICES[number % PRICES.len()];

            records.push(json!({ "user": user, "item": item }).to_string());
            self.totals[user] += price;
            self.expected.push(format!("{user},{},{SALT}", self.totals[user]));
        }
        curl(cluster, "/streams/orders", &["--data-binary", &records.join("\n")]).map(drop)
    }
}

async fn totals_stay_exact(folder: &Path, form: &[String], script: &str) -> Result<()> {
    let key = format!("security.secrets.key={}", "7".repeat(64));
    let mut cluster = Cluster::start(folder, &["--slots", "2", "-D", &key])?;
    curl(&cluster, "/secrets/salt", &["--request", "PUT", "--data-binary", SALT])?;

    let request = json!({
        "programArgs": format!("--from stream:orders --key user --to stream:totals -- {script}"),
        "env": { "SALT": "${secret:salt}" },
        "parallelism": 2,
    });
    let path = format!("/jars/{}/run", upload_form(&cluster, form)?);
    let job = response_field(&cluster, &path, &["--json", &request.to_string()], "jobid")?;
    cluster.wait_running(&job).await?;

    let mut orders = Orders::default();
    orders.append(&cluster)?;
    wait_for_rows(&cluster, "totals", &orders.expected).await?;

    // The kill comes while records are on their way.
    orders.append(&cluster)?;
    cluster.kill_and_restart()?;
    cluster.wait_running(&job).await?;

    orders.append(&cluster)?;
    wait_for_rows(&cluster, "totals", &orders.expected).await
}

#[tokio::test]
#[ignore = "needs `scripts/setup --programs`: `just acceptance programs`"]
async fn cpython_stays_exact_with_files_from_a_form() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let form = [
        format!("jarfile=@{}", interpreter("python.wasm")?.display()),
        format!("file=@{}", fixture("totals.py").display()),
        format!("file=@{};filename=data/prices.json", fixture("data/prices.json").display()),
    ];
    totals_stay_exact(folder.path(), &form, "/totals.py").await
}

#[tokio::test]
#[ignore = "needs `scripts/setup --programs`: `just acceptance programs`"]
async fn quickjs_stays_exact_with_files_from_a_zip() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let manifest = folder.path().join("millrace.toml");
    std::fs::write(&manifest, QUICKJS_MANIFEST)?;

    let archive = folder.path().join("totals.zip");
    let members = [manifest, interpreter("quickjs.wasm")?, fixture("totals.js"), fixture("data")];
    output_of(Command::new("python3").args(["-m", "zipfile", "--create"]).arg(&archive).args(members))?;

    totals_stay_exact(folder.path(), &[format!("jarfile=@{}", archive.display())], "/totals.js").await
}

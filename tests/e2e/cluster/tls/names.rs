//! A certificate for the name that clients use, which is not the members' address.

use std::net::SocketAddr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use millrace_test_servers::free_port;
use millrace_tests::process::{Process, run_to_end};
use millrace_tests::wait;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Returns the days until a keystore's certificate expires, according to the metrics.
#[expect(clippy::disallowed_methods, reason = "certificates expire by the wall clock")]
fn days_left(metrics: &str, keystore: &str) -> Option<u64> {
    let series = format!("millrace_certificate_expiry_timestamp_seconds{{keystore=\"{keystore}\"}} ");
    let seconds = metrics.lines().find_map(|line| line.strip_prefix(&series))?.parse().ok()?;
    let left = (UNIX_EPOCH + Duration::from_secs(seconds)).duration_since(SystemTime::now()).ok()?;
    Some(left.as_secs().div_ceil(DAY.as_secs()))
}

#[tokio::test]
async fn members_forward_under_any_name_and_a_renewal_keeps_the_names_and_moves_the_expiry() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let root = folder.path().to_str().context("a path")?;
    let issue = |further: &[&str]| {
        let (succeeded, text) = run_to_end(&[&["certs", &format!("{root}/certs")], further].concat())?;
        ensure!(succeeded, "{text}");
        Ok(())
    };
    issue(&["--host", "millrace-rest", "--days", "2"])?;
    let ports = [(free_port()?, free_port()?), (free_port()?, free_port()?)];
    let peers = (1..).zip(&ports).map(|(id, (rpc, rest))| format!("{id}=127.0.0.2:{rpc}:{rest}"));
    let peers = peers.collect::<Vec<_>>().join(",");
    let mut members = Vec::new();
    for (id, (rpc, rest)) in (1..).zip(&ports) {
        let line = format!(
            "jobmanager --id {id} --peers {peers} --rpc 127.0.0.2:{rpc} --listen 127.0.0.2:{rest} --data-dir {root}/{id} \
             -D high-availability.storageDir={root}/shared -D rest.allowed-origins=https://millrace-rest:{rest} \
             -D security.ssl.rest.enabled=true -D security.ssl.rest.keystore={root}/certs/rest \
             -D security.ssl.internal.enabled=true -D security.ssl.internal.keystore={root}/certs/internal"
        );
        let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        members.push(Process::start(folder.path(), &format!("member-{id}"), &arguments)?);
    }
    // Another test may have installed it.
    let _ = tokio_rustls::rustls::crypto::ring::default_provider().install_default();
    let authority = reqwest::Certificate::from_pem(&std::fs::read(folder.path().join("certs/rest/ca.crt"))?)?;
    let all_show = async |days: u64| {
        for (_, port) in ports {
            // Each request makes a new connection, so that it checks the name in the newest certificate.
            let client = reqwest::Client::builder().no_proxy().pool_max_idle_per_host(0);
            let client = client.resolve("millrace-rest", SocketAddr::from(([127, 0, 0, 2], port)));
            let client = client.tls_certs_only([authority.clone()]).build()?;
            wait::until("the expiry in the metrics", async || {
                let text = client.get(format!("https://millrace-rest:{port}/metrics")).send().await?.text().await?;
                Ok(["rest", "internal"].iter().all(|keystore| days_left(&text, keystore) == Some(days)).then_some(()))
            })
            .await?;
        }
        anyhow::Ok(())
    };
    all_show(2).await?;
    issue(&[])?;
    all_show(365).await
}

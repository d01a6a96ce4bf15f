//! Counts the requests of a cluster whose storage is on S3.
//!
//! The counts cover two minutes, so they miss the daily sweep and an idle job's hourly writes. Decision 108
//! has the arithmetic for those.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Result, ensure};
use millrace_test_servers::S3Server;
use millrace_tests::access::{ADMIN, Access};
use millrace_tests::answer::Answer;
use millrace_tests::cluster::Cluster;
use millrace_tests::user::User;
use reqwest::Method;
use reqwest::multipart::Form;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;

use super::customers::{Customer, copying_job, copying_program, for_each};
use super::size::sized;

/// The leader measures a tenant's storage a minute after a change.
const SETTLING_TIME: Duration = Duration::from_secs(75);

/// TaskManagers report usage every five seconds, and the leader saves it every ten.
const USAGE_SAVED_WITHIN: Duration = Duration::from_secs(20);

/// The first lines of the requests that have passed the relay.
type Requests = Arc<Mutex<Vec<String>>>;

fn counting_time() -> Duration {
    Duration::from_secs(sized(20, 120))
}

fn per_hour(requests: &[String]) -> u64 {
    requests.len() as u64 * 3_600 / counting_time().as_secs()
}

async fn relay(mut client: TcpStream, server: String, requests: Requests) -> std::io::Result<()> {
    let mut server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (mut from_client, mut to_client) = client.split();
    let (mut from_server, mut to_server) = server.split();

    let forward = async {
        let mut buffer = vec![0; 64 * 1024];
        loop {
            let length = from_client.read(&mut buffer).await?;
            if length == 0 {
                return std::io::Result::Ok(());
            }

            // The client waits for each response, so a request always starts a new read.
            let text = String::from_utf8_lossy(&buffer[..length]);
            if let Some(line) = text.lines().next().and_then(|line| line.strip_suffix(" HTTP/1.1")) {
                requests.lock().unwrap_or_else(PoisonError::into_inner).push(line.to_owned());
            }
            to_server.write_all(&buffer[..length]).await?;
        }
    };
    tokio::select! {
        ended = forward => ended,
        ended = tokio::io::copy(&mut from_server, &mut to_client) => ended.map(drop),
    }
}

struct CountedCluster {
    admin: User,
    requests: Requests,
    _cluster: Cluster,
    _folder: TempDir,
}

impl CountedCluster {
    async fn start(server: &S3Server, prefix: &str) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let options = [
            format!("s3.endpoint=http://{}", listener.local_addr()?),
            format!("s3.access-key={}", S3Server::ACCESS_KEY),
            format!("s3.secret-key={}", S3Server::SECRET_KEY),
            format!("high-availability.storageDir={}/cluster", server.prefix(prefix)),
            format!("execution.checkpointing.dir={}/checkpoints", server.prefix(prefix)),
        ];

        let requests = Requests::default();
        let relayed = Arc::clone(&requests);
        let target = server.endpoint().replace("http://", "");
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(relay(client, target.clone(), Arc::clone(&relayed)));
            }
        });

        let access = Access::hosted().process_arguments();
        let mut arguments = vec!["--slots", "200"];
        arguments.extend(access.iter().map(String::as_str));
        arguments.extend(options.iter().flat_map(|option| ["-D", option]));
        let folder = tempfile::tempdir()?;
        let cluster = Cluster::start(folder.path(), &arguments)?;
        Ok(Self { admin: User::new(&cluster.address(), ADMIN)?, requests, _cluster: cluster, _folder: folder })
    }

    fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut *self.requests.lock().unwrap_or_else(PoisonError::into_inner))
    }

    async fn check_idle(&self, what: &str, tenants: usize, hourly_max: u64) -> Result<()> {
        sleep(SETTLING_TIME).await;
        let of_setup = self.take_requests().len();
        ensure!(of_setup >= tenants, "the relay has missed requests");

        sleep(counting_time()).await;
        let requests = self.take_requests();
        let hourly = per_hour(&requests);
        println!("{tenants} tenants with {what}: {of_setup} requests to set them up, then {hourly} per hour in total");
        ensure!(
            hourly <= hourly_max * tenants as u64,
            "the first requests: {:#?}",
            &requests[..requests.len().min(30)]
        );
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "part of `just acceptance scale`"]
async fn a_tenant_with_only_an_upload_causes_almost_no_requests() -> Result<()> {
    let server = S3Server::start()?;
    let cluster = CountedCluster::start(&server, "uploads").await?;
    let customers = Customer::sign_up(&cluster.admin, 0..sized(4, 200)).await?;
    for_each(&customers, async |customer| {
        let form = Form::new().part("jarfile", copying_program()?);
        Answer::to(customer.request(&cluster.admin, Method::POST, "/jars/upload").multipart(form)).await?.ok()
    })
    .await?;

    cluster.check_idle("an upload", customers.len(), 6).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "part of `just acceptance scale`"]
async fn a_tenant_with_an_idle_job_causes_almost_no_requests() -> Result<()> {
    let server = S3Server::start()?;
    let cluster = CountedCluster::start(&server, "idle").await?;
    let admin = &cluster.admin;
    let customers = Customer::sign_up(admin, 0..sized(4, 200)).await?;
    for_each(&customers, async |customer| {
        customer.deploy(admin, "main", copying_job()?).await?;
        customer.append(admin, 1).await?;
        customer.output(admin, 1).await
    })
    .await?;

    cluster.check_idle("an idle job", customers.len(), 60).await?;

    for_each(&customers, async |customer| customer.append(admin, 2).await).await?;
    for customer in &customers {
        assert_eq!(customer.output(admin, 2).await?, ["1", "2"]);
    }
    Ok(())
}

/// Returns the requests per hour of a job that gets one record per second, including those that append its input.
async fn requests_of_busy_job(cluster: &CountedCluster, interval: &str) -> Result<u64> {
    let admin = &cluster.admin;
    let customer = Customer::sign_up(admin, 0..1).await?.remove(0);
    let form = copying_job()?.text("option", format!("execution.checkpointing.interval={interval}"));
    customer.deploy(admin, "main", form).await?;

    let mut seconds = tokio::time::interval(Duration::from_secs(1));
    seconds.tick().await;
    cluster.take_requests();
    let mut expected = Vec::new();
    for record in 0..counting_time().as_secs() {
        customer.append(admin, record).await?;
        expected.push(record.to_string());
        seconds.tick().await;
    }

    let requests = cluster.take_requests();
    let puts: Vec<_> = requests.iter().filter(|line| line.starts_with("PUT")).cloned().collect();
    println!(
        "a checkpoint every {interval}: {} requests per hour, of which {} PUT",
        per_hour(&requests),
        per_hour(&puts)
    );
    assert_eq!(customer.output(admin, expected.len()).await?, expected);
    Ok(per_hour(&requests))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "part of `just acceptance scale`"]
async fn a_busy_job_causes_fewer_requests_with_a_longer_checkpoint_interval() -> Result<()> {
    let server = S3Server::start()?;
    let first = CountedCluster::start(&server, "often").await?;
    let second = CountedCluster::start(&server, "rarely").await?;

    let (often, rarely) = tokio::try_join!(requests_of_busy_job(&first, "1 s"), requests_of_busy_job(&second, "10 s"))?;
    ensure!(rarely < often);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "part of `just acceptance scale`"]
async fn the_metered_writes_are_those_that_the_server_gets() -> Result<()> {
    let server = S3Server::start()?;
    let cluster = CountedCluster::start(&server, "metered").await?;
    let admin = &cluster.admin;
    let customer = Customer::sign_up(admin, 0..1).await?.remove(0);
    cluster.take_requests();

    // The appends fill more than a pack, and the pauses let many of them have checkpoints of their own.
    customer.deploy(admin, "main", copying_job()?.text("option", "execution.checkpointing.interval=100 ms")).await?;
    for record in 0..300 {
        customer.append(admin, record).await?;
        sleep(Duration::from_millis(20)).await;
    }
    customer.output(admin, 300).await?;
    sleep(USAGE_SAVED_WITHIN).await;

    let days = customer.get(admin, &format!("/tenants/{}/usage/days", customer.name)).await?.ok()?;
    let rows = days["days"].as_array().into_iter().flatten().filter_map(|day| day["names"].as_array()).flatten();
    let writes_of = |name: &str| -> u64 {
        rows.clone().filter(|row| row["name"] == name).filter_map(|row| row["used"]["storage-writes"].as_u64()).sum()
    };
    let (of_job, of_tenant) = (writes_of("main"), writes_of(""));
    let received = cluster.take_requests().iter().filter(|line| line.starts_with("PUT")).count() as u64;

    println!("{received} writes to S3; metered: {of_job} for the deployment, and {of_tenant} for its tenant");
    ensure!(of_job > 0 && of_tenant >= 300 && (of_job + of_tenant).abs_diff(received) * 10 <= received, "{days}");
    Ok(())
}

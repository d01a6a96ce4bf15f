//! Tenants on one Kafka broker: their transactions do not collide, and an advertised address needs a grant too.

use anyhow::{Result, ensure};
use millrace_tests::hosted::{Hosted, grant};
use millrace_tests::jobs::Run;
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::{checkpoints, side_by_side, wait};
use serde_json::json;

#[tokio::test]
async fn tenants_share_a_broker() -> Result<()> {
    KafkaBroker::shared().await?;
    let hosted = Hosted::start(&[])?;
    side_by_side!(&hosted, an_advertised_address_needs_a_grant, two_tenants_may_choose_one_prefix)
}

/// The broker is reached as `localhost`, and advertises itself as `127.0.0.1`.
async fn an_advertised_address_needs_a_grant(hosted: &Hosted) -> Result<()> {
    let broker = KafkaBroker::shared().await?;
    let (advertised, topic) = (broker.address(), broker.topic("advertised"));
    let named = advertised.replace("127.0.0.1", "localhost");
    broker.write(&topic, ["a"]).await?;
    let user = hosted.tenant("reader").await?;
    let options =
        format!("topics = [{topic:?}], stop = \"latest\", properties = {{ \"bootstrap.servers\" = {named:?} }}");
    grant(&hosted.admin, "reader", json!({ "kafka": [named] })).await?;
    let read = user.collect(("kafka", &options), "raw").await;
    let names_it =
        |error: &anyhow::Error| error.to_string().contains(&advertised) && error.to_string().contains("allow");
    ensure!(read.as_ref().is_err_and(names_it), "{read:?}");
    grant(&hosted.admin, "reader", json!({ "kafka": [named, advertised] })).await?;
    ensure!(user.collect(("kafka", &options), "raw").await? == ["a"]);
    Ok(())
}

async fn two_tenants_may_choose_one_prefix(hosted: &Hosted) -> Result<()> {
    let broker = KafkaBroker::shared().await?;
    let (address, prefix) = (broker.address(), broker.topic("prefix"));
    let mut running = Vec::new();
    // The first name is the beginning of the second.
    for tenant in ["acme-2", "acme"] {
        let user = hosted.tenant(tenant).await?;
        grant(&hosted.admin, tenant, json!({ "kafka": [address] })).await?;
        let topic = broker.topic(tenant);
        let options = format!(
            "topic = {topic:?}, transactional-id-prefix = {prefix:?}, \
             properties = {{ \"bootstrap.servers\" = {address:?} }}"
        );
        let settings = vec![("execution.checkpointing.interval", "1 h"), ("restart-strategy.type", "none")];
        let job =
            user.start(Pipe { to: ("kafka", &options), ..Pipe::IDLE }, Run { options: settings, ..Run::default() });
        let job = job.await?;
        // The second job begins while the first has a transaction open.
        let own = format!("{prefix}-tenant.{tenant}-");
        let is_open = async || Ok(broker.open_transactions().await?.into_iter().find(|id| id.starts_with(&own)));
        wait::until(&format!("a transaction {own}…"), is_open).await?;
        running.push((user, job, topic));
    }
    for (user, job, topic) in running {
        checkpoints::take(&user, &job).await?;
        user.stop(&job).await?;
        let mut numbers: Vec<usize> =
            broker.committed(&topic)?.iter().map(|row| row.parse()).collect::<Result<_, _>>()?;
        numbers.sort_unstable();
        ensure!(!numbers.is_empty() && numbers.iter().copied().eq(0..numbers.len()), "{topic}: {numbers:?}");
    }
    Ok(())
}

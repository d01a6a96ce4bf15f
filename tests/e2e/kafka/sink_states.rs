//! Every state in which a prepared transaction can be found on a real broker, and what its commit then reports.
//! librdkafka shows what readers of committed records see. `docs/decisions/051-kafka-transactions.md` has the table.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use millrace_kafka::{Client, Outcome, Prepared, Producer, ProducerSettings, Settings, TopicPartition, Transaction};
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::kafka_client::OtherClient;
use millrace_tests::wait;

const TIMEOUT: Duration = Duration::from_secs(600);

/// A topic with one partition, and transactions that write to it.
struct Topic {
    name: String,
    client: Client,
    other: OtherClient,
}

impl Topic {
    async fn create(broker: &KafkaBroker, config: &str) -> Result<Self> {
        let name = broker.topic("states");
        let mut other = OtherClient::start(&broker.address())?;
        other.run(&format!("topic = {name:?}\ncreate(topic, config={{{config}}})"))?;
        Ok(Self { name, other, client: Client::connect(Settings::new(vec![broker.address()])).await? })
    }

    async fn begin(&self, id: &str) -> Result<Transaction> {
        Ok(self.client.begin_transaction(&format!("{}-{id}", self.name), TIMEOUT).await?)
    }

    /// Prepares a transaction with one record.
    async fn prepare(&self, id: &str, value: &str) -> Result<Prepared> {
        self.write(self.begin(id).await?, value).await
    }

    async fn write(&self, transaction: Transaction, value: &str) -> Result<Prepared> {
        let producer = Producer::new(self.client.clone(), ProducerSettings::default());
        producer.write_in(&transaction);
        self.append(&producer, value);
        producer.flush().await?;
        Ok(self.client.prepare_transaction(transaction, producer.spans()).await?)
    }

    fn append(&self, producer: &Producer, value: &str) {
        let mut writer = producer.writer();
        let number = writer.number(&TopicPartition { topic: Arc::from(self.name.as_str()), partition: 0 });
        writer.append(number, 0, Some(value.as_bytes()), Some(value.as_bytes()), std::iter::empty());
    }

    async fn commit(&self, prepared: &Prepared) -> Result<Outcome> {
        Ok(self.client.commit_transaction(prepared).await?)
    }

    /// Commits without the offsets, as for a user who may not read the topic.
    async fn ask_coordinator(&self, prepared: &Prepared) -> Result<Outcome> {
        self.commit(&Prepared { spans: Vec::new(), ..prepared.clone() }).await
    }

    /// Commits under an id that no coordinator knows.
    async fn ask_log(&self, prepared: &Prepared) -> Result<Outcome> {
        let transaction = Transaction { id: format!("{}-forgotten", self.name), ..prepared.transaction.clone() };
        self.commit(&Prepared { transaction, ..prepared.clone() }).await
    }

    /// Commits with what the first version of committables holds.
    async fn ask_without_facts(&self, prepared: &Prepared) -> Result<Outcome> {
        match self.commit(&Prepared { began_at: None, spans: Vec::new(), ..prepared.clone() }).await? {
            Outcome::Unknown(_) => Ok(self.client.outcome_in_topic(&prepared.transaction, &self.name).await?),
            proved => Ok(proved),
        }
    }

    /// Checks that each way to ask proves this outcome.
    async fn expect(&self, prepared: &Prepared, outcome: &Outcome, state: &str) -> Result<()> {
        assert_eq!(&self.ask_coordinator(prepared).await?, outcome, "by the coordinator: {state}");
        // A marker reaches its partition a moment after the decision.
        let marked =
            async || Ok(Some(self.ask_log(prepared).await?).filter(|found| !matches!(found, Outcome::Unknown(_))));
        assert_eq!(&wait::until("the marker", marked).await?, outcome, "by the log: {state}");
        assert_eq!(&self.ask_without_facts(prepared).await?, outcome, "without facts: {state}");
        Ok(())
    }

    fn visible(&mut self) -> Result<Vec<String>> {
        Ok(serde_json::from_value(self.other.run("assert settle(topic)\nanswer(values(topic))")?)?)
    }
}

#[track_caller]
fn assert_unknown(outcome: &Outcome, reason: &str) {
    assert!(matches!(outcome, Outcome::Unknown(found) if found.contains(reason)), "{outcome:?}");
}

#[tokio::test]
async fn a_commit_is_proved_whatever_its_id_has_done_since() -> Result<()> {
    let mut topic = Topic::create(KafkaBroker::shared().await?, "").await?;
    let first = topic.prepare("a", "first").await?;
    topic.expect(&first, &Outcome::Committed, "open").await?;
    topic.expect(&first, &Outcome::Committed, "committed").await?;
    let next = topic.begin("a").await?;
    topic.expect(&first, &Outcome::Committed, "the next transaction is empty").await?;
    let second = topic.write(next, "second").await?;
    topic.expect(&first, &Outcome::Committed, "the next transaction is open").await?;
    topic.client.abort_transaction(&second.transaction, TIMEOUT).await?;
    topic.expect(&second, &Outcome::Aborted, "fenced").await?;
    topic.expect(&first, &Outcome::Committed, "the next transaction was aborted").await?;
    assert_eq!(topic.visible()?, ["first"]);
    Ok(())
}

#[tokio::test]
async fn a_transaction_that_timed_out_is_aborted() -> Result<()> {
    let mut topic = Topic::create(KafkaBroker::shared().await?, "").await?;
    let transaction = topic.client.begin_transaction(&topic.name, Duration::from_secs(5)).await?;
    let late = topic.write(transaction, "late").await?;
    assert_eq!(topic.visible()?, [""; 0]);
    topic.expect(&late, &Outcome::Aborted, "timed out").await?;

    // Redpanda reports the time of the abort as the start time, which then differs from the stored one.
    let on_redpanda = Prepared { began_at: late.began_at.map(|at| at - 5_000), ..late.clone() };
    assert_eq!(topic.commit(&on_redpanda).await?, Outcome::Aborted);

    let refused = topic.client.prepare_transaction(late.transaction, late.spans).await.unwrap_err();
    assert!(refused.is_fenced(), "{refused}");
    Ok(())
}

#[tokio::test]
async fn the_log_proves_what_the_coordinator_cannot_and_nothing_else_counts_as_a_commit() -> Result<()> {
    let mut topic = Topic::create(KafkaBroker::shared().await?, "").await?;
    // Readers of committed records get nothing behind this transaction.
    let blocking = topic.prepare("blocking", "blocking").await?;
    let committed = topic.prepare("a", "committed").await?;
    topic.expect(&committed, &Outcome::Committed, "behind an open transaction").await?;
    let fenced = topic.prepare("b", "fenced").await?;
    for prepared in [&committed, &fenced] {
        let settings = format!("{{**SETTINGS, 'transactional.id': {:?}}}", prepared.transaction.id);
        topic.other.run(&format!("for _ in range(2): Producer({settings}).init_transactions(120)"))?;
        assert_unknown(&topic.ask_coordinator(prepared).await?, "later epoch");
    }
    assert_unknown(&topic.ask_log(&blocking).await?, "marker");
    for _ in 0..2 {
        assert_eq!(topic.commit(&committed).await?, Outcome::Committed);
        assert_eq!(topic.commit(&fenced).await?, Outcome::Aborted);
        assert_eq!(topic.commit(&blocking).await?, Outcome::Committed);
        assert_eq!(topic.visible()?, ["blocking", "committed"]);
    }

    topic.other.run("delete_records(topic, 0, -1)")?;
    assert_unknown(&topic.commit(&fenced).await?, "no longer in the log");
    assert_unknown(&topic.ask_log(&committed).await?, "forgotten");
    topic.other.run("delete(topic)")?;
    assert_unknown(&topic.commit(&fenced).await?, "no longer exists");
    topic.other.run("create(topic)\nsend(topic, range(20))")?;
    assert_unknown(&topic.commit(&fenced).await?, "not the one that it wrote to");
    Ok(())
}

#[tokio::test]
async fn a_transaction_does_not_continue_in_a_topic_that_was_made_anew() -> Result<()> {
    let mut topic = Topic::create(KafkaBroker::shared().await?, "").await?;
    let transaction = topic.begin("a").await?;
    let producer = Producer::new(topic.client.clone(), ProducerSettings::default());
    producer.write_in(&transaction);
    topic.append(&producer, "deleted");
    producer.flush().await?;
    topic.other.run("delete(topic)\ncreate(topic)")?;
    topic.append(&producer, "next");
    let refused = producer.flush().await.unwrap_err().to_string();
    assert!(refused.contains("OutOfOrderSequenceNumber"), "{refused}");
    Ok(topic.client.abort_transaction(&transaction, TIMEOUT).await?)
}

#[tokio::test]
#[ignore = "acceptance"]
async fn an_abort_that_expiry_and_compaction_have_erased_is_unknown() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let expiry =
        "transactional.id.expiration.ms=3000\ntransaction.remove.expired.transaction.cleanup.interval.ms=500\n";
    let broker = KafkaBroker::start_with(folder.path(), expiry).await?;
    let mut topic = Topic::create(&broker, "").await?;
    let committed = topic.prepare("a", "committed").await?;
    let aborted = topic.prepare("b", "aborted").await?;
    assert_eq!(topic.commit(&committed).await?, Outcome::Committed);
    topic.client.abort_transaction(&aborted.transaction, TIMEOUT).await?;
    for (prepared, outcome) in [(&committed, Outcome::Committed), (&aborted, Outcome::Aborted)] {
        let forgotten =
            async || Ok(matches!(topic.ask_coordinator(prepared).await?, Outcome::Unknown(_)).then_some(()));
        wait::until("the id to expire", forgotten).await?;
        assert_eq!(topic.commit(prepared).await?, outcome);
    }
    assert_eq!(topic.visible()?, ["committed"]);

    let config = "'cleanup.policy': 'compact', 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0', \
                  'delete.retention.ms': '0'";
    let mut topic = Topic::create(&broker, config).await?;
    let committed = topic.prepare("a", "replaced").await?;
    assert_eq!(topic.commit(&committed).await?, Outcome::Committed);
    let aborted = topic.prepare("b", "aborted").await?;
    topic.client.abort_transaction(&aborted.transaction, TIMEOUT).await?;
    topic.other.run(
        "def is_compacted():\n    send(topic, [{'key': 'replaced', 'value': 'new'}])\n    \
         return set(values(topic, 'read_uncommitted')) == {'new'}\nuntil(is_compacted)",
    )?;
    assert_ne!(topic.ask_log(&aborted).await?, Outcome::Committed);
    assert_ne!(topic.ask_log(&committed).await?, Outcome::Aborted);
    Ok(())
}

//! Records that librdkafka writes reach an application unchanged, or are refused with their position.

use anyhow::{Result, ensure};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::{repository, wait};
use serde_json::json;

/// Python code that defines `sent`: seeded records of three partitions, each with its offset, and whether it `fits`.
/// Tombstones and values that are not JSON never become rows, so they shift the rows against the offsets. The records
/// fill many batches and fetches, and are older than any usual retention.
const MODEL: &str = r#"
import random, struct
def same(a, b): return struct.pack("<d", a) == struct.pack("<d", b) or (a != a and b != b)
def generate(seed, count):
    rng, sent, offsets = random.Random(seed), [], [0, 0, 0]
    for number in range(count):
        price = struct.unpack("<d", rng.randbytes(8))[0]
        if price != price or rng.random() < 0.02: price = rng.choice(["NaN", "Infinity", "-Infinity"])
        good = json.dumps({"auction": number, "price": price, "unknown": "x" * rng.randrange(300)}).encode()
        bad = [b'{"auction": -1, "price": 1}', b'{"auction": 1}', b"[", b"", b'"\xff"', b'{"auction": "%s"}' % (b"y" * 9000)]
        is_bad = number < 3 or number >= count - 3 or rng.random() < (0.9 if number // 100 % 20 == 7 else 0.01)
        value = rng.choice(bad) if is_bad else None if rng.random() < 0.05 else good
        partition = number % 3
        record = {"value": value, "key": rng.choice([None, b"", b"k%d" % number]), "partition": partition,
                  "timestamp": 1000 + number, "headers": [("none", None), ("empty", b""), ("none", b"\xff")][:rng.randrange(4)]}
        sent.append({"record": record, "offset": offsets[partition], "fits": value == good, "is_bad": is_bad})
        offsets[partition] += 1
    return sent
"#;

/// Python code that compares the topics `copies` and `dead` with `sent`, and answers with the number of bad records.
const COMPARE: &str = r#"
settle(copies)
expected = {row["auction"]: -float(row["price"]) for row in (json.loads(one["record"]["value"]) for one in sent if one["fits"])}
found = [json.loads(value) for value in values(copies)]
assert sorted(row["auction"] for row in found) == sorted(expected), f"{len(found)} copies of {len(expected)}"
changed = [row for row in found if not same(float(row["price"]), expected[row["auction"]])]
assert not changed, changed[:3]
bad = {(one["record"]["partition"], one["offset"]): one["record"] for one in sent if one["is_bad"]}
if dead:
    letters = records(dead)
    for letter in letters:
        own, added = letter.headers()[:-5], {name: value.decode() for name, value in letter.headers()[-5:]}
        record = bad[int(added["millrace.partition"]), int(added["millrace.offset"])]
        assert (letter.key(), letter.value(), own) == (record["key"], record["value"], record["headers"]), added
        assert (added["millrace.topic"], int(added["millrace.timestamp"])) == (topic, record["timestamp"]), added
        assert 0 < len(added["millrace.reason"]) <= 2000 and letter.timestamp()[1] > (time.time() - 3600) * 1000, added
    assert len({(letter.headers()[-3][1], letter.headers()[-2][1]) for letter in letters}) == len(letters) == len(bad)
answer(len(bad))
"#;

struct Stage {
    broker: &'static KafkaBroker,
    cluster: Cluster,
}

#[tokio::test]
async fn a_record_reaches_the_application_unchanged_or_is_refused_with_its_position() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let stage =
        Stage { broker: KafkaBroker::shared().await?, cluster: Cluster::start(folder.path(), &["--slots", "2"])? };
    stage.a_failure_names_the_record().await?;
    stage.each_record_is_copied_or_set_aside().await?;
    stage.a_dead_letter_that_kafka_refuses_fails_the_job().await?;
    stage.null_headers_are_copied().await
}

impl Stage {
    /// Starts a copy of the example `nexmark`, and returns the job and the topic of its copies.
    async fn copy(&self, query: &str, topic: &str, more: &[&str]) -> Result<(String, String)> {
        let copies = self.broker.topic("copies");
        let (input, output) = (self.broker.url(topic), self.broker.url(&copies));
        let args = [&["--query", query, "--input", &input, "--output", &output], more].concat();
        let run = Run { args, parallelism: 2, ..Run::default() };
        Ok((self.cluster.run(&repository::bundle("nexmark")?, run).await?, copies))
    }

    async fn a_failure_names_the_record(&self) -> Result<()> {
        let (json, topic) = (self.broker.topic("json"), self.broker.topic("prices"));
        self.broker.python(&format!(
            r#"create({json:?}, 2); create({topic:?}, 2)
values = [b'{{"auction": 1, "price": 2}}', None, b'{{"auction": 1, "price": "low"}}', b'"\xff"']
send({json:?}, [{{"value": value, "partition": 1}} for value in values[:3]])
send({topic:?}, [{{"value": value, "partition": 1}} for value in values])"#
        ))?;
        for (query, more, offset, reason) in [
            ("copy-json", &[][..], 2, "\"price\": \"low\""),
            ("copy-json", &["--rebalance"], 2, "expected f64"),
            ("copy", &[], 3, "not UTF-8"),
        ] {
            let topic = if query == "copy" { &topic } else { &json };
            let (job, _) = self.copy(query, topic, more).await?;
            let failure = self.cluster.wait_failed(&job).await?;
            let position = format!("offset {offset} of partition 1 of \"{topic}\"");
            ensure!([&position, reason, "\"undecodable\""].iter().all(|part| failure.contains(part)), "{failure}");
        }
        Ok(())
    }

    async fn each_record_is_copied_or_set_aside(&self) -> Result<()> {
        let seed = std::env::var("MILLRACE_SEED").map_or_else(|_| Ok(rand::random()), |seed| seed.parse::<u64>())?;
        println!("MILLRACE_SEED={seed}");
        let count = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 300_000 } else { 6_000 };
        let topic = self.broker.topic("prices");
        let model = format!("{MODEL}\ntopic, sent = {topic:?}, generate({seed}, {count})\n");
        self.broker.python(&format!(
            r#"{model}create(topic, 3)
half = [one["record"] for one in sent[:{count} // 2]], [one["record"] for one in sent[{count} // 2:]]
send(topic, half[0], {{"batch.num.messages": 70}})
send(topic, half[1], {{"compression.type": "lz4"}})"#
        ))?;
        let dead = [self.broker.topic("dead"), self.broker.topic("dead")];
        let mut bad = json!(null);
        for (more, dead) in [
            (&["--undecodable", &dead[0]][..], dead[0].as_str()),
            (&["--undecodable", &dead[1], "--rebalance"], &dead[1]),
            (&["--undecodable", "skip"], ""),
        ] {
            let (job, copies) = self.copy("copy-json", &topic, more).await?;
            self.cluster.wait_finished(&job).await?;
            bad = self.broker.python(&format!("{model}copies, dead = {copies:?}, {dead:?}\n{COMPARE}"))?;
        }

        // Only a running job has metrics of operators.
        let (job, _) = self.copy("copy-json", &topic, &["--undecodable", "skip", "--follow"]).await?;
        let source = self.cluster.wait_running(&job).await?.vertices.remove(0).id;
        let metrics = "0.prices.numRecordsInErrors,1.prices.numRecordsInErrors";
        let path = format!("/jobs/{job}/vertices/{source}/metrics?get={metrics}");
        let counted = async || {
            let (_, text) = self.cluster.client.raw(reqwest::Method::GET, &path, None).await?;
            let metrics: Vec<serde_json::Value> = serde_json::from_str(&text)?;
            let counts = metrics.iter().filter_map(|metric| metric["value"].as_str()?.parse::<u64>().ok());
            Ok((Some(counts.sum::<u64>()) == bad.as_u64()).then_some(()))
        };
        wait::until("the bad records to be counted", counted).await?;
        self.cluster.client.cancel(&job).await?;
        Ok(())
    }

    /// The first value fits Kafka's limit only when it is compressed. The second does not fit its dead-letter topic.
    async fn a_dead_letter_that_kafka_refuses_fails_the_job(&self) -> Result<()> {
        let [topic, roomy, small] = ["large", "dead", "dead"].map(|name| self.broker.topic(name));
        self.broker.python(&format!(
            r#"import random
create({topic:?}); create({small:?}, 1, {{"max.message.bytes": "100000"}})
settings = {{"compression.type": "gzip", "message.max.bytes": 10_000_000}}
send({topic:?}, [b"\xff" * 3_000_000], settings); send({topic:?}, [b"good", b"\xff" + random.randbytes(200_000)])"#
        ))?;
        let (job, _) = self.copy("copy", &topic, &["--undecodable", &roomy]).await?;
        self.cluster.wait_finished(&job).await?;
        let lengths = self.broker.python(&format!("answer([len(letter.value()) for letter in records({roomy:?})])"))?;
        assert_eq!(lengths, json!([3_000_000, 200_001]));

        let (job, _) = self.copy("copy", &topic, &["--undecodable", &small]).await?;
        let failure = self.cluster.wait_failed(&job).await?;
        let position = format!("offset 2 of partition 0 of \"{topic}\"");
        ensure!(failure.contains(&position) && failure.contains("max.message.bytes"), "{failure}");
        Ok(())
    }

    async fn null_headers_are_copied(&self) -> Result<()> {
        let topic = self.broker.topic("headers");
        let sent = r#"[{"key": b"", "value": None, "headers": [("a", None), ("b", b""), ("a", b"1"), ("c", None)]}]"#;
        self.broker.python(&format!("create({topic:?}); send({topic:?}, {sent})"))?;
        let (job, copies) = self.copy("copy-records", &topic, &[]).await?;
        self.cluster.wait_finished(&job).await?;
        self.broker.python(&format!(
            r#"settle({copies:?})
found = [{{"key": copy.key(), "value": copy.value(), "headers": copy.headers()}} for copy in records({copies:?})]
assert found == {sent}, found"#
        ))?;
        Ok(())
    }
}

//! Copies one topic to another through a map function, to measure the cost of moving and decoding records.

use millrace::prelude::*;
use millrace::{Decode, ExactKafkaRecord};
use serde::{Deserialize, Serialize};

/// The record of `copy-json`.
#[derive(Clone, Data, Serialize, Deserialize)]
struct Price {
    auction: u64,
    price: f64,
}

/// Runs the copy that `query` names, up to the topic's end at the start of the job.
pub fn copy(env: &Environment, args: &Args, query: &str, from: &KafkaTopic, to: &KafkaTopic) -> Result<()> {
    let KafkaTopic { brokers, topic } = from;
    match query {
        "copy-bytes" => {
            let values = read(env, args, KafkaSource::bytes(brokers, [topic]), "values")?;
            let upper = values.map_bytes(|value, upper| {
                upper.extend(value.iter().map(u8::to_ascii_uppercase));
                Ok(())
            });
            upper.name("upper case").sink_to(KafkaSink::bytes(&to.brokers, &to.topic), "copies")
        }
        "copy-json" => {
            let prices = read(env, args, KafkaSource::json::<Price>(brokers, [topic]), "prices")?;
            let negated = prices.map(|Price { auction, price }| Price { auction, price: -price });
            negated.name("negate").sink_to(KafkaSink::json(&to.brokers, &to.topic), "copies")
        }
        "copy-records" => {
            let records = read(env, args, KafkaSource::exact_records(brokers, [topic]), "records")?;
            let topic = to.topic.clone();
            let moved = records.map(move |record| ExactKafkaRecord { topic: topic.clone(), ..record });
            moved.name("move").sink_to(KafkaSink::exact_records(&to.brokers), "copies")
        }
        // Unlike in `copy-bytes`, each value is validated and becomes a `String`.
        _ => {
            let upper = read(env, args, KafkaSource::lines(brokers, [topic]), "lines")?.map(|mut line: String| {
                line.make_ascii_uppercase();
                line
            });
            upper.name("upper case").sink_to(KafkaSink::lines(&to.brokers, &to.topic), "copies")
        }
    };
    Ok(())
}

fn read<T: Data, D: Decode<T>>(
    env: &Environment,
    args: &Args,
    source: NativeSource<T, D>,
    name: &str,
) -> Result<Stream<T>> {
    let source = match args.get::<String>("undecodable")? {
        None => source,
        Some(choice) if choice == "skip" => source.option("undecodable", choice),
        Some(topic) => source.dead_letters(topic),
    };
    let source = if args.has("follow")? { source } else { source.option("stop", "latest") };
    let records = env.from_source(source, name);
    Ok(if args.has("rebalance")? { records.rebalance() } else { records })
}

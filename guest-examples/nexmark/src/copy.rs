//! Copies one topic to another through a map function, to measure the cost of moving records.

use millrace::prelude::*;

/// Copies each value in upper case, up to the topic's end at the start of the job.
pub fn copy_bytes(env: &Environment, from: &KafkaTopic, to: &KafkaTopic) {
    let values = KafkaSource::bytes(&from.brokers, [&from.topic]).option("stop", "latest");
    let upper = env.from_source(values, "values").map_bytes(|value, upper| {
        upper.extend(value.iter().map(u8::to_ascii_uppercase));
        Ok(())
    });
    upper.name("upper case").sink_to(KafkaSink::bytes(&to.brokers, &to.topic), "copies");
}

/// Like [`copy_bytes`], but each value is validated and becomes a `String`.
pub fn copy(env: &Environment, from: &KafkaTopic, to: &KafkaTopic) {
    let lines = KafkaSource::lines(&from.brokers, [&from.topic]).option("stop", "latest");
    let upper = env.from_source(lines, "lines").map(|mut line: String| {
        line.make_ascii_uppercase();
        line
    });
    upper.name("upper case").sink_to(KafkaSink::lines(&to.brokers, &to.topic), "copies");
}

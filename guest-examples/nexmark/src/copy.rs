//! Copies one topic to another through a map function, to measure the cost of moving records.

use millrace::prelude::*;

/// Copies each line in upper case, up to the topic's end at the start of the job.
pub fn copy(env: &Environment, from: &KafkaTopic, to: &KafkaTopic) {
    let lines = KafkaSource::lines(&from.brokers, [&from.topic]).option("stop", "latest");
    let upper = env.from_source(lines, "lines").map(|mut line: String| {
        line.make_ascii_uppercase();
        line
    });
    upper.name("upper case").sink_to(KafkaSink::lines(&to.brokers, &to.topic), "copies");
}

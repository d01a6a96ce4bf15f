//! Counts the words in text files or in a Kafka topic.

mod words;

use std::time::Duration;

use millrace::prelude::*;

pub use words::each_word;

/// How far lines may be out of order, in milliseconds.
const OUT_OF_ORDER_MS: i64 = 1_000;

/// A partition without lines for this long no longer holds back the watermark.
const IDLE: Duration = Duration::from_secs(2);

/// Reads files or a topic. A topic is read either indefinitely or up to its end offsets at the start of the job.
fn lines(inputs: Vec<String>, without_end: bool) -> NativeSource<String, Raw> {
    match inputs.iter().find_map(|input| KafkaTopic::parse(input)) {
        Some(KafkaTopic { brokers, topic }) => {
            let lines = KafkaSource::lines(brokers, [topic]);
            if without_end { lines } else { lines.option("stop", "latest") }
        }
        None => FileSource::lines(inputs),
    }
}

/// Writes to a folder or a topic.
fn rows(output: String) -> NativeSink<Raw> {
    match KafkaTopic::parse(&output) {
        Some(KafkaTopic { brokers, topic }) => KafkaSink::lines(brokers, topic),
        None => FileSink::lines(output),
    }
}

/// Reads lines, splits them into words, counts each word, and writes `word,count` once, at the end of the input. With
/// `--every SECONDS` it counts in tumbling windows of that length, by the lines' Kafka timestamps.
#[millrace::application]
pub fn build(env: &Environment, args: &Args) -> Result<()> {
    env.name("wordcount");
    let every: Option<u64> = args.get("every")?;
    let mut lines = env.from_source(lines(args.inputs()?, every.is_some()), "lines");
    if every.is_some() {
        let as_they_are = WatermarkStrategy::bounded_out_of_orderness(OUT_OF_ORDER_MS, |_: &String| 0);
        let as_they_are = as_they_are.with_timestamp_assigner(|_, timestamp| timestamp.unwrap_or_default());
        lines = lines.assign_timestamps_and_watermarks(as_they_are.with_idleness(IDLE));
    }
    let words = lines
        .flat_map(|line: String, out: &mut Collector<String>| each_word(&line, |word| out.collect(word)))
        .name("split")
        .map(|word| (word, 1u64))
        .name("pair")
        .key_by(|(word, _)| word.clone());
    let sum = |a: (String, u64), b: (String, u64)| (a.0, a.1 + b.1);
    let counts = match every {
        None => words.window(GlobalWindows::end_of_stream()).reduce(sum),
        Some(seconds) => words.window(TumblingEventTimeWindows::of(Duration::from_secs(seconds.max(1)))).reduce(sum),
    };
    let lines = counts.name("count").map(|(word, count)| format!("{word},{count}")).name("format");
    lines.sink_to(rows(args.output()?), "rows");
    Ok(())
}

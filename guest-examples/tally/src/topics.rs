//! Kafka topics as input and output.

use millrace::prelude::*;
use millrace::{NativeSink, NativeSource, Raw};

/// Returns the source of the topic that `--input` names, if there is one.
pub fn source(args: &Args) -> Result<Option<NativeSource<String, Raw>>> {
    let Some(input) = args.get::<String>("input")? else { return Ok(None) };
    let Some(KafkaTopic { brokers, topic }) = KafkaTopic::parse(&input) else {
        return Err(Error::msg(format_args!("argument --input is {input}: give a topic as kafka://HOST:PORT/TOPIC")));
    };
    let mut source = KafkaSource::lines(brokers, [topic]);
    for name in ["stop", "missing", "discovery-interval"] {
        if let Some(value) = args.get::<String>(name)? {
            source = source.option(name, value);
        }
    }
    Ok(Some(source))
}

/// Returns the sink of a topic.
pub fn sink(KafkaTopic { brokers, topic }: KafkaTopic, args: &Args) -> Result<NativeSink<Raw>> {
    let mut sink = KafkaSink::lines(brokers, topic);
    for name in ["lost", "transactional-id-prefix"] {
        if let Some(value) = args.get::<String>(name)? {
            sink = sink.option(name, value);
        }
    }
    if let Some(timeout) = args.get::<u64>("transaction-timeout-ms")? {
        sink = sink.option("transaction-timeout-ms", timeout);
    }
    Ok(sink)
}

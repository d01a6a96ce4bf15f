//! Keys, headers and binary values pass through a program. librdkafka writes the input and reads the output.

use anyhow::Result;
use millrace_tests::kafka_broker::KafkaBroker;

use super::shell::Shell;

const TEXT: &str = r#"[
    {"key": "ada", "value": '{"n":1}', "headers": [("a", "1"), ("a", ""), ("b", None)]},
    {"key": "", "value": "[]"}, {"value": "7"}, {"key": "ada", "value": None}]"#;

const BINARY: &str = r#"[
    {"key": b"\xff\n", "value": bytes(range(256)) * 20, "headers": [("a", b"\x80")]}, {"value": b""}]"#;

const VALUES: &str = r#"[b"\n\x03ada\x10\xc8\x01", b"", b" "]"#;

const FIELDS: &str = "--from-option fields=key,value,headers,offset --to-option fields=headers,key,value";

#[tokio::test]
async fn a_copy_between_topics_is_exact() -> Result<()> {
    let broker = KafkaBroker::shared().await?;
    let shell = Shell::start(&[])?;

    let cases = [
        (TEXT, FIELDS, "--calls -- echo"),
        (TEXT, FIELDS, "--text -- copy"),
        (BINARY, FIELDS, "--binary --key offset -- echo"),
        (VALUES, "", "--binary -- copy"),
        (VALUES, "", "--binary --calls -- echo"),
    ];
    for (number, (records, fields, arguments)) in cases.into_iter().enumerate() {
        let [input, output] = ["in", "out"].map(|side| broker.topic(&format!("{side}-{number}")));
        broker.python(&format!("create({input:?}); create({output:?}); send({input:?}, {records})"))?;

        let address = broker.address();
        let said = shell.run(&format!(
            "millrace run probe.wasm --from kafka://{address}/{input} --from-option stop=latest \
             --to kafka://{address}/{output} --to-option guarantee=at-least-once {fields} {arguments} 2>&1"
        ))?;
        assert_eq!(said.contains("without keys"), fields.is_empty(), "{said}");

        let read = |topic| {
            broker.python(&format!("answer([repr((r.key(), r.value(), r.headers())) for r in records({topic:?})])"))
        };
        assert_eq!(read(&output)?, read(&input)?, "{arguments}");
    }

    let topics = ["in", "out"].map(|name| broker.topic(name));
    broker.python(&format!("for topic in {topics:?}: create(topic)"))?;
    let [input, output] = topics.map(|topic| format!("kafka://{}/{topic}", broker.address()));
    let args = ["--from", &input, "--to", &output, "--to-option", "guarantee=at-least-once", "--", "copy"];
    shell.write("jobs.toml", format!("owner = 'test'\n[jobs.copy]\nbundle = 'probe.wasm'\nargs = {args:?}"))?;
    assert!(shell.run("millrace apply -f jobs.toml 2>&1")?.contains("without keys"));
    Ok(())
}

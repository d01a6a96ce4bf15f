//! Tests and previews of code through REST, and the verdicts of the trial before its upgrade.

use anyhow::Result;
use millrace_client::api::{PreviewVerdict, TestResult, VersionPreview};
use millrace_tests::repository;

use super::shell::Shell;

const CURL: &str = "curl -sS --fail-with-body $URL/deployments/app";

const RECORDS: &str = r#"{"k":"a","at":9}
{"k":"bad","at":9}
not JSON
{"k":"a","at":1}
"#;

/// Its only function that can fail comes after the last operator with state.
const SOURCE: &str = r#"import { application, native } from "millrace";

export const functions = application((env, args) => {
  const rejected = args.get("reject").split(",");
  env
    .read(native("stream", { name: "in" }), { uid: "in" })
    .keyBy()
    .fold((count = 0) => count + 1, { uid: "count" })
    .rebalance()
    .map(([word, count]) => {
      console.log(`saw ${word}`);
      if (rejected.includes(word)) throw new Error(`no ${word}`);
      return `${word} ${count}`;
    })
    .write(native("stream", { name: "out" }), { uid: "out" });
});
"#;

const JOIN: &str = "
    CREATE TABLE orders (item STRING, n INT) WITH ('connector' = 'stream', 'stream' = 'orders', 'format' = 'json');
    CREATE TABLE prices (item STRING, cents INT) WITH ('connector' = 'stream', 'stream' = 'prices', 'format' = 'json');
    CREATE TABLE bills (cents INT) WITH ('connector' = 'filesystem', 'path' = 'files://bills', 'format' = 'parquet');
    INSERT INTO bills SELECT n * cents FROM orders JOIN prices ON orders.item = prices.item";

fn probe(options: &str) -> String {
    format!("-F code=@probe.wasm -F args='--from stream:in --to stream:out {options}'")
}

fn test(shell: &Shell, form: &str) -> Result<TestResult> {
    Ok(serde_json::from_str(&shell.run(&format!("{CURL}/test {form}"))?)?)
}

fn preview(shell: &Shell, form: &str) -> Result<VersionPreview> {
    Ok(serde_json::from_str(&shell.run(&format!("{CURL}/preview {form}"))?)?)
}

/// Posts records, and waits until the output contains a text.
fn post(shell: &Shell, records: &str, expected: &str) -> Result<()> {
    shell.write("records", records)?;
    shell.run("curl -sf --data-binary @records $URL/streams/in")?;
    shell.run(&format!("until curl -sf $URL/streams/out | grep '{expected}'; do sleep 0.1; done"))?;
    Ok(())
}

#[test]
fn a_test_names_failed_records_and_checks_batches_and_stores_nothing() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("in", RECORDS)?;
    let run = |options: &str| test(&shell, &format!("{} -F input=@in", probe(options)));

    let counted = run("--key k -- count-exit")?;
    assert_eq!(counted.output[0].records, [r#"{"k":"a","n":1}"#, r#"{"k":"a","n":2}"#]);
    assert!(counted.errors[0].starts_with("record 2") && counted.errors[1].starts_with("record 3"), "{counted:?}");
    assert!(!counted.passed && counted.cpu_ms > 0 && counted.log[0].contains("cannot handle"), "{counted:?}");

    assert!(run("--batch-size 3 -- upper")?.passed);
    for options in ["--resident -- number", "--time at --window tumbling:2ms -- window"] {
        let errors = run(options)?.errors.concat();
        assert!(errors.contains("depends on how its input is divided"), "{options}: {errors}");
    }

    shell.write("in", "a\n\nb\n")?;
    assert_eq!(run("-- copy")?.output[0].records, ["a", "", "b"]);

    let to_table = "--from stream:in --to table:t --to-option \"schema=n INT\" -- copy";
    let misfit = test(&shell, &format!(r#"-F code=@probe.wasm -F args='{to_table}' -F input='{{"n": "many"}}'"#))?;
    assert!(!misfit.passed && misfit.errors[0].contains("does not fit the table"), "{misfit:?}");

    shell.run("echo pepper | millrace secret set salt")?;
    let isolated = test(&shell, &format!("{} -F input=x -F env=A=b -F 'env=S=${{secret:salt}}'", probe("-- system")))?;
    let variables = &isolated.output[0].records[0];
    assert!(variables.contains("A=b") && !variables.contains("pepper"), "{variables}");

    shell.fails(&format!("seq 10001 | {CURL}/test {} -F input=@- >&2", probe("-- copy")), "at most 10000 records")?;
    for list in ["jars", "jobs", "streams", "deployments"] {
        assert!(shell.run(&format!("curl -sf $URL/{list}"))?.contains(":[]"), "{list}");
    }
    Ok(())
}

#[test]
fn a_preview_compares_programs_on_recent_records() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.run(&format!("{CURL} {}", probe("-- copy")))?;
    assert_eq!(preview(&shell, &probe("-- upper"))?.verdict, PreviewVerdict::Unchecked);
    assert!(shell.run(&format!("{CURL} {}", probe("-- copy other")))?.contains("no record has checked"));

    post(&shell, "1\nbad", "bad")?;
    assert_eq!(preview(&shell, &probe("-- copy"))?.verdict, PreviewVerdict::Same);
    assert_eq!(preview(&shell, &probe("-- copy-exit"))?.verdict, PreviewVerdict::Fails);

    assert_eq!(preview(&shell, &probe("-- copy ${secret:a}"))?.verdict, PreviewVerdict::Unchecked);

    let changed = preview(&shell, &probe("-- upper"))?;
    assert_eq!(changed.sample[0].records, ["1", "bad"]);
    assert_eq!(changed.differences[0].removed, ["bad"]);
    assert_eq!(changed.differences[0].added, ["BAD"]);
    assert_eq!(shell.run("curl -sf $URL/streams/out")?, "1\nbad\n");

    let elsewhere = preview(&shell, &probe("-- copy").replace("stream:out", "stream:uot"))?;
    assert!(elsewhere.verdict == PreviewVerdict::Unchecked && elsewhere.notes.concat().contains("change (name)"));

    // A rollback from a misspelt stream would read the right one from its beginning.
    let misspelt = probe("-- copy").replace("stream:in", "stream:inn");
    assert_eq!(preview(&shell, &misspelt)?.verdict, PreviewVerdict::Unchecked);
    shell.fails(&format!("{CURL} {misspelt} >&2"), "no longer reads the stream")?;
    assert!(shell.run(&format!("{CURL} {misspelt} -F allow-non-restored-state=true"))?.contains("a second time"));
    Ok(())
}

#[test]
fn a_program_that_cannot_start_never_replaces_one_that_can() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.run("echo pepper | millrace secret set salt")?;
    // A trial could not tell: the job has a secret, and has had no records.
    let form = |options: &str| format!("{} -F 'env=S=${{secret:salt}}'", probe(options));

    // Without an argument, the program panics before it reads.
    shell.fails(&format!("{CURL} {} >&2", form("")), "before it read any record")?;
    shell.run(&format!("{CURL} {}", form("-- copy")))?;
    for other_setting in ["", "-F parallelism=2"] {
        shell.fails(&format!("{CURL} {} {other_setting} >&2", form("")), "index out of range")?;
    }
    post(&shell, "still there", "still there")?;

    let with_test_value = preview(&shell, &format!("{} -F env=S=test", probe("-- copy")))?;
    assert_eq!(with_test_value.verdict, PreviewVerdict::Same);
    Ok(())
}

#[test]
fn source_that_fails_on_one_more_record_is_previewed_and_rejected() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.run("millrace runtimes build javascript")?;
    shell.write("app.js", SOURCE)?;
    let form =
        |words: &str| format!("-F code=@app.js -F args='--reject {words}' -F option=execution.failed-records=skip");
    shell.run(&format!("{CURL} {}", form("ale")))?;
    post(&shell, "tea\nale\nrum", "rum 1")?;

    let repaired = preview(&shell, &form("gin"))?;
    assert_eq!(repaired.differences[0].added, ["ale 1"]);
    assert_eq!(repaired.new.log.len(), 3);

    assert_eq!(preview(&shell, &form("ale,rum"))?.verdict, PreviewVerdict::Fails);
    shell.fails(&format!("{CURL} {} >&2", form("ale,rum")), "records that the old one accepts")?;

    shell.run(&format!("{CURL} {}", form("ale,gin")))?;
    post(&shell, "rum", "rum 2")
}

#[test]
fn a_rust_bundle_is_tested_to_the_end_of_its_windows() -> Result<()> {
    let shell = Shell::start(&[])?;
    let code = format!("-F code=@'{}'", repository::bundle("wordcount")?.display());

    let mut result =
        test(&shell, &format!("{code} -F args='--input files://a --output files://b' -F input='to be to'"))?;
    result.output[0].records.sort();
    assert_eq!(result.output[0].records, ["be,1", "to,2"]);
    Ok(())
}

#[test]
fn a_sql_script_is_tested_and_previewed_with_two_sources() -> Result<()> {
    let shell = Shell::start(&[])?;
    shell.write("query.sql", JOIN)?;
    let code = "-F code=@query.sql";
    shell.write("orders", r#"{"item": "tea", "n": 2}"#)?;
    shell.write("prices", r#"{"item": "tea", "cents": 70}"#)?;

    shell.fails(&format!("{CURL}/test {code} -F input=@orders >&2"), "input.prices")?;
    let result = test(&shell, &format!("{code} -F input.orders=@orders -F input.prices=@prices"))?;
    assert_eq!(result.output[0].records, [r#"{"cents":140}"#]);

    assert!(result.notes.concat().contains("would accept these records"), "{result:?}");

    let errors = test(&shell, &format!("{code} -F input.orders=tea"))?.errors.concat();
    assert!(errors.contains("cannot be read") && !errors.contains("CONTRACT"), "{errors}");

    shell.run(&format!("{CURL} {code}"))?;
    shell.run("for name in orders prices; do curl -sf --data-binary @$name $URL/streams/$name; done")?;
    assert!(shell.run("millrace deploy app query.sql")?.contains("unchanged"));
    shell.write("query.sql", JOIN.replace('*', "+"))?;
    shell.run(&format!("while {CURL}/preview {code} | grep unchecked; do sleep 0.5; done"))?;
    assert_eq!(preview(&shell, code)?.differences[0].added, [r#"{"cents":72}"#]);
    Ok(())
}

//! What `CREATE TABLE` refuses, and what a table's identity depends on.

use sql_scalar::{Settings, Type};

use crate::harness::table;

const KAFKA: &str = "kafka properties.bootstrap.servers=a:1 format=json";
const JDBC: &str = "jdbc url=jdbc:postgresql://a/b table-name=c";

#[test]
fn a_refusal_names_the_option_and_a_remedy() {
    for (connector, options, subject, remedy) in [
        ("kafak", "", "connector", "did you mean 'kafka'?"),
        ("filesystem", "paths=/a format=csv", "paths", "needs the option 'path'"),
        ("filesystem", "path=/a format=csv header=true", "header", "did you mean 'csv.header'?"),
        ("filesystem", "path=hdfs://a format=csv", "path", "s3://"),
        (KAFKA, "topic=a scan.startup.mod=timestamp", "scan.startup.mod", "'scan.startup.mode'?"),
        (KAFKA, "topic=a scan.startup.timestamp-millis=1", "scan.startup.timestamp-millis", "= 'timestamp'"),
        (KAFKA, "topic-pattern=a[0-9]", "topic-pattern", "no operators but"),
        (KAFKA, "topic=a key.format=json key.fields=nubmer", "key.fields", "did you mean 'number'?"),
        (JDBC, "password=hunter2", "password", "${secret:NAME}"),
        ("jdbc", "url=jdbc:mysql://a:hunter2@b/c", "url", "only PostgreSQL"),
        ("datagen", "fields.number.min=5 fields.number.max=4", "fields.number.max", "at least"),
        ("upsert-kafka", "", "connector", "PRIMARY KEY"),
    ] {
        let error = sql_tables::check(&table(&[("number", Type::Int)], &format!("connector={connector} {options}")))
            .unwrap_err();
        assert_eq!(error.subject.as_deref(), Some(subject), "{error:?}");
        assert!(error.message.contains(remedy) && !error.message.contains("hunter2"), "{error:?}");
    }
}

#[test]
fn the_identity_follows_the_data_and_not_the_way_to_it() {
    let identity = |options: &str| {
        let table = table(&[("number", Type::Int)], &format!("connector={options}"));
        sql_tables::source(&table, &Settings::default()).unwrap().endpoint.identity
    };
    assert_eq!(identity(JDBC), identity("jdbc url=jdbc:postgresql://z:1/b?sslmode=require table-name=c username=u"));
    assert_ne!(identity(JDBC), identity("jdbc url=jdbc:postgresql://a/other table-name=c"));
    assert_ne!(identity(&format!("{KAFKA} topic=a")), identity(&format!("{KAFKA} topic=b")));
}

#[test]
fn each_name_of_kafkas_offset_reset_chooses_the_start() {
    for (reset, start) in [("LATEST", "latest"), ("largest", "latest"), ("end", "latest"), ("smallest", "earliest")] {
        let table =
            table(&[("number", Type::Int)], &format!("connector={KAFKA} topic=a properties.auto.offset.reset={reset}"));
        let options = sql_tables::source(&table, &Settings::default()).unwrap().endpoint.connector.options;
        assert_eq!(serde_json::from_str::<serde_json::Value>(&options).unwrap()["start"], start, "{reset}");
    }
}

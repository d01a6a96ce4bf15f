//! The manual of the connectors.

use crate::describe::{ConnectorDescription, OptionDescription, connectors};

const BEGIN: &str = "\
# Connectors

This page lists every built-in source, operator and sink with its options. How you set an option depends on the
interface:

| interface | how to set an option |
| --- | --- |
| an SDK | by name, as in Rust's `FileSource::csv(paths, columns).option(\"delimiter\", \";\")` |
| `millrace.toml` | in the node's `options`, as in the example below |
| [`millrace mirror`](mirror.md) | with `--source KEY=VALUE` or `--sink KEY=VALUE` |
| SQL | in the `WITH` clause, which uses [Flink's option names](../sql/tables.md) instead of those on this page |

A job that consists only of connectors needs no code. This complete `millrace.toml` copies JSON lines from one
directory to another:

```toml
[application]
name = \"archive\"
version = \"1.0.0\"

[graph]
name = \"archive\"

[graph.nodes.events]
native-source = { connector = \"file\", options = { paths = [\"/data/in\"], format = \"json-lines\" } }

[graph.nodes.parts]
native-sink = { connector = \"file\", options = { path = \"/data/out\" } }

[[graph.edges]]
from = \"events\"
to = \"parts\"
partitioning = \"forward\"
format = \"json\"  # the format that the source emits: raw, json or fields
```

When you submit an application, Millrace validates the options and checks that the external services are reachable.
Local paths must be inside a directory that the cluster allows with `--file-root DIR`.

Job graphs never contain passwords or keys. Store them with [`millrace secret set`](../start/hosted.md#secrets), and
refer to them by name: `{ secret = \"kafka-password\" }`. For the `default` tenant, each machine can provide the secret
instead, either as a file of that name in the `secrets.dir` directory (as Kubernetes mounts secrets) or as the
environment variable `MILLRACE_SECRET_KAFKA_PASSWORD`. See [access.md](access.md) for passwords,
certificates and proxies for Kafka and HTTP.

<!-- Generated from the types of the options by `millrace connectors`. -->
";

/// Returns the manual of all connectors, in Markdown.
pub fn manual() -> String {
    let sections = connectors().into_iter().map(|connector| section(&connector));
    sections.fold(BEGIN.to_owned(), |page, section| page + &section)
}

fn section(connector: &ConnectorDescription) -> String {
    let ConnectorDescription { kind, name, description, options } = connector;
    let begin = format!("\n## The {kind} `{name}`\n{description}\n");
    if options.is_empty() {
        return begin + "\nIt has no options.\n";
    }
    let rows = options.iter().map(row);
    begin + "\n| option | value | default | meaning |\n| --- | --- | --- | --- |\n" + &rows.collect::<String>()
}

fn row(option: &OptionDescription) -> String {
    let OptionDescription { name, kind, choices, default, required, description } = option;
    let listed = choices.iter().map(|choice| format!("`{}`", choice.value)).collect::<Vec<_>>().join(", ");
    let value = match kind.as_str() {
        _ if choices.is_empty() => kind.clone(),
        "list" => format!("list of {listed}"),
        _ => listed,
    };
    let default = match default.as_deref() {
        Some("") => "empty".to_owned(),
        Some(default) => format!("`{default}`"),
        None if *required => "required".to_owned(),
        None => String::new(),
    };
    let described = choices.iter().filter(|choice| !choice.description.is_empty());
    let described = described.map(|choice| format!("<br>`{}`: {}", choice.value, choice.description));
    let meaning = format!("{description}{}", described.collect::<String>());

    // A bar ends a cell even inside a code span.
    let cells = [format!("`{name}`"), value, default, meaning].map(|cell| cell.replace('|', "\\|"));
    format!("| {} |\n", cells.join(" | "))
}

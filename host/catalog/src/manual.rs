//! The manual of the connectors.

use crate::describe::{ConnectorDescription, OptionDescription, connectors};

const BEGIN: &str = "\
# Connectors

The sources, operators and sinks that Millrace includes, with all their options. In an application, set an option by its name,
`FileSource::csv(paths, columns).option(\"delimiter\", \";\")`. A job of connectors alone needs no code. This is its whole
`millrace.toml`:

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
format = \"json\"  # the source's: raw, json or fields
```

Millrace checks options when the application is submitted, and also whether services can be reached. Files and folders have to be
in a folder that the cluster allows (`--file-root DIR`). Graphs never contain passwords and keys. An option refers to a secret by
name, `{ secret = \"kafka-password\" }`, which [`millrace secret set`](../start/hosted.md#secrets) stores. For the tenant
`default`, each machine may provide it instead: as a file of that name in the folder
`secrets.dir`, the way Kubernetes mounts secrets, or as the environment variable `MILLRACE_SECRET_KAFKA_PASSWORD`.
[kafka-access.md](kafka-access.md) explains passwords, certificates and proxies for Kafka and HTTP.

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
    format!("| `{name}` | {value} | {default} | {description}{} |\n", described.collect::<String>())
}

//! The job of a program that runs on its own: a source, the program and a sink, all taken from the run's arguments.

use millrace_connector_registry::{sink, source};
use millrace_graph::{Format, GuestCode, NativeConnector, NodeKind, Partitioning, StreamEdge, StreamGraph, StreamNode};
use millrace_types::{Failure, FailureKind, NodeId};

use super::endpoints::{Side, connector_of};
use super::kafka_fields::keep_nulls;

/// Separates Millrace's options from the program's own arguments.
const SEPARATOR: &str = "--";

const ENDPOINT_FLAGS: [&str; 4] = ["--from", "--from-option", "--to", "--to-option"];

/// Without `--to`, the records go to the client.
const DEFAULT_OUTPUT: &str = "collect:";

fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(FailureKind::InvalidApplication, message)
}

/// A run's arguments, divided between the connectors and the program adapter.
#[derive(Default)]
struct Wiring<'a> {
    /// Each of [`ENDPOINT_FLAGS`] that was given, with its value.
    endpoints: Vec<(&'a str, &'a str)>,
    program_options: Vec<&'a str>,
}

impl<'a> Wiring<'a> {
    fn parse(args: &'a [String]) -> Result<Self, Failure> {
        let mut wiring = Self::default();
        let mut words = args.iter().map(String::as_str).peekable();

        while let Some(word) = words.next_if(|word| *word != SEPARATOR) {
            let (flag, value) = word.split_once('=').map_or((word, None), |(flag, value)| (flag, Some(value)));
            if flag == "--attach" {
                return Err(invalid("--attach is an option of the command line, not of a job").with_remedy(
                    "upload the files together with the program, as in `curl -F jarfile=@PROGRAM -F file=@PATH`",
                ));
            }
            if flag == "--env" {
                return Err(invalid("--env is an option of the command line, not of a job")
                    .with_remedy("put the variables in the field `env`, beside the job's arguments"));
            }
            if !ENDPOINT_FLAGS.contains(&flag) {
                wiring.program_options.push(word);
                continue;
            }

            let value =
                value.or_else(|| words.next_if(|next| !next.starts_with("--"))).filter(|value| !value.is_empty());
            wiring.endpoints.push((flag, value.ok_or_else(|| invalid(format!("{flag} needs a value")))?));
        }

        wiring.program_options.extend(words);
        Ok(wiring)
    }

    fn values(&self, flag: &str) -> Vec<&'a str> {
        self.endpoints.iter().filter(|(given, _)| *given == flag).map(|(_, value)| *value).collect()
    }

    fn connector(&self, side: Side) -> Result<NativeConnector, Failure> {
        let flag = side.flag();
        let endpoint = match self.values(flag)[..] {
            [endpoint] => endpoint,
            [] if side == Side::To => DEFAULT_OUTPUT,
            [] => {
                return Err(invalid("this is a WASI program, and the run does not say what it reads").with_remedy(
                    "add --from INPUT and --to OUTPUT, such as --from stream:orders --to stream:results",
                ));
            }
            _ => return Err(invalid(format!("{flag} is given twice, but a program has one input and one output"))),
        };

        let mut connector = connector_of(side, endpoint, &self.values(&format!("{flag}-option"))).map_err(invalid)?;
        keep_nulls(&mut connector);
        Ok(connector)
    }
}

/// Returns the graph of a job that runs the program `component`.
pub(crate) fn job_graph(name: &str, component: &str, args: &[String]) -> Result<StreamGraph, Failure> {
    let wiring = Wiring::parse(args)?;
    let input = wiring.connector(Side::From)?;
    let output = wiring.connector(Side::To)?;

    let is_loop = wiring.values("--from") == wiring.values("--to") && input.connector == "stream";
    if is_loop {
        return Err(invalid("the program would read its own output").with_remedy("give --to another stream"));
    }

    let input_format = source(&input)?.format();
    let writer = sink(&output)?;
    let output_format = [Format::Raw, Format::Json, Format::Fields].into_iter().find(|format| writer.accepts(*format));
    let output_format = output_format.unwrap_or(Format::Json);
    let edge = |source: u32, format| StreamEdge {
        source: NodeId(source),
        source_port: 0,
        target: NodeId(source + 1),
        target_port: 0,
        partitioning: Partitioning::Forward,
        format,
    };

    let config = serde_json::Value::from(wiring.program_options).to_string();
    let code = GuestCode { component: Some(component.to_owned()), function: String::new(), config };
    let nodes = vec![
        StreamNode { name: input.connector.clone(), ..StreamNode::new("input", NodeKind::NativeSource(input)) },
        StreamNode { name: component.to_owned(), ..StreamNode::new("program", NodeKind::Operator(code)) },
        StreamNode { name: output.connector.clone(), ..StreamNode::new("output", NodeKind::NativeSink(output)) },
    ];
    Ok(StreamGraph { name: name.to_owned(), nodes, edges: vec![edge(0, input_format), edge(1, output_format)] })
}

/// Returns the arguments of a program after an upgrade. New ones that begin with `--` replace only the program's own.
pub(crate) fn upgraded_args(old: &[String], new: Vec<String>) -> Vec<String> {
    if new.first().is_none_or(|first| first != SEPARATOR) {
        return new;
    }
    old.iter().take_while(|word| *word != SEPARATOR).cloned().chain(new).collect()
}

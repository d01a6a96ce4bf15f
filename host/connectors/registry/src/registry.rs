//! Finds connectors by name, and parses their options.

use millrace_connector_api::{ConnectorError, Entry, OperatorConnector, SinkConnector, SourceConnector};
use millrace_connector_guest::JobComponents;
use millrace_graph::NativeConnector;

use crate::list::entries;

/// Maximum length of an unknown name in an error, in characters.
const NAME_CHARS_MAX: usize = 80;

fn find<C: ?Sized>(
    kind: &'static str,
    list: &[&Entry<C>],
    connector: &NativeConnector,
) -> Result<Box<C>, ConnectorError> {
    let name = connector.connector.as_str();
    let Some(entry) = list.iter().find(|entry| entry.name == name) else {
        let known = list.iter().map(|entry| entry.name).collect::<Vec<_>>().join(", ");
        return Err(ConnectorError::UnknownConnector {
            kind,
            name: name.chars().take(NAME_CHARS_MAX).collect(),
            known,
        });
    };
    (entry.read)(&connector.options)
}

/// Returns the source with this name and these options.
///
/// # Errors
/// If there is no such source, or the options are wrong.
pub fn source(connector: &NativeConnector) -> Result<Box<dyn SourceConnector>, ConnectorError> {
    find("source", &entries(|list| list.sources), connector)
}

/// Returns the operator with this name and these options.
///
/// # Errors
/// As for [`source`].
pub fn operator(connector: &NativeConnector) -> Result<Box<dyn OperatorConnector>, ConnectorError> {
    find("operator", &entries(|list| list.operators), connector)
}

/// Returns the sink with this name and these options.
///
/// # Errors
/// As for [`source`].
pub fn sink(connector: &NativeConnector) -> Result<Box<dyn SinkConnector>, ConnectorError> {
    let sinks = entries(|list| list.sinks);
    let committer = connector.committed_sink().and_then(|sink| find("sink", &sinks, &sink).ok()?.committer());
    committer.map_or_else(|| find("sink", &sinks, connector), Ok)
}

/// Returns a source of a job, with its code if it runs as a guest.
///
/// # Errors
/// As for [`source`], and if the code cannot be loaded.
pub async fn source_with_code(
    connector: &NativeConnector,
    job: &JobComponents<'_>,
) -> Result<Box<dyn SourceConnector>, ConnectorError> {
    millrace_connector_guest::source(connector, job).await?.map_or_else(|| source(connector), Ok)
}

/// Returns a sink of a job, with its code if it runs as a guest.
///
/// # Errors
/// As for [`source_with_code`].
pub async fn sink_with_code(
    connector: &NativeConnector,
    job: &JobComponents<'_>,
) -> Result<Box<dyn SinkConnector>, ConnectorError> {
    millrace_connector_guest::sink(connector, job).await?.map_or_else(|| sink(connector), Ok)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_connector_api::{AccessPolicy, Endpoints, FileRoots};
    use millrace_graph::Format;
    use millrace_types::{Failure, FailureKind};

    use super::*;

    #[derive(Clone, Copy)]
    enum Kind {
        Source,
        Sink,
        Operator,
    }

    async fn check(kind: Kind, connector: &NativeConnector, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        match kind {
            Kind::Source => source(connector)?.check(policy).await,
            Kind::Sink => sink(connector)?.check(policy).await,
            Kind::Operator => operator(connector)?.check(policy),
        }
    }

    fn connector(name: &str, options: &str) -> NativeConnector {
        NativeConnector { connector: name.to_owned(), options: options.to_owned() }
    }

    #[tokio::test]
    async fn unknown_connectors_are_refused_with_those_that_there_are() {
        let policy = AccessPolicy::none();
        for (kind, name, known) in [
            (Kind::Source, "kafak", "datagen, file, "),
            (Kind::Source, "print", "datagen, file, "),
            (Kind::Sink, "datagen", "collect, discard, file, "),
            (Kind::Operator, "file", "http-lookup"),
        ] {
            let failure = Failure::from(check(kind, &connector(name, "{}"), &policy).await.unwrap_err());
            assert_eq!(failure.kind, FailureKind::InvalidApplication);
            assert!(failure.message.contains(name) && failure.remedy.unwrap().contains(known), "{}", failure.message);
        }
    }

    #[tokio::test]
    async fn options_and_paths_are_checked_at_submission() {
        let temp = tempfile::tempdir().unwrap();
        let origins = Endpoints::none().naming(["http://127.0.0.1:8080"]).unwrap();
        let policy =
            AccessPolicy { files: FileRoots::only([temp.path()]).unwrap(), endpoints: origins, ..AccessPolicy::none() };
        let inside = temp.path().join("not/yet").display().to_string();
        let check = async |kind, name, options: &str| check(kind, &connector(name, options), &policy).await;
        for name in ["print", "discard", "collect"] {
            check(Kind::Sink, name, "").await.unwrap();
            let error = check(Kind::Sink, name, r#"{"x": 1}"#).await.unwrap_err().to_string();
            assert!(error.contains("no option \"x\"; it has no options"), "{error}");
        }
        check(Kind::Source, "datagen", r#"{"rows": null}"#).await.unwrap();
        check(Kind::Source, "file", &format!(r#"{{"paths": ["{inside}", "{inside}/*.csv"]}}"#)).await.unwrap();
        check(Kind::Sink, "file", &format!(r#"{{"path": "{inside}"}}"#)).await.unwrap();
        let lookup = async |url: &str| check(Kind::Operator, "http-lookup", &format!(r#"{{"url": "{url}"}}"#)).await;
        lookup("http://127.0.0.1:8080/{}").await.unwrap();
        assert!(matches!(lookup("http://127.0.0.1:8081/{}").await, Err(ConnectorError::NotGranted { .. })));
        for path in ["/etc", "/none", "/etc/*"] {
            let source = check(Kind::Source, "file", &format!(r#"{{"paths": ["{path}"]}}"#)).await;
            let sink = check(Kind::Sink, "file", &format!(r#"{{"path": "{path}"}}"#)).await;
            for result in [source, sink] {
                assert!(matches!(result, Err(ConnectorError::OutsideRoots { .. })), "{path}: {result:?}");
            }
        }
    }

    #[test]
    fn formats_follow_from_the_options() {
        for (options, format) in [("lines", Format::Raw), ("csv", Format::Fields), ("json-lines", Format::Json)] {
            let options = format!(r#"{{"paths": ["/a"], "format": "{options}"}}"#);
            assert_eq!(source(&connector("file", &options)).unwrap().format(), format);
        }
        let lookup = connector("http-lookup", r#"{"url": "http://a/{}", "format": "fields"}"#);
        let lookup = operator(&lookup).unwrap();
        assert_eq!((lookup.accepts(), lookup.format()), (Format::Fields, Format::Json));
        assert!(!sink(&connector("print", "")).unwrap().accepts(Format::Fields));
        assert!(sink(&connector("collect", "")).unwrap().accepts(Format::Fields));
    }
}

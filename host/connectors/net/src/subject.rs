//! Chooses the schema that a sink writes: the latest one of its subject, or else the sink's own, which it registers.

use millrace_connector_api::ConnectorError;
use millrace_formats::avro::Fit;
use millrace_formats::schema::{Language, Schema};
use millrace_formats::typed::RowType;

use crate::registry::Registry;

const UNFIT_REMEDY: &str = "make the columns match the schema, or choose another \"subject\". An added column must \
                            be nullable, and also be in the option \"schema\" if that is set";

/// Where a registry has the schema.
#[derive(Clone, Copy)]
pub struct Subject<'a> {
    pub name: &'a str,
    /// The schema to use if the subject has none, or if its latest one cannot hold `rows`.
    pub own: Option<&'a str>,
    pub rows: Option<&'a RowType>,
    /// Whether `own` is registered. A mere check of the options leaves the registry as it is.
    pub registers: bool,
}

#[derive(Debug, PartialEq, Eq)]
enum Choice {
    Latest,
    /// The latest schema holds only some rows. It serves if the registry does not take the sink's own.
    PreferOwn,
    /// With the reason why the latest schema holds no row.
    Own(String),
    Neither(String),
}

impl Subject<'_> {
    /// Returns the schema with its id. The id is 0 for a schema that has yet to be registered.
    pub(crate) async fn schema(
        self,
        registry: &Registry,
        language: &Language,
    ) -> Result<(u32, Schema), ConnectorError> {
        let unusable = |reason: String| ConnectorError::Service {
            message: format!("values cannot be written with the schemas of \"{}\": {reason}", self.name),
            remedy: "register a schema of this format under the subject, or choose another \"subject\"",
        };
        let text = self.own.unwrap_or_default();
        let own = self.own.map(|text| Schema::parse(language, [("schema", text)]));

        let (id, latest) = registry.newest(self.name).await?;
        let Some(id) = id else {
            let first = own.unwrap_or(latest).map_err(unusable)?;
            return Ok((self.register(registry, text).await?, first));
        };

        let latest = latest.map_err(unusable)?;
        let own = own.and_then(Result::ok);
        let choice = self.rows.map_or(Choice::Latest, |rows| choose(&latest, own.as_ref(), rows));
        match (choice, own) {
            (Choice::Neither(reason), _) => Err(self.unfit(&reason)),
            (Choice::Own(reason), Some(own)) => {
                if !self.registers && registry.would_refuse(self.name, text).await {
                    return Err(self.unfit(&format!("{reason}. A schema with these columns is incompatible with it")));
                }
                let registered = self.register(registry, text).await;
                let id = registered
                    .map_err(|error| self.unfit(&format!("{reason}. Registering another one failed: {error}")))?;
                Ok((id, own))
            }
            (Choice::PreferOwn, Some(own)) => match self.register(registry, text).await {
                Ok(new_id) => Ok((new_id, own)),
                Err(_) => Ok((id, latest)),
            },
            _ => Ok((id, latest)),
        }
    }

    async fn register(self, registry: &Registry, text: &str) -> Result<u32, ConnectorError> {
        if self.registers { registry.register(self.name, text).await } else { Ok(0) }
    }

    fn unfit(self, reason: &str) -> ConnectorError {
        let message = format!("the latest schema of \"{}\" cannot hold the sink's columns: {reason}", self.name);
        ConnectorError::Service { message, remedy: UNFIT_REMEDY }
    }
}

fn choose(latest: &Schema, own: Option<&Schema>, rows: &RowType) -> Choice {
    let Some(latest) = latest.as_avro() else { return Choice::Latest };
    let own = own.and_then(Schema::as_avro);
    let own_fit = own.and_then(|own| own.fit(rows).ok()).filter(|fit| fit.unfilled_field.is_none());

    // A schema with another name is someone else's design, and stays for as long as it holds any row.
    let has_same_name = own.is_some_and(|own| own.name() == latest.name());
    match (latest.fit(rows), own_fit) {
        (Err(reason), None) => Choice::Neither(reason),
        (Err(reason), Some(_)) => Choice::Own(reason),
        (Ok(Fit { unfilled_field: Some(name), .. }), Some(_)) => {
            Choice::Own(format!("it requires the field \"{name}\""))
        }
        (Ok(fit), Some(own_fit)) if has_same_name && own_fit.restrictions < fit.restrictions => Choice::PreferOwn,
        // An application's records may have more fields than it has declared.
        (Ok(_), _) => Choice::Latest,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_test_http::{Server, response};
    use serde_json::{Value, json};

    use super::*;

    fn record(name: &str, types: &Value) -> Value {
        let fields = types.as_object().unwrap().iter().map(|(name, of)| json!({ "name": name, "type": of }));
        json!({ "type": "record", "name": name, "fields": fields.collect::<Vec<_>>() })
    }

    fn parsed(name: &str, types: &Value) -> Schema {
        Schema::parse(&Language::Avro, [("schema", record(name, types).to_string().as_str())]).unwrap()
    }

    #[test]
    fn the_latest_schema_stays_unless_the_columns_need_another() {
        let list = |types: Value| json!({ "a": { "type": "array", "items": ["null", record("Item", &types)] } });
        for (columns, latest, own, expected) in [
            ("a INT", json!({ "a": "long", "b": ["null", "int"] }), json!({ "a": "int" }), "Latest"),
            ("a INT, b INT", json!({ "a": "int" }), json!({ "a": "int", "b": "int" }), "Own"),
            ("a INT, b INT", json!({ "a": "int" }), json!({ "a": "int" }), "Neither"),
            ("a INT", json!({ "a": "int", "b": "int" }), json!({ "a": "int" }), "Own"),
            ("a BOOLEAN", json!({ "a": "double" }), json!({ "a": "boolean" }), "Own"),
            ("a ARRAY<ROW<y INT>>", list(json!({ "x": "int" })), list(json!({ "y": "int" })), "Own"),
            ("a BIGINT", json!({ "a": "int" }), json!({ "a": "long" }), "PreferOwn"),
            ("a INT", json!({ "a": "int" }), json!({ "a": ["null", "int"] }), "PreferOwn"),
        ] {
            let rows: RowType = columns.parse().unwrap();
            let own = parsed("Row", &own);
            let choice = choose(&parsed("Row", &latest), Some(&own), &rows);
            assert!(format!("{choice:?}").starts_with(expected), "{columns} in {latest}: {choice:?}");
            assert_ne!(choose(&parsed("Foreign", &latest), Some(&own), &rows), Choice::PreferOwn);
        }
    }

    /// Opens a sink with a new column. The registry gives these answers after the latest schema.
    async fn add_column(registers: bool, answers: [(&str, &str); 2]) -> Result<u32, String> {
        let latest = json!({ "id": 1, "schema": record("Row", &json!({ "a": "int" })).to_string() });
        let [second, third] = answers.map(|(status, body)| response(status, body));
        let server = Server::answering([response("200 OK", &latest.to_string()), second, third]).await;
        let options = serde_json::from_value(json!({ "url": server.origin })).unwrap();
        let registry = Registry::open(&options, Language::Avro, &server.policy()).await.unwrap();

        let own = record("Row", &json!({ "a": "int", "b": "int" })).to_string();
        let rows: RowType = "a INT, b INT".parse().unwrap();
        let subject = Subject { name: "t-value", own: Some(&own), rows: Some(&rows), registers };
        let chosen = subject.schema(&registry, &Language::Avro).await;
        chosen.map(|(id, _)| id).map_err(|error| error.to_string())
    }

    #[tokio::test]
    async fn a_new_column_gets_a_new_version_unless_that_is_incompatible() {
        let registered = ("200 OK", r#"{"id": 2}"#);
        let incompatible = ("200 OK", r#"{"is_compatible": false}"#);
        let unknown = ("404 Not Found", r#"{"error_code": 40403}"#);
        let conflict = ("409 Conflict", r#"{"error_code": 409, "message": "incompatible"}"#);

        assert_eq!(add_column(true, [registered, unknown]).await, Ok(2));
        assert_eq!(add_column(false, [incompatible, registered]).await, Ok(0));
        for (registers, answer) in [(false, incompatible), (true, conflict)] {
            let error = add_column(registers, [answer, unknown]).await.unwrap_err();
            assert!(error.contains("no field \"b\"") && error.contains("incompatible"), "{error}");
        }
    }
}

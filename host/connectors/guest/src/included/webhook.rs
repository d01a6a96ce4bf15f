//! The options of the sink `webhook`.

use std::num::NonZeroUsize;

use millrace_connector_api::secret_text::SecretText;
use millrace_connector_net::http_headers::Headers;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::broker::Reaction;
use crate::spec::{Options, Place, Spec};

pub(crate) const NAME: &str = "webhook";

/// Posts text or JSON to a URL, at least once and in order. See the [reference](../reference/messaging.md#webhooks).
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct SinkOptions {
    /// The URL to post to. All or part of it may be a secret.
    url: SecretText,
    /// Headers to add to each request. `content-type` defaults to `application/json` for JSON bodies, and to
    /// `text/plain` otherwise.
    headers: Option<Headers>,
    /// Maximum number of JSON records to post as one array. By default, each record is sent in its own request.
    batch: Option<NonZeroUsize>,
    /// The JSON field to send as the `Idempotency-Key` header. Cannot be combined with `batch`.
    id_field: Option<String>,
    /// A secret with which to sign each request, as Standard Webhooks specifies: `${secret:NAME}`.
    signing_secret: Option<SecretText>,
    /// What to do if the server rejects a request with status 400, 409, 413 or 422.
    #[serde(default)]
    rejected: Reaction,
}

impl Options for SinkOptions {
    const NAME: &'static str = NAME;

    fn spec(self) -> Result<Spec, String> {
        let Self { url, headers, batch, id_field, signing_secret, rejected } = self;
        if batch.is_some() && id_field.is_some() {
            return Err(
                "\"id-field\" cannot be used with \"batch\", because records may be batched differently after a failure"
                    .to_owned(),
            );
        }
        let options = json!({ "is-batched": batch.is_some(), "id-field": id_field, "rejected": rejected });
        let mut secret_options = vec![("url", url)];
        secret_options.extend(signing_secret.map(|secret| ("signing-secret", secret)));
        Ok(Spec {
            secret_options,
            derives_keys: true,
            headers: Some(headers.unwrap_or_default()),
            rows_per_write: Some(batch.map_or(1, NonZeroUsize::get)),
            ..Spec::new(Place::Included, NAME, options)
        })
    }
}

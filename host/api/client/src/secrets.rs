//! The tenant's secrets, and the alerts that one of them signs.

use bytes::Bytes;
use reqwest::Method;

use crate::names::route;
use crate::transport::Call;
use crate::upload::Upload;
use crate::{Client, ClientError, api};

impl Client {
    /// `GET /secrets`: the names, never the values.
    pub async fn secrets(&self) -> Result<api::SecretList, ClientError> {
        self.transport.get("/secrets").await
    }

    /// `PUT /secrets/:name`.
    pub async fn set_secret(&self, name: &str, value: Bytes) -> Result<api::SecretStored, ClientError> {
        let route = route("secrets", name)?;
        let (upload, call) = (Upload::of_bytes(value, "application/octet-stream"), Call::new(Method::PUT, &route));
        upload.send(&self.transport, call, self.transport.silence_max(), |request| request).await
    }

    /// `DELETE /secrets/:name`.
    pub async fn remove_secret(&self, name: &str) -> Result<api::Empty, ClientError> {
        self.transport.delete(&route("secrets", name)?).await
    }

    /// `GET /alerts`.
    pub async fn alerts(&self) -> Result<api::AlertList, ClientError> {
        self.transport.get("/alerts").await
    }

    /// `PUT /alerts/webhook`.
    pub async fn set_webhook(&self, webhook: &api::Webhook) -> Result<api::Empty, ClientError> {
        self.transport.json(Call::new(Method::PUT, "/alerts/webhook"), webhook).await
    }
}

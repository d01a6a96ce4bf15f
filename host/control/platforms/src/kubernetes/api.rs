//! The requests to Kubernetes' API server.
//!
//! Invariant: the token and the authority are read for each request, because Kubernetes replaces their files.

use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use millrace_http::Tls;
use millrace_jobmanager::DriverError;
use reqwest::{Client, Method, RequestBuilder, StatusCode};
use serde_json::{Value, json};

use crate::answer::{self, Answer};

/// Where Kubernetes mounts the credentials of a pod's service account.
const ACCOUNT_FOLDER: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// A listing is read in pages.
const PODS_PER_PAGE: &str = "200";
const PAGES_MAX: usize = 50;

/// How to reach the API server.
#[derive(Debug, Clone)]
pub struct ApiAccess {
    pub url: String,
    pub namespace: String,
    /// The folder with the file `token`, and with `ca.crt` for HTTPS.
    pub credentials: PathBuf,
}

impl ApiAccess {
    /// Returns the access that Kubernetes gives this pod. An empty `namespace` stands for the pod's own.
    ///
    /// # Errors
    /// If this process is not in a pod with a service account.
    pub fn of_this_pod(namespace: &str) -> Result<Self, DriverError> {
        let variable = |name| {
            std::env::var(name).map_err(|_| {
                DriverError(format!("{name} is not set: a JobManager with the Kubernetes driver must run in a pod"))
            })
        };
        let (host, port) = (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
        let url =
            if host.contains(':') { format!("https://[{host}]:{port}") } else { format!("https://{host}:{port}") };
        let mut access = Self { url, namespace: namespace.to_owned(), credentials: ACCOUNT_FOLDER.into() };
        if namespace.is_empty() {
            access.namespace = access.read("namespace")?;
        }
        Ok(access)
    }

    /// The files are small and in memory, so this does not block.
    fn read(&self, name: &str) -> Result<String, DriverError> {
        let path = self.credentials.join(name);
        std::fs::read_to_string(&path).map(|text| text.trim().to_owned()).map_err(|error| {
            let path = path.display();
            DriverError(format!(
                "cannot read {path}: {error}; set automountServiceAccountToken in the JobManager's pod"
            ))
        })
    }
}

#[derive(Debug)]
pub(super) struct Api {
    access: ApiAccess,
    /// The authority, and the client that trusts it.
    client: Mutex<Option<(String, Client)>>,
}

impl Api {
    pub(super) fn new(access: ApiAccess) -> Result<Self, DriverError> {
        super::template::check_name("kubernetes.namespace", &access.namespace, 63)?;
        let api = Self { access, client: Mutex::default() };
        api.client()?;
        Ok(api)
    }

    fn client(&self) -> Result<Client, DriverError> {
        let is_secure = self.access.url.starts_with("https:");
        let authority = if is_secure { self.access.read("ca.crt")? } else { String::new() };
        let mut known = self.client.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, client)) = known.as_ref().filter(|(trusted, _)| *trusted == authority) {
            return Ok(client.clone());
        }
        let tls = if is_secure { Tls::trusting(authority.as_bytes()) } else { Ok(Tls::default()) };
        let client =
            answer::client(tls.map_err(|error| DriverError(format!("the service account's ca.crt: {error}")))?)?;
        *known = Some((authority, client.clone()));
        Ok(client)
    }

    /// Returns an owner reference to this pod's service account, whose token names it. An owner has to be in the
    /// namespace of what it owns.
    pub(super) fn service_account(&self) -> Result<Option<Value>, DriverError> {
        let token = self.access.read("token")?;
        let claims = token.split('.').nth(1).and_then(|claims| URL_SAFE_NO_PAD.decode(claims).ok());
        let claims: Value = claims.and_then(|claims| serde_json::from_slice(&claims).ok()).unwrap_or_default();
        let (namespace, account) = (&claims["kubernetes.io"]["namespace"], &claims["kubernetes.io"]["serviceaccount"]);
        let (name, uid) = (&account["name"], &account["uid"]);
        // `kubectl drain` refuses a pod without a controller.
        let owner = json!({"apiVersion": "v1", "kind": "ServiceAccount", "name": name, "uid": uid, "controller": true});
        Ok((*namespace == self.access.namespace && name.is_string() && uid.is_string()).then_some(owner))
    }

    fn request(&self, method: Method, path: &str) -> Result<RequestBuilder, DriverError> {
        let ApiAccess { url, namespace, .. } = &self.access;
        let request = self.client()?.request(method, format!("{url}/api/v1/namespaces/{namespace}/pods{path}"));
        Ok(request.bearer_auth(self.access.read("token")?).timeout(REQUEST_TIMEOUT))
    }

    async fn send(&self, request: RequestBuilder) -> Result<Answer, DriverError> {
        let answer = answer::send(request).await;
        answer.map_err(|why| DriverError(format!("the Kubernetes API at {} is not responding: {why}", self.access.url)))
    }

    pub(super) async fn list(&self, selector: &str) -> Result<Vec<Value>, DriverError> {
        let (mut pods, mut next) = (Vec::new(), String::new());
        for _ in 0..PAGES_MAX {
            let query = [("labelSelector", selector), ("limit", PODS_PER_PAGE), ("continue", &next)];
            let mut page = accepted(self.send(self.request(Method::GET, "")?.query(&query)).await?)?;
            if page["kind"] != "PodList" {
                return Err(DriverError(format!("{} did not return a list of pods", self.access.url)));
            }
            if let Value::Array(items) = page["items"].take() {
                pods.extend(items);
            }
            match page["metadata"]["continue"].as_str() {
                None | Some("") => return Ok(pods),
                Some(token) => token.clone_into(&mut next),
            }
        }
        Err(DriverError(format!("more than {} pods have the label {selector}", pods.len())))
    }

    pub(super) async fn create(&self, pod: &Value) -> Result<(), DriverError> {
        accepted(self.send(self.request(Method::POST, "")?.json(pod)).await?).map(drop)
    }

    /// Deletes a pod with its own grace period, if it exists.
    pub(super) async fn delete(&self, name: &str) -> Result<(), DriverError> {
        let answer = self.send(self.request(Method::DELETE, &format!("/{name}"))?).await?;
        if answer.status == StatusCode::NOT_FOUND { Ok(()) } else { accepted(answer).map(drop) }
    }
}

fn accepted(answer: Answer) -> Result<Value, DriverError> {
    if answer.status.is_success() {
        return Ok(answer.body);
    }
    Err(DriverError(format!("Kubernetes rejected the request: {}", answer.refusal("message"))))
}

//! The requests to YARN's Services API about one service.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use millrace_http::Tls;
use millrace_jobmanager::DriverError;
use reqwest::{Client, Method, StatusCode, Url};
use serde::Deserialize;
use serde_json::{Value, json};

use super::folder::ClusterFolder;
use super::spec::{self, JOB_MANAGER, ServiceOptions, TASK_MANAGER};
use crate::answer::{self, Answer};

/// Creating a service uploads YARN's own libraries, and removing one waits for its end.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(180);
const READ_TIMEOUT: Duration = Duration::from_secs(20);

/// YARN rewrites the file of a service in place at each change, and a read fails meanwhile.
const READ_RETRIES_MAX: usize = 3;
const READ_RETRY_PAUSE: Duration = Duration::from_millis(250);

const NAME_CHARS_MAX: usize = 63;

/// A service as YARN describes it.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Service {
    /// The id of its application.
    pub id: String,
    pub state: String,
    /// Empty while YARN's application master does not run.
    pub components: Vec<Component>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Component {
    pub name: String,
    pub launch_command: String,
    /// The number of containers that it should have.
    pub number_of_containers: usize,
    pub containers: Vec<Container>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Container {
    pub id: String,
    /// Passes on to the container that replaces this one.
    pub component_instance_name: String,
    pub bare_host: String,
}

impl Service {
    pub fn component(&self, name: &str) -> Option<&Component> {
        self.components.iter().find(|component| component.name == name)
    }

    pub fn has_ended(&self) -> bool {
        matches!(self.state.as_str(), "STOPPED" | "FAILED" | "SUCCEEDED")
    }

    /// Returns whether the service runs the cluster of this folder. Another folder's may have taken over the name.
    pub fn runs(&self, folder: &ClusterFolder) -> Option<bool> {
        if self.components.is_empty() {
            return std::fs::read_to_string(folder.application()).ok().map(|id| id == self.id);
        }
        let command = spec::launch_command(folder, JOB_MANAGER);
        Some(self.component(JOB_MANAGER).is_some_and(|own| own.launch_command == command))
    }
}

/// A client for one service.
#[derive(Debug)]
pub struct Services {
    client: Client,
    resource_managers: Vec<Url>,
    /// The position of the ResourceManager that answered last.
    active: AtomicUsize,
    user: String,
    name: String,
}

impl Services {
    /// `addresses` are the web addresses of YARN's ResourceManagers, separated by commas.
    ///
    /// # Errors
    /// If an address or the name is invalid.
    pub fn new(addresses: &str, user: &str, name: &str) -> Result<Self, DriverError> {
        let is_valid = name.starts_with(|c: char| c.is_ascii_lowercase())
            && name.len() <= NAME_CHARS_MAX
            && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
        if !is_valid {
            return Err(DriverError(format!(
                "\"{name}\" is not a valid YARN service name: set yarn.application.name (--name) to a lowercase \
                 letter followed by up to {} lowercase letters, digits or '-'",
                NAME_CHARS_MAX - 1
            )));
        }
        let resource_managers = addresses.split(',').map(|address| url(address.trim())).collect::<Result<_, _>>()?;
        let client = answer::client(Tls::default())?;
        Ok(Self {
            client,
            resource_managers,
            active: AtomicUsize::new(0),
            user: user.to_owned(),
            name: name.to_owned(),
        })
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Sends a request to the active ResourceManager. One on standby redirects it.
    async fn send(&self, method: Method, path: &str, body: Option<Value>) -> Result<Answer, DriverError> {
        let (first, count) = (self.active.load(Ordering::Relaxed), self.resource_managers.len());
        let mut failures = Vec::new();
        for position in (0..count).map(|offset| (first + offset) % count) {
            let address = self.resource_managers[position].as_str().trim_end_matches('/');
            let request = self.client.request(method.clone(), format!("{address}/app/v1/services{path}"));
            let timeout = if method == Method::GET { READ_TIMEOUT } else { CHANGE_TIMEOUT };
            let mut request = request.query(&[("user.name", &self.user)]).timeout(timeout);
            if let Some(body) = &body {
                request = request.json(body);
            }
            // If the caller gives up on this one, its next request begins with another.
            self.active.store((position + 1) % count, Ordering::Relaxed);
            let failure = match answer::send(request).await {
                Ok(answer) if answer.status.is_redirection() => "it is on standby".to_owned(),
                Ok(answer) if answer.status == StatusCode::UNAUTHORIZED => {
                    "it requires authentication, and Kerberos is not supported".to_owned()
                }
                Ok(answer) if !answer.body.is_object() => {
                    format!("it responded with status {}: check that the YARN Services API is enabled", answer.status)
                }
                Ok(answer) => {
                    self.active.store(position, Ordering::Relaxed);
                    return Ok(answer);
                }
                Err(why) => why,
            };
            failures.push(format!("{address}: {failure}"));
        }
        Err(DriverError(format!("YARN's ResourceManager cannot be used: {}", failures.join("; "))))
    }

    async fn change(&self, method: Method, path: &str, body: Option<Value>) -> Result<(), DriverError> {
        accepted(self.send(method, path, body).await?).map(drop)
    }

    /// Returns the service, if there is one.
    ///
    /// # Errors
    /// If YARN does not tell.
    pub async fn get(&self) -> Result<Option<Service>, DriverError> {
        let path = format!("/{}", self.name);
        let mut answer = self.send(Method::GET, &path, None).await?;
        for _ in 0..READ_RETRIES_MAX {
            if answer.status.is_success() {
                break;
            }
            tokio::time::sleep(READ_RETRY_PAUSE).await;
            answer = self.send(Method::GET, &path, None).await?;
        }
        if answer.status == StatusCode::NOT_FOUND && answer.body["diagnostics"].is_string() {
            return Ok(None);
        }
        let read = serde_json::from_value(accepted(answer)?);
        read.map(Some)
            .map_err(|error| DriverError(format!("YARN's description of the service cannot be read: {error}")))
    }

    /// Creates and starts the service.
    ///
    /// # Errors
    /// If YARN refuses, or does not answer.
    pub async fn create(&self, folder: &ClusterFolder, options: &ServiceOptions) -> Result<(), DriverError> {
        self.change(Method::POST, "", Some(spec::service(&self.name, folder, options))).await
    }

    /// Stops and removes the service.
    ///
    /// # Errors
    /// If YARN refuses, or does not answer.
    pub async fn remove(&self) -> Result<(), DriverError> {
        self.change(Method::DELETE, &format!("/{}", self.name), None).await
    }

    /// Sets the number of TaskManagers. Never lower it: YARN would end the newest containers, busy or not.
    pub(super) async fn grow_to(&self, containers: usize) -> Result<(), DriverError> {
        let path = format!("/{}/components/{TASK_MANAGER}", self.name);
        self.change(Method::PUT, &path, Some(json!({"number_of_containers": containers}))).await
    }

    /// Ends the container of a TaskManager, and lowers their number by one.
    pub(super) async fn decommission(&self, instance: &str) -> Result<(), DriverError> {
        let body = json!({"components": [{"name": TASK_MANAGER, "decommissioned_instances": [instance]}]});
        self.change(Method::PUT, &format!("/{}", self.name), Some(body)).await
    }
}

fn url(address: &str) -> Result<Url, DriverError> {
    let url = if address.contains("://") { Url::parse(address) } else { Url::parse(&format!("http://{address}")) };
    url.ok().filter(|url| matches!(url.scheme(), "http" | "https") && url.query().is_none()).ok_or_else(|| {
        DriverError(format!(
            "\"{address}\" is not the address of a ResourceManager: write --resourcemanager http://HOST:8088"
        ))
    })
}

fn accepted(answer: Answer) -> Result<Value, DriverError> {
    if answer.status.is_success() {
        return Ok(answer.body);
    }
    Err(DriverError(format!("YARN rejected the request: {}", answer.refusal("diagnostics"))))
}

#[cfg(test)]
mod tests {
    use axum::Router;

    use super::*;

    async fn answering(status: StatusCode, body: &'static str) -> String {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let routes = Router::new().fallback(move || std::future::ready((status, body)));
        tokio::spawn(async move { axum::serve(listener, routes).await });
        address
    }

    #[test]
    fn a_service_without_components_is_known_by_its_application() {
        let place = tempfile::tempdir().unwrap();
        let folder = ClusterFolder::at(place.path()).unwrap();
        let starting = |id: &str| Service { id: id.to_owned(), ..Service::default() };
        folder.prepare("/dev/null".as_ref()).unwrap();
        folder.write(&folder.application(), "application_1").unwrap();
        assert_eq!(starting("application_1").runs(&folder), Some(true));
        assert_eq!(starting("application_2").runs(&folder), Some(false));
        folder.prepare("/dev/null".as_ref()).unwrap();
        assert_eq!(starting("application_2").runs(&folder), None);
    }

    #[tokio::test]
    async fn the_active_resource_manager_is_found_and_others_are_explained() {
        let get = async |addresses: &[&str]| Services::new(&addresses.join(","), "me", "a").unwrap().get().await;
        let standby = answering(StatusCode::TEMPORARY_REDIRECT, "").await;
        let active = answering(StatusCode::OK, r#"{"state": "STABLE"}"#).await;
        assert_eq!(get(&[&standby, &active]).await.unwrap().unwrap().state, "STABLE");
        let secure = answering(StatusCode::UNAUTHORIZED, "").await;
        assert!(get(&[&secure]).await.unwrap_err().0.contains("Kerberos"));
        // This is not the answer that the service does not exist.
        let without_api = answering(StatusCode::NOT_FOUND, "<html>").await;
        assert!(get(&[&without_api]).await.unwrap_err().0.contains("Services API"));
    }
}

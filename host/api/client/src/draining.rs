//! The draining of TaskManagers.

use reqwest::Method;

use crate::names::route;
use crate::transport::Call;
use crate::{Client, ClientError, api};

impl Client {
    /// `GET /taskmanagers/:id`.
    pub async fn task_manager(&self, id: &str) -> Result<api::TaskManagerDetails, ClientError> {
        self.transport.get(&route("taskmanagers", id)?).await
    }

    /// `PUT` or `DELETE /taskmanagers/:id/drain`. Returns before the jobs have moved.
    pub async fn drain(&self, task_manager: &str, drain: bool) -> Result<api::Empty, ClientError> {
        let route = format!("{}/drain", route("taskmanagers", task_manager)?);
        let method = if drain { Method::PUT } else { Method::DELETE };
        self.transport.answer(&Call::new(method, &route), |request| request).await
    }
}

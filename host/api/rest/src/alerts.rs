//! `/alerts`: a Millrace extension.

use aide::axum::ApiRouter;
use axum::Json;
use millrace_jobmanager::TenantAlerts;
use millrace_metadata_core as metadata;
use millrace_rest_api::{AlertInfo, AlertList, Empty, Webhook};

use crate::body::Body;
use crate::error::RestError;
use crate::openapi::{delete, get, post, put};
use crate::state::RestState;
use crate::tenant::{DEVELOPER, Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/alerts", get(VIEWER, list, "List the most recent alerts"))
        .api_route("/alerts/webhook", put(DEVELOPER, set_webhook, "Set the alert webhook"))
        .api_route("/alerts/webhook", delete(DEVELOPER, remove_webhook, "Remove the alert webhook"))
        .api_route("/alerts/test", post(DEVELOPER, test, "Raise an alert to test the webhook"))
}

type Done = Result<Json<Empty>, RestError>;

/// `GET /alerts`.
async fn list(Tenant(tenant): Tenant<TenantAlerts>) -> Json<AlertList> {
    let (webhook, alerts) = tenant.alerts();
    let alerts = alerts.iter().rev().map(|alert| AlertInfo {
        id: format!("{:032x}", alert.id),
        kind: alert.kind.name().to_owned(),
        jid: alert.job.as_ref().map(|(job, _)| job.to_string()),
        job_name: alert.job.as_ref().map(|(_, name)| name.clone()),
        message: alert.message.clone(),
        raised_at: alert.raised_at.0,
        delivery: alert.delivery.name().to_owned(),
        error: alert.error.clone(),
    });
    let webhook = webhook.map(|metadata::Webhook { url, secret }| Webhook { url, secret });
    Json(AlertList { webhook, alerts: alerts.collect() })
}

/// `PUT /alerts/webhook`.
async fn set_webhook(Tenant(tenant): Tenant<TenantAlerts>, Body(Webhook { url, secret }): Body<Webhook>) -> Done {
    tenant.set_webhook(Some(metadata::Webhook { url, secret })).await?;
    Ok(Json(Empty {}))
}

/// `DELETE /alerts/webhook`.
async fn remove_webhook(Tenant(tenant): Tenant<TenantAlerts>) -> Done {
    tenant.set_webhook(None).await?;
    Ok(Json(Empty {}))
}

/// `POST /alerts/test`.
async fn test(Tenant(tenant): Tenant<TenantAlerts>) -> Done {
    tenant.raise_test_alert().await?;
    Ok(Json(Empty {}))
}

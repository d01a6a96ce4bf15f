//! The test of a hosting company's whole business, with storage on S3 as in production.

use anyhow::Result;
use millrace_test_servers::S3Server;

use crate::hosting::business::run_business;

#[tokio::test]
#[ignore = "part of `just acceptance scale`"]
async fn two_tenants_are_served_and_billed_with_storage_on_s3() -> Result<()> {
    run_business(Some(&S3Server::start()?)).await
}

//! The steps that only stories with Kafka have, and their end.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use millrace_types::JobStatus;
use tokio::time::timeout;

use super::{Length, Medium, Stage};
use crate::stories::kafka::OwnerStep;
use crate::stories::kafka::topics::Topics;
use crate::wait;

impl<'a> Stage<'a> {
    fn topics(&mut self) -> Result<&mut Topics<'a>> {
        match &mut self.medium {
            Medium::Kafka(topics) => Ok(topics),
            Medium::Files(_) => bail!("the story has no topics"),
        }
    }

    /// Writes numbers, and waits until a running job has written their rows. So a step meets open transactions, unless
    /// a checkpoint has just committed them.
    pub(super) async fn feed(&mut self) -> Result<()> {
        self.topics()?.feed()?;
        if self.is_running().await? {
            // A sink learns of a timeout only at its next write or checkpoint, and writes its rows again after that.
            let limit = self.topics()?.short_timeout().unwrap_or(Duration::MAX);
            timeout(limit, self.until_rows("read_uncommitted")).await.unwrap_or(Ok(()))?;
        }
        self.read_logs().await
    }

    pub(super) async fn until_rows(&mut self, isolation: &str) -> Result<()> {
        self.until(&format!("the last rows, {isolation}"), async |stage| {
            stage.status().await?;
            Ok(stage.topics()?.has_last_rows(isolation)?.then_some(()))
        })
        .await
    }

    async fn is_running(&mut self) -> Result<bool> {
        Ok(self.job.is_some() && !self.status().await?.is_terminal())
    }

    /// Collects what the job has reported. A restart of the cluster loses the tasks' logs.
    pub(super) async fn read_logs(&mut self) -> Result<()> {
        let mut text = self.cluster.log()?;
        if let Ok(job) = self.job()
            && let Ok(log) = self.cluster.client.log(job, None, None).await
        {
            text += &log.log;
        }
        self.topics()?.note(&text);
        Ok(())
    }

    pub(super) async fn as_owner(&mut self, step: OwnerStep) -> Result<()> {
        match step {
            OwnerStep::AddPartition => self.topics()?.owner("add_partition()"),
            OwnerStep::Compact => self.topics()?.owner("compact()"),
            OwnerStep::Delete | OwnerStep::MakeAnew => {
                let before = self.topics()?.deletions_reported();
                self.topics()?.delete_input()?;
                if step == OwnerStep::Delete && self.is_running().await? {
                    self.until("the job to report the deletion", async |stage| {
                        stage.status().await?;
                        stage.read_logs().await?;
                        Ok((stage.topics()?.deletions_reported() > before).then_some(()))
                    })
                    .await?;
                }
                self.topics()?.owner("create()")
            }
            OwnerStep::RestartBroker => {
                self.topics()?.broker.kill_and_restart()?;
                self.topics()?.owner("connect()")
            }
            OwnerStep::TimeOut => {
                let Medium::Kafka(topics) = &self.medium else { bail!("the story has no topics") };
                let ended = async || Ok(topics.open_transactions().await?.is_empty().then_some(()));
                self.cluster.suspended(wait::until("the transactions to time out", ended)).await
            }
        }
    }

    /// Stops the job, lets another one read the rest, and checks the output.
    pub(super) async fn finish_with_kafka(&mut self) -> Result<()> {
        let (_, run) = self.job.clone().context("a job")?;
        self.feed().await?;
        self.stop().await?;
        self.feed().await?;
        self.topics()?.settle_input()?;
        let from = self.savepoints.last().cloned();
        self.run(&run, from, Length::UpToTheLatest).await?;
        self.until("the job to finish", async |stage| Ok((stage.status().await? == JobStatus::Finished).then_some(())))
            .await?;
        self.read_logs().await?;
        self.topics()?.check_whole().await
    }

    /// Checks that the failure that has ended the story is true.
    pub async fn check_failure(&mut self) -> Result<()> {
        self.cluster.kill()?;
        self.topics()?.check_reports().await?;
        Ok(())
    }
}

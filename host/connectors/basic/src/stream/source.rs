//! Checks the options of the `stream` source, and decides where it begins.

use async_trait::async_trait;
use millrace_connector_api::options::parse_options;
use millrace_connector_api::{
    AccessPolicy, ConnectorError, Listing, Replay, Revision, Saved, SourceConnector, SourceContext, SourceHistory,
    SourceReader,
};
use millrace_graph::Format;
use millrace_types::StreamName;
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::Error as _;
use serde_json::Value;

use super::open::{Opened, open, parse_name};
use super::reader::{HOW_TO_SKIP_EXPIRED, StreamReader};
use super::split::Split;

/// Reads a [stream](streams.md) stored in the cluster, as text or JSON. A record's timestamp is the time at which it
/// was appended. Blank lines are skipped when reading JSON.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct SourceOptions {
    /// Name of the stream. It is created if it does not exist.
    name: String,
    /// Where to start reading if the job has no saved position, or if the record at that position has expired. A new
    /// job starts at the oldest record by default.
    start: Option<Start>,
    /// Whether to stop after the last record that exists when the job is submitted.
    #[serde(default)]
    bounded: bool,
    /// What to do if records have expired before the job has read them.
    #[serde(default, rename = "lost-messages")]
    lost_messages: LostMessages,
    /// What to do with records that are not valid JSON or do not match the application's type.
    #[serde(default)]
    undecodable: Undecodable,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Start {
    Earliest,
    Latest,
    At(u64),
}

impl<'de> Deserialize<'de> for Start {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        match (value.as_str(), value.as_u64()) {
            (Some("earliest"), _) => Ok(Self::Earliest),
            (Some("latest"), _) => Ok(Self::Latest),
            (text, number) => number
                .or_else(|| text?.parse().ok())
                .map(Self::At)
                .ok_or_else(|| D::Error::custom("expected \"earliest\", \"latest\" or a record number")),
        }
    }
}

millrace_connector_api::describe_option!(Start, "`\"earliest\"`, `\"latest\"` or a record number");

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, serde::Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum Undecodable {
    /// fail the job and report the record
    #[default]
    Fail,
    /// count and skip the record
    Skip,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, serde::Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum LostMessages {
    /// fail the job
    #[default]
    Fail,
    /// warn, and continue at the oldest record
    Skip,
}

/// A `stream` source with parsed options.
pub struct StreamSource {
    name: StreamName,
    start: Start,
    bounded: bool,
    lost_messages: LostMessages,
    undecodable: Undecodable,
}

impl StreamSource {
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        let SourceOptions { name, start, bounded, lost_messages, undecodable } =
            parse_options("source", "stream", text)?;
        Ok(Self {
            name: parse_name("source", &name)?,
            start: start.unwrap_or(Start::Earliest),
            bounded,
            lost_messages,
            undecodable,
        })
    }

    fn check_position(&self, opened: &Opened, position: u64, remedy: &'static str) -> Result<(), ConnectorError> {
        let Opened { first, next, .. } = opened;
        if (*first..=*next).contains(&position) {
            return Ok(());
        }
        let name = &self.name;
        let message =
            format!("the stream \"{name}\" has no record {position}: its oldest is {first}, and its next is {next}");
        Err(ConnectorError::Service { message, remedy })
    }
}

#[async_trait]
impl SourceConnector for StreamSource {
    fn format(&self) -> Format {
        Format::Raw
    }

    fn emits(&self, format: Format) -> bool {
        matches!(format, Format::Raw | Format::Json)
    }

    fn is_endless(&self) -> bool {
        !self.bounded
    }

    fn lists_once(&self) -> bool {
        self.bounded || self.start != Start::Earliest
    }

    async fn check(&self, _policy: &AccessPolicy) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn probe(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        open(&policy.leader, &self.name).await.map(drop)
    }

    async fn revise(&self, saved: &Saved, policy: &AccessPolicy) -> Result<Option<Revision>, ConnectorError> {
        let Some((split, offset)) = saved.splits.first() else { return Ok(None) };
        let split = Split::decode(split)?;
        let opened = open(&policy.leader, &self.name).await?;
        let position = split.position(offset)?;
        let mut notes = Vec::new();
        let start = if opened.stream != split.stream {
            notes.push(format!(
                "the stream \"{}\" is not the one in the restored state, so the source starts at its oldest record",
                self.name
            ));
            None
        } else if let Some(position) = position.filter(|position| *position < opened.first)
            && self.lost_messages == LostMessages::Fail
        {
            // Only a start that the user has stated accepts the loss.
            let stated = match self.start {
                Start::Earliest | Start::Latest => position,
                Start::At(stated) => stated,
            };
            self.check_position(&opened, stated, HOW_TO_SKIP_EXPIRED)?;
            notes.push(format!("records {position} to {} of the stream \"{}\" are skipped", stated - 1, self.name));
            Some(stated)
        } else {
            position
        };
        let end = split.end.filter(|_| opened.stream == split.stream).unwrap_or(opened.next);
        let split = Split { stream: opened.stream, start, end: self.bounded.then_some(end) };
        Ok(Some(Revision { saved: Saved { splits: vec![(split.encode()?, Vec::new())], seen: None }, notes }))
    }

    async fn splits(
        &self,
        _seen: Option<&[u8]>,
        _readers: u32,
        policy: &AccessPolicy,
    ) -> Result<Listing, ConnectorError> {
        let opened = open(&policy.leader, &self.name).await?;
        let start = match self.start {
            Start::Earliest => None,
            Start::Latest => Some(opened.next),
            Start::At(start) => Some(self.check_position(&opened, start, "correct \"start\"").map(|()| start)?),
        };
        Ok(vec![Split { stream: opened.stream, start, end: self.bounded.then_some(opened.next) }.encode()?].into())
    }

    fn history(&self) -> &dyn SourceHistory {
        self
    }

    fn reader(self: Box<Self>, context: SourceContext) -> Result<Box<dyn SourceReader>, ConnectorError> {
        let mut reader = StreamReader::new(self.name, self.undecodable == Undecodable::Skip, context);
        reader.skips_expired = self.lost_messages == LostMessages::Skip;
        Ok(Box::new(reader))
    }
}

#[async_trait]
impl SourceHistory for StreamSource {
    async fn replay(&self, policy: &AccessPolicy) -> Result<Replay, ConnectorError> {
        let name = &self.name;
        let needed = match self.start {
            Start::Earliest => 0,
            Start::At(start) => start,
            Start::Latest => {
                return Ok(Replay::Unavailable { reason: format!("it starts at the end of the stream \"{name}\"") });
            }
        };

        let Opened { stream, first, .. } = open(&policy.leader, name).await?;
        if first <= needed {
            return Ok(if needed == 0 { Replay::Complete } else { Replay::Partial { start: needed.to_string() } });
        }
        let reason = format!("the records before offset {first} of the stream \"{name}\" have expired");
        Ok(Replay::Truncated { reason, start: format!("{}:{first}", stream.id) })
    }

    async fn input_ids(&self, policy: &AccessPolicy) -> Result<Vec<(String, String)>, ConnectorError> {
        let stream = open(&policy.leader, &self.name).await?.stream;
        Ok(vec![(format!("the stream \"{}\"", stream.name), stream.id.to_string())])
    }

    async fn current_end(&self, policy: &AccessPolicy) -> Result<Vec<u8>, ConnectorError> {
        Ok(open(&policy.leader, &self.name).await?.next.to_le_bytes().into())
    }

    async fn has_reached(&self, saved: &Saved, end: &[u8], _: &AccessPolicy) -> Result<bool, ConnectorError> {
        let Some((split, offset)) = saved.splits.first() else { return Ok(false) };
        let split = Split::decode(split)?;
        Ok(Some(split.position(offset)?.unwrap_or(0)) >= split.position(end)?)
    }
}

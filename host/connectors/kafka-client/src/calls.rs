//! The requests that this client sends, with the versions that it supports.

use kafka_protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, ApiKey, ApiVersionsRequest, ApiVersionsResponse,
    DescribeConfigsRequest, DescribeConfigsResponse, DescribeTransactionsRequest, DescribeTransactionsResponse,
    EndTxnRequest, EndTxnResponse, FetchRequest, FetchResponse, FindCoordinatorRequest, FindCoordinatorResponse,
    InitProducerIdRequest, InitProducerIdResponse, ListOffsetsRequest, ListOffsetsResponse, ListTransactionsRequest,
    ListTransactionsResponse, MetadataRequest, MetadataResponse, OffsetCommitRequest, OffsetCommitResponse,
    OffsetFetchRequest, OffsetFetchResponse, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, ProduceRequest,
    ProduceResponse, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion};

use crate::error::KafkaError;
use crate::frame::Frame;

/// A request and the type of its response.
pub(crate) trait Call: Encodable + HeaderVersion {
    const KEY: ApiKey;
    /// The oldest and the newest version that this client uses.
    const VERSIONS: (i16, i16);
    type Response: Decodable + HeaderVersion;

    /// Returns the newest version in which this very request can be sent.
    fn newest_version(&self) -> i16 {
        Self::VERSIONS.1
    }

    /// Appends the request to a frame.
    fn put(&self, frame: &mut Frame, version: i16) -> Result<(), KafkaError> {
        self.encode(frame.tail(), version).map_err(|error| KafkaError::Malformed(error.to_string()))
    }
}

/// Returns the first release of Kafka that has a request in a version that this client uses.
pub(crate) fn first_release(key: ApiKey) -> &'static str {
    match key {
        ApiKey::ListTransactions | ApiKey::DescribeTransactions => "3.0",
        // Every connection begins with version 3 of `ApiVersions`. All other requests are older than that.
        _ => "2.4",
    }
}

macro_rules! calls {
    ($($key:ident($request:ty) -> $response:ty, $oldest:literal to $newest:literal;)*) => {
        $(impl Call for $request {
            const KEY: ApiKey = ApiKey::$key;
            const VERSIONS: (i16, i16) = ($oldest, $newest);
            type Response = $response;
        })*
    };
}

// Later versions of Produce and OffsetCommit identify topics by id. Later versions of Produce,
// AddPartitionsToTxn and EndTxn use the second transaction protocol, which bumps the producer's epoch after each
// transaction. With that protocol, a commit repeated after a crash would look like a commit that came too late.
calls! {
    ApiVersions(ApiVersionsRequest) -> ApiVersionsResponse, 3 to 3;
    SaslHandshake(SaslHandshakeRequest) -> SaslHandshakeResponse, 1 to 1;
    SaslAuthenticate(SaslAuthenticateRequest) -> SaslAuthenticateResponse, 0 to 2;
    Metadata(MetadataRequest) -> MetadataResponse, 4 to 12;
    DescribeConfigs(DescribeConfigsRequest) -> DescribeConfigsResponse, 1 to 4;
    FindCoordinator(FindCoordinatorRequest) -> FindCoordinatorResponse, 1 to 3;
    ListOffsets(ListOffsetsRequest) -> ListOffsetsResponse, 2 to 7;
    OffsetForLeaderEpoch(OffsetForLeaderEpochRequest) -> OffsetForLeaderEpochResponse, 3 to 4;
    OffsetCommit(OffsetCommitRequest) -> OffsetCommitResponse, 2 to 8;
    InitProducerId(InitProducerIdRequest) -> InitProducerIdResponse, 0 to 4;
    AddPartitionsToTxn(AddPartitionsToTxnRequest) -> AddPartitionsToTxnResponse, 0 to 3;
    EndTxn(EndTxnRequest) -> EndTxnResponse, 0 to 4;
    ListTransactions(ListTransactionsRequest) -> ListTransactionsResponse, 0 to 1;
    DescribeTransactions(DescribeTransactionsRequest) -> DescribeTransactionsResponse, 0 to 0;
}

impl Call for FetchRequest {
    const KEY: ApiKey = ApiKey::Fetch;
    const VERSIONS: (i16, i16) = (4, 13);
    type Response = FetchResponse;

    /// Version 13 names topics by id, and some clusters have none.
    fn newest_version(&self) -> i16 {
        if self.topics.iter().any(|topic| topic.topic_id.is_nil()) { 12 } else { 13 }
    }
}

impl Call for OffsetFetchRequest {
    const KEY: ApiKey = ApiKey::OffsetFetch;
    const VERSIONS: (i16, i16) = (2, 7);
    type Response = OffsetFetchResponse;

    /// Before version 7, which came with Kafka 2.5, a broker cannot wait for offsets that a transaction is committing.
    fn put(&self, frame: &mut Frame, version: i16) -> Result<(), KafkaError> {
        let request = self.clone().with_require_stable(self.require_stable && version >= 7);
        request.encode(frame.tail(), version).map_err(|error| KafkaError::Malformed(error.to_string()))
    }
}

impl Call for ProduceRequest {
    const KEY: ApiKey = ApiKey::Produce;
    const VERSIONS: (i16, i16) = (3, 11);
    type Response = ProduceResponse;

    fn put(&self, frame: &mut Frame, version: i16) -> Result<(), KafkaError> {
        frame.put_produce(self, version);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use bytes::BufMut;
    use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
    use kafka_protocol::messages::{TopicName, TransactionalId};
    use kafka_protocol::protocol::StrBytes;
    use tokio::io::AsyncReadExt;

    use super::*;

    fn topic(name: &str, batch_lengths: &[usize]) -> TopicProduceData {
        let partition = |(index, length): (i32, &usize)| {
            PartitionProduceData::default().with_index(index).with_records(Some(vec![index as u8; *length].into()))
        };
        let partitions = (1..).zip(batch_lengths).map(partition).collect();
        TopicProduceData::default()
            .with_name(TopicName(StrBytes::from_string(name.to_owned())))
            .with_partition_data(partitions)
    }

    /// Sends the frame through a pipe that takes only a few bytes at once.
    async fn sent(frame: Frame) -> Vec<u8> {
        let (mut near, mut far) = tokio::io::duplex(100);
        let writing = tokio::spawn(async move { frame.write_to(&mut near).await });
        let mut bytes = Vec::new();
        far.read_to_end(&mut bytes).await.unwrap();
        writing.await.unwrap().unwrap();
        bytes
    }

    #[tokio::test]
    async fn a_produce_request_has_the_bytes_of_the_library_in_every_version() {
        let (oldest, newest) = <ProduceRequest as Call>::VERSIONS;
        for version in oldest..=newest {
            for id in [None, Some("job-7")] {
                let request = ProduceRequest::default()
                    .with_transactional_id(id.map(|id| TransactionalId(StrBytes::from_static_str(id))))
                    .with_acks(-1)
                    .with_timeout_ms(30_000)
                    .with_topic_data(vec![topic("a", &[61, 126, 127, 20_000]), topic(&"b".repeat(200), &[70; 130])]);
                let mut expected = Vec::new();
                expected.put_u32(request.compute_size(version).unwrap() as u32);
                request.encode(&mut expected, version).unwrap();

                let mut frame = Frame::default();
                request.put(&mut frame, version).unwrap();
                assert!(sent(frame).await == expected, "version {version}, transaction {id:?}");
            }
        }
    }
}

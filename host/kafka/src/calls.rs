//! The requests that this client sends, with the versions that it supports.

use kafka_protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, ApiKey, DescribeTransactionsRequest,
    DescribeTransactionsResponse, EndTxnRequest, EndTxnResponse, FetchRequest, FetchResponse, FindCoordinatorRequest,
    FindCoordinatorResponse, InitProducerIdRequest, InitProducerIdResponse, ListOffsetsRequest, ListOffsetsResponse,
    ListTransactionsRequest, ListTransactionsResponse, MetadataRequest, MetadataResponse, OffsetCommitRequest,
    OffsetCommitResponse, OffsetFetchRequest, OffsetFetchResponse, ProduceRequest, ProduceResponse,
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion};

/// A request and the type of its response.
pub(crate) trait Call: Encodable + HeaderVersion {
    const KEY: ApiKey;
    /// The oldest and the newest version that this client uses.
    const VERSIONS: (i16, i16);
    type Response: Decodable + HeaderVersion;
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

// Later versions of Fetch, Produce and OffsetCommit identify topics by id. Later versions of Produce,
// AddPartitionsToTxn and EndTxn use the second transaction protocol, which bumps the producer's epoch after each
// transaction. With that protocol, a commit repeated after a crash would look like a commit that came too late.
calls! {
    SaslHandshake(SaslHandshakeRequest) -> SaslHandshakeResponse, 1 to 1;
    SaslAuthenticate(SaslAuthenticateRequest) -> SaslAuthenticateResponse, 0 to 2;
    Metadata(MetadataRequest) -> MetadataResponse, 4 to 12;
    FindCoordinator(FindCoordinatorRequest) -> FindCoordinatorResponse, 1 to 3;
    ListOffsets(ListOffsetsRequest) -> ListOffsetsResponse, 2 to 7;
    Fetch(FetchRequest) -> FetchResponse, 4 to 12;
    Produce(ProduceRequest) -> ProduceResponse, 3 to 11;
    OffsetCommit(OffsetCommitRequest) -> OffsetCommitResponse, 2 to 8;
    OffsetFetch(OffsetFetchRequest) -> OffsetFetchResponse, 2 to 7;
    InitProducerId(InitProducerIdRequest) -> InitProducerIdResponse, 0 to 4;
    AddPartitionsToTxn(AddPartitionsToTxnRequest) -> AddPartitionsToTxnResponse, 0 to 3;
    EndTxn(EndTxnRequest) -> EndTxnResponse, 0 to 4;
    ListTransactions(ListTransactionsRequest) -> ListTransactionsResponse, 0 to 1;
    DescribeTransactions(DescribeTransactionsRequest) -> DescribeTransactionsResponse, 0 to 0;
}

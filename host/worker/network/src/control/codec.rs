//! The gRPC codec, which encodes messages with their field names. `docs/decisions/010-control-rpc.md` explains why it
//! does not use protobuf.

use std::marker::PhantomData;

use bytes::{Buf, BufMut};
use millrace_types::named;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tonic::Status;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};

/// Encodes `E` and decodes `D`.
#[derive(Debug)]
pub(crate) struct Named<E, D>(PhantomData<fn(E) -> D>);

impl<E, D> Default for Named<E, D> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<E, D> Codec for Named<E, D>
where
    E: Serialize + Send + 'static,
    D: DeserializeOwned + Send + 'static,
{
    type Encode = E;
    type Decode = D;
    type Encoder = NamedEncoder<E>;
    type Decoder = NamedDecoder<D>;

    fn encoder(&mut self) -> Self::Encoder {
        NamedEncoder(PhantomData)
    }

    fn decoder(&mut self) -> Self::Decoder {
        NamedDecoder(PhantomData)
    }
}

#[derive(Debug)]
pub(crate) struct NamedEncoder<E>(PhantomData<fn(E)>);

impl<E: Serialize> Encoder for NamedEncoder<E> {
    type Item = E;
    type Error = Status;

    fn encode(&mut self, item: E, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        let written = named::write(&item, out.writer());
        written.map_err(|error| Status::internal(format!("a message cannot be encoded: {error}")))
    }
}

#[derive(Debug)]
pub(crate) struct NamedDecoder<D>(PhantomData<fn() -> D>);

impl<D: DeserializeOwned> Decoder for NamedDecoder<D> {
    type Item = D;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<D>, Status> {
        let bytes = from.copy_to_bytes(from.remaining());
        let decoded = named::decode(&bytes).map(Some);
        decoded.map_err(|error| Status::invalid_argument(format!("a message cannot be decoded: {error}")))
    }
}

//! An encoded request. It refers to record batches instead of copying them.

use std::io::{self, IoSlice};

use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::messages::ProduceRequest;
use tokio::io::{AsyncWrite, AsyncWriteExt};

/// The first version of `Produce` with compact lengths and tagged fields.
const FLEXIBLE_PRODUCE: i16 = 9;

#[derive(Default)]
pub(crate) struct Frame {
    /// The bytes before `tail`.
    parts: Vec<Bytes>,
    tail: BytesMut,
}

impl Frame {
    /// Returns the buffer at the end of the frame, to append to.
    pub(crate) fn tail(&mut self) -> &mut BytesMut {
        &mut self.tail
    }

    fn attach(&mut self, bytes: Bytes) {
        self.parts.push(self.tail.split().freeze());
        self.parts.push(bytes);
    }

    /// Appends a `Produce` request. The encoder of `kafka-protocol` writes the same bytes, but copies the batches.
    pub(crate) fn put_produce(&mut self, request: &ProduceRequest, version: i16) {
        let form = if version >= FLEXIBLE_PRODUCE { Form::Flexible } else { Form::Fixed };
        form.put_string(&mut self.tail, request.transactional_id.as_ref().map(|id| id.as_str()));
        self.tail.put_i16(request.acks);
        self.tail.put_i32(request.timeout_ms);
        form.put_length(&mut self.tail, request.topic_data.len());
        for topic in &request.topic_data {
            form.put_string(&mut self.tail, Some(topic.name.as_str()));
            form.put_length(&mut self.tail, topic.partition_data.len());
            for partition in &topic.partition_data {
                let records = partition.records.clone().unwrap_or_default();
                self.tail.put_i32(partition.index);
                form.put_length(&mut self.tail, records.len());
                self.attach(records);
                form.end_struct(&mut self.tail);
            }
            form.end_struct(&mut self.tail);
        }
        form.end_struct(&mut self.tail);
    }

    /// Writes the frame's length, and then the frame.
    pub(crate) async fn write_to(&self, stream: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let length = self.parts.iter().map(Bytes::len).sum::<usize>() + self.tail.len();
        let length = (length as u32).to_be_bytes();
        let mut slices = vec![IoSlice::new(&length)];
        slices.extend(self.parts.iter().map(|part| IoSlice::new(part)));
        slices.push(IoSlice::new(&self.tail));
        let mut unwritten = slices.as_mut_slice();
        while !unwritten.is_empty() {
            match stream.write_vectored(unwritten).await? {
                0 => return Err(io::ErrorKind::WriteZero.into()),
                written => IoSlice::advance_slices(&mut unwritten, written),
            }
        }
        stream.flush().await
    }
}

/// How a version of a request encodes lengths.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Fixed,
    Flexible,
}

impl Form {
    /// Appends the length of an array or of a record batch.
    fn put_length(self, out: &mut BytesMut, length: usize) {
        if self == Self::Fixed {
            return out.put_u32(length as u32);
        }
        // An unsigned varint, in which 0 stands for null.
        let mut rest = length + 1;
        while rest >= 0x80 {
            out.put_u8(rest as u8 | 0x80);
            rest >>= 7;
        }
        out.put_u8(rest as u8);
    }

    fn put_string(self, out: &mut BytesMut, text: Option<&str>) {
        match (self, text) {
            (Self::Fixed, None) => out.put_i16(-1),
            (Self::Fixed, Some(text)) => out.put_i16(text.len() as i16),
            (Self::Flexible, None) => out.put_u8(0),
            (Self::Flexible, Some(text)) => self.put_length(out, text.len()),
        }
        out.put_slice(text.unwrap_or_default().as_bytes());
    }

    fn end_struct(self, out: &mut BytesMut) {
        if self == Self::Flexible {
            // The number of tagged fields.
            out.put_u8(0);
        }
    }
}

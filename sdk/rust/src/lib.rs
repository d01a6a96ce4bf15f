#![doc = include_str!("../README.md")]
#![deny(unsafe_code)]
#![warn(missing_docs)]

// The derive macro refers to this crate by its name, also inside the crate.
extern crate self as millrace;

mod accumulators;
mod args;
pub mod batch;
mod chunk;
mod collector;
mod connector;
pub mod custom;
pub mod data;
mod definition;
mod environment;
mod error;
mod fields;
mod format;
pub mod graph;
mod heap;
pub mod host;
#[cfg(feature = "http")]
pub mod http;
#[doc(hidden)]
pub mod json_tokens;
pub mod net;
mod offered;
#[doc(hidden)]
pub mod opened;
mod operator;
mod outside;
mod program;
#[doc(hidden)]
pub mod raw;
pub mod runtime;
mod sql;
mod state;
mod stream;
mod text;
mod variables;

#[cfg(target_arch = "wasm32")]
#[doc(hidden)]
pub mod glue;
#[cfg(not(target_arch = "wasm32"))]
pub mod testing;

pub use accumulators::{
    Accumulated, Accumulator, AverageAccumulator, DoubleCounter, DoubleMaximum, DoubleMinimum, LongCounter,
};
pub use args::Args;
pub use collector::{Collector, OutputTag};
pub use connector::{
    Change, ChangeEvent, CollectSink, DatagenSource, DiscardSink, ExactKafkaFields, ExactKafkaRecord, FileSink,
    FileSource, Found, HttpAnswer, HttpLookup, IcebergCatalog, IcebergSink, KafkaFields, KafkaRecord, KafkaSink,
    KafkaSource, KafkaTopic, NativeOperator, NativeSink, NativeSource, PostgresLookup, PostgresSink, PostgresSource,
    PrintSink, S3,
};
pub use data::Data;
pub use environment::{Environment, IntoSource};
pub use error::{Error, Result};
pub use fields::{FieldError, Fields, ToFields};
#[cfg(feature = "message-pack")]
pub use format::message_pack::MessagePack;
pub use format::{CsvFields, CsvLine, Decode, Encode, ForeignFormat, Json, Opaque, Raw, RawRecord, Shown};
pub use host::{Clock, Level, Subtask};
pub use millrace_macros::{Data, application};
#[doc(hidden)]
pub use operator::window::assigner::Shortcut;
pub use operator::window::contents::Either;
pub use operator::window::{
    ContinuousEventTimeTrigger, ContinuousProcessingTimeTrigger, CountTrigger, DefaultTrigger, EventTimeSessionWindows,
    EventTimeTrigger, GlobalWindow, GlobalWindows, NeverTrigger, ProcessWindowFunction, ProcessingTimeSessionWindows,
    ProcessingTimeTrigger, PurgingTrigger, SlidingEventTimeWindows, SlidingProcessingTimeWindows, TimeWindow, Trigger,
    TriggerContext, TriggerResult, TumblingEventTimeWindows, TumblingProcessingTimeWindows, Window, WindowAssigner,
    WindowContext,
};
pub use operator::{
    AggregateFunction, BroadcastContext, BroadcastProcessFunction, KeyedBroadcastProcessFunction,
    KeyedCoProcessFunction, KeyedContext, KeyedProcessFunction, OnEnd, ProcessContext, ProcessFunction, RecordBuffer,
    Source, SourceOutput, SourceStatus, WatermarkGenerator, WatermarkOutput, WatermarkStrategy,
};
pub use program::Program;
pub use sql::SqlFunction;
pub use state::{
    AggregatingState, BroadcastState, ListState, MapState, OperatorListState, ReducingState, StateTtlConfig,
    StateVisibility, States, UpdateType, ValueState,
};
pub use stream::{
    AllWindowedStream, BroadcastConnectedStream, CoGrouped, Component, ConnectedKeyedStreams, ConnectedStreams,
    IntervalJoin, IntoOperator, IntoSink, Joined, KeyedBroadcastConnectedStream, KeyedStream, PairedStreams,
    PairedStreamsWhere, PairedStreamsWithKey, PairedWindows, SinkHandle, Stream, WindowedStream,
};
pub use text::Text;
#[cfg(feature = "variables")]
pub use variables::variable;

/// Functions that get many records at once. They are used to call functions written in other languages.
#[doc(hidden)]
pub mod bulk {
    pub use crate::operator::bulk::{BulkFunction, Records};
    pub use crate::operator::chain::{Outputs, RunChain};
    pub use crate::operator::keyed::bulk::{Cause, KeyHandle, KeyedBulkFunction, KeyedEvent};
    pub use crate::runtime::care::{Care, care, set_care};
    pub use crate::runtime::link::{Chained, Link, LinkKind};
}

/// The items that most applications need.
pub mod prelude {
    #[cfg(feature = "message-pack")]
    pub use crate::MessagePack;
    pub use crate::{
        AggregateFunction, AggregatingState, Args, AverageAccumulator, BroadcastContext, BroadcastProcessFunction,
        BroadcastState, Clock, CollectSink, Collector, Component, ContinuousEventTimeTrigger,
        ContinuousProcessingTimeTrigger, CountTrigger, Data, DatagenSource, DiscardSink, DoubleCounter, DoubleMaximum,
        DoubleMinimum, Environment, Error, EventTimeSessionWindows, EventTimeTrigger, Fields, FileSink, FileSource,
        GlobalWindow, GlobalWindows, HttpAnswer, HttpLookup, IcebergCatalog, IcebergSink, Json, KafkaRecord, KafkaSink,
        KafkaSource, KafkaTopic, KeyedBroadcastProcessFunction, KeyedCoProcessFunction, KeyedContext,
        KeyedProcessFunction, KeyedStream, Level, ListState, LongCounter, MapState, NativeSink, NativeSource,
        OperatorListState, OutputTag, PostgresLookup, PostgresSink, PostgresSource, PrintSink, ProcessContext,
        ProcessFunction, ProcessWindowFunction, ProcessingTimeSessionWindows, ProcessingTimeTrigger, PurgingTrigger,
        Raw, ReducingState, Result, S3, SlidingEventTimeWindows, SlidingProcessingTimeWindows, Source, SourceOutput,
        SourceStatus, StateTtlConfig, StateVisibility, States, Stream, Text, TimeWindow, Trigger, TriggerContext,
        TriggerResult, TumblingEventTimeWindows, TumblingProcessingTimeWindows, UpdateType, ValueState,
        WatermarkGenerator, WatermarkOutput, WatermarkStrategy, Window, WindowAssigner, WindowContext,
    };
}

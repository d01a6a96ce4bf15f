//! Triggers that an application has written. Their function gets one event at a time:
//!
//! `{"on": "element" | "eventTime" | "processingTime" | "merge" | "clear", "record": …, "time": …, "window": [start, end]
//! or null, "states": [state, …], "watermark": …, "now": …}`
//!
//! `states` has the window's state if there is one, and for a merge those of all merged windows. The answer is a [`Reply`].

use std::any::Any;

use millrace::{TimeWindow, Trigger, TriggerContext, TriggerResult, Window};
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::json::{self, Json, Time};
use crate::layer::Function;

type Context<'a> = TriggerContext<'a, Vec<Json>>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Reply {
    result: Decision,
    state: Option<Box<RawValue>>,
    /// The clock, the time, and `true` to set the timer or `false` to delete it.
    #[serde(default)]
    timers: Vec<(String, Time, bool)>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum Decision {
    Continue,
    Fire,
    Purge,
    FireAndPurge,
}

pub(crate) struct OwnTrigger {
    pub function: Function,
    /// Whether a window drops its contents whenever it fires.
    pub purges: bool,
}

impl OwnTrigger {
    fn ask(&self, on: &str, record: &str, time: i64, window: &dyn Any, ctx: &mut Context<'_>) -> TriggerResult {
        let shown = |time: i64| if time == i64::MIN { "null".to_owned() } else { time.to_string() };
        let window =
            window.downcast_ref().map_or("null".to_owned(), |TimeWindow { start, end }| format!("[{start},{end}]"));
        let (time, watermark, now) = (shown(time), shown(ctx.current_watermark()), ctx.processing_time());
        let states = json::array(ctx.state.iter());
        let input = format!(
            r#"{{"on":"{on}","record":{record},"time":{time},"window":{window},"states":{states},"watermark":{watermark},"now":{now}}}"#
        );
        let reply: Reply = self.function.call_or_panic(&input, |answer| json::read(&answer));
        *ctx.state = reply.state.iter().map(|state| state.get().to_owned()).collect();
        for (clock, time, is_set) in reply.timers {
            match (&*clock, is_set) {
                ("event", true) => ctx.register_event_time_timer(time.ms()),
                ("event", false) => ctx.delete_event_time_timer(time.ms()),
                (_, true) => ctx.register_processing_time_timer(time.ms()),
                (_, false) => ctx.delete_processing_time_timer(time.ms()),
            }
        }
        match reply.result {
            Decision::Continue => TriggerResult::Continue,
            Decision::Fire if !self.purges => TriggerResult::Fire,
            Decision::Purge => TriggerResult::Purge,
            Decision::Fire | Decision::FireAndPurge => TriggerResult::FireAndPurge,
        }
    }
}

impl<W: Window> Trigger<Json, W> for OwnTrigger {
    /// At most one value, except during a merge.
    type State = Vec<Json>;

    fn on_element(&self, element: &Json, at_ms: i64, window: &W, ctx: &mut Context<'_>) -> TriggerResult {
        self.ask("element", element, at_ms, window, ctx)
    }

    fn on_event_time(&self, time_ms: i64, window: &W, ctx: &mut Context<'_>) -> TriggerResult {
        self.ask("eventTime", "null", time_ms, window, ctx)
    }

    fn on_processing_time(&self, time_ms: i64, window: &W, ctx: &mut Context<'_>) -> TriggerResult {
        self.ask("processingTime", "null", time_ms, window, ctx)
    }

    /// The language refuses a trigger that cannot.
    fn can_merge(&self) -> bool {
        true
    }

    fn merge_state(&self, state: &mut Vec<Json>, merged: Vec<Json>) {
        state.extend(merged);
    }

    fn on_merge(&self, window: &W, ctx: &mut Context<'_>) {
        self.ask("merge", "null", i64::MIN, window, ctx);
    }

    fn clear(&self, window: &W, ctx: &mut Context<'_>) {
        self.ask("clear", "null", i64::MIN, window, ctx);
    }
}

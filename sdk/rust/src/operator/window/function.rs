//! Window functions with state.

use super::context::WindowContext;
use super::time::Window;
use crate::data::Data;
use crate::error::Result;
use crate::state::States;

/// Clears a function's state of a window.
pub(crate) type ClearWindow<W> = Box<dyn Fn(&W) -> Result<()>>;

/// A function that gets all records of a window, and has state: Flink's `ProcessWindowFunction`.
///
/// States belong to the key and are shared by all of its windows: Flink's `globalState()`. For state of one window,
/// Flink's `windowState()`, use a [`MapState`](crate::MapState) by window, and remove its entry in
/// [`clear`](Self::clear).
///
/// ```
/// use millrace::prelude::*;
///
/// /// Emits, for each window, its end, how often it has fired, and the number of its records.
/// struct Firings;
///
/// impl ProcessWindowFunction<String, u64, TimeWindow> for Firings {
///     type Output = (i64, u32, u32);
///     type States = MapState<TimeWindow, u32>;
///
///     fn open(&self, states: &mut States) -> Result<Self::States> {
///         states.map("firings")
///     }
///
///     fn process(
///         &self, firings: &Self::States, _: &String, window: &TimeWindow, records: Vec<u64>,
///         ctx: &mut WindowContext<'_, Self::Output>,
///     ) -> Result<()> {
///         let count = firings.get(window)?.unwrap_or(0) + 1;
///         firings.put(window, count);
///         ctx.collect((window.end, count, records.len() as u32));
///         Ok(())
///     }
///
///     fn clear(&self, firings: &Self::States, window: &TimeWindow) -> Result<()> {
///         firings.remove(window);
///         Ok(())
///     }
/// }
/// ```
pub trait ProcessWindowFunction<K: Data, T: Data, W: Window>: 'static {
    /// The type of the records that it emits.
    type Output: Data;
    /// The handles of its states.
    type States: 'static;

    /// Declares the states. Called once in every instance.
    fn open(&self, states: &mut States) -> Result<Self::States>;

    /// Handles the records of a window that fires, in the order of their arrival.
    fn process(
        &self,
        states: &Self::States,
        key: &K,
        window: &W,
        records: Vec<T>,
        ctx: &mut WindowContext<'_, Self::Output>,
    ) -> Result<()>;

    /// Clears a window's state after its end and the allowed lateness have passed. Merging windows (sessions) cannot
    /// have per-window state, because a merge replaces them before this call.
    fn clear(&self, states: &Self::States, window: &W) -> Result<()> {
        let (_, _) = (states, window);
        Ok(())
    }
}

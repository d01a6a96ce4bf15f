//! Sliding windows of a number of records.

use super::{KeyedStream, Stream};
use crate::data::Data;
use crate::error::Result;
use crate::operator::{KeyedContext, KeyedProcessFunction};
use crate::state::{States, ValueState};

/// Passes the last records of a key to a function, and tells it whether a window ends with them.
struct LastRecords<F, U> {
    size: usize,
    slide: u32,
    state: &'static str,
    function: F,
    output: std::marker::PhantomData<fn() -> U>,
}

impl<K: Data, T: Data, U: Data, F> KeyedProcessFunction<K, T> for LastRecords<F, U>
where
    F: Fn(&[T], bool, &mut KeyedContext<K, U>) -> Result<()> + 'static,
{
    type Output = U;
    /// The number of records since the last window, and the last records.
    type States = ValueState<(u32, Vec<T>)>;

    fn open(&self, states: &mut States) -> Result<Self::States> {
        states.value(self.state)
    }

    fn process(&self, state: &Self::States, value: T, ctx: &mut KeyedContext<K, U>) -> Result<()> {
        let (count, mut records) = state.take().unwrap_or_default();
        records.push(value);
        records.drain(..records.len().saturating_sub(self.size));
        let count = if count + 1 < self.slide { count + 1 } else { 0 };
        (self.function)(&records, count == 0, ctx)?;
        state.set((count, records));
        Ok(())
    }
}

impl<K: Data, T: Data> KeyedStream<K, T> {
    /// After every `slide` records of a key, passes its last `size` records to a function: Flink's
    /// `countWindow(size, slide)`. The first windows have fewer.
    pub fn count_window<U: Data>(
        &self,
        size: u32,
        slide: u32,
        function: impl Fn(&[T], &mut KeyedContext<K, U>) -> Result<()> + 'static,
    ) -> Stream<U> {
        self.last_records("count-window", (size, slide), move |records, ends, ctx| match ends {
            true => function(records, ctx),
            false => Ok(()),
        })
    }

    /// Like [`count_window`](Self::count_window), but calls the function for each record.
    #[doc(hidden)]
    pub fn last_records<U: Data>(
        &self,
        state: &'static str,
        (size, slide): (u32, u32),
        function: impl Fn(&[T], bool, &mut KeyedContext<K, U>) -> Result<()> + 'static,
    ) -> Stream<U> {
        if size == 0 || slide == 0 {
            let error = format!("a count window has the size {size} and the slide {slide}: both must be at least 1");
            self.stream.definition.borrow_mut().errors.push(error);
        }
        let function = LastRecords { size: size as usize, slide, state, function, output: std::marker::PhantomData };
        self.operator("count-window", "Count Window", function)
    }
}

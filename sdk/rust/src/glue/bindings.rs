//! What `wit-bindgen` makes of `sdk/wit`; `scripts/bindings` writes it.
//! Made from: f51dbb0bb0103b9e415f21d051891f51d2061dcc2ca9df38ec0e1eeb350fa39d
#[allow(dead_code, clippy::all)]
pub mod millrace {
    pub mod app {
        /// The host functions that operators call. During `program.build` and `program.splits`, all of them trap except `log`
        /// and `report-panic`.
        #[allow(dead_code, async_fn_in_trait, unused_imports, clippy::all)]
        pub mod host {
            #[used]
            #[doc(hidden)]
            static __FORCE_SECTION_REF: fn() = super::super::super::__link_custom_section_describing_imports;
            use super::super::super::_rt;
            /// Which clock a timer follows.
            #[repr(u8)]
            #[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
            pub enum Clock {
                EventTime,
                ProcessingTime,
            }
            impl ::core::fmt::Debug for Clock {
                fn fmt(
                    &self,
                    f: &mut ::core::fmt::Formatter<'_>,
                ) -> ::core::fmt::Result {
                    match self {
                        Clock::EventTime => f.debug_tuple("Clock::EventTime").finish(),
                        Clock::ProcessingTime => {
                            f.debug_tuple("Clock::ProcessingTime").finish()
                        }
                    }
                }
            }
            impl Clock {
                #[doc(hidden)]
                pub unsafe fn _lift(val: u8) -> Clock {
                    if !cfg!(debug_assertions) {
                        return unsafe { ::core::mem::transmute(val) };
                    }
                    match val {
                        0 => Clock::EventTime,
                        1 => Clock::ProcessingTime,
                        _ => panic!("invalid enum discriminant"),
                    }
                }
            }
            /// A value added to an accumulator. Each kind has one rule for merging two values, used both across the calls of a
            /// subtask and across subtasks. The names are Flink's.
            #[derive(Clone, Copy)]
            pub enum Accumulated {
                /// The sum, which wraps around.
                LongCounter(i64),
                /// The sum.
                DoubleCounter(f64),
                /// The minimum; infinity if nothing was added.
                DoubleMinimum(f64),
                /// The maximum; minus infinity if nothing was added.
                DoubleMaximum(f64),
                /// A sum and a count, shown as the average.
                AverageAccumulator((f64, u64)),
            }
            impl ::core::fmt::Debug for Accumulated {
                fn fmt(
                    &self,
                    f: &mut ::core::fmt::Formatter<'_>,
                ) -> ::core::fmt::Result {
                    match self {
                        Accumulated::LongCounter(e) => {
                            f.debug_tuple("Accumulated::LongCounter").field(e).finish()
                        }
                        Accumulated::DoubleCounter(e) => {
                            f.debug_tuple("Accumulated::DoubleCounter").field(e).finish()
                        }
                        Accumulated::DoubleMinimum(e) => {
                            f.debug_tuple("Accumulated::DoubleMinimum").field(e).finish()
                        }
                        Accumulated::DoubleMaximum(e) => {
                            f.debug_tuple("Accumulated::DoubleMaximum").field(e).finish()
                        }
                        Accumulated::AverageAccumulator(e) => {
                            f.debug_tuple("Accumulated::AverageAccumulator")
                                .field(e)
                                .finish()
                        }
                    }
                }
            }
            #[derive(Clone)]
            pub struct Addition {
                pub node: u32,
                /// Unique within the node: 1 to 100 bytes.
                pub name: _rt::String,
                pub added: Accumulated,
            }
            impl ::core::fmt::Debug for Addition {
                fn fmt(
                    &self,
                    f: &mut ::core::fmt::Formatter<'_>,
                ) -> ::core::fmt::Result {
                    f.debug_struct("Addition")
                        .field("node", &self.node)
                        .field("name", &self.name)
                        .field("added", &self.added)
                        .finish()
                }
            }
            #[repr(u8)]
            #[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
            pub enum Level {
                Error,
                Warn,
                Info,
                Debug,
            }
            impl ::core::fmt::Debug for Level {
                fn fmt(
                    &self,
                    f: &mut ::core::fmt::Formatter<'_>,
                ) -> ::core::fmt::Result {
                    match self {
                        Level::Error => f.debug_tuple("Level::Error").finish(),
                        Level::Warn => f.debug_tuple("Level::Warn").finish(),
                        Level::Info => f.debug_tuple("Level::Info").finish(),
                        Level::Debug => f.debug_tuple("Level::Debug").finish(),
                    }
                }
            }
            impl Level {
                #[doc(hidden)]
                pub unsafe fn _lift(val: u8) -> Level {
                    if !cfg!(debug_assertions) {
                        return unsafe { ::core::mem::transmute(val) };
                    }
                    match val {
                        0 => Level::Error,
                        1 => Level::Warn,
                        2 => Level::Info,
                        3 => Level::Debug,
                        _ => panic!("invalid enum discriminant"),
                    }
                }
            }
            #[allow(unused_unsafe, clippy::all)]
            /// Emits a batch. The host copies the bytes at once, then blocks until a buffer is free (backpressure). Traps if the
            /// batch is malformed or the port has no edge.
            #[allow(async_fn_in_trait)]
            pub fn emit(node: u32, port: u32, batch: &[u8]) -> () {
                unsafe {
                    let vec0 = batch;
                    let ptr0 = vec0.as_ptr().cast::<u8>();
                    let len0 = vec0.len();
                    #[cfg(target_arch = "wasm32")]
                    #[link(wasm_import_module = "millrace:app/host@0.4.0")]
                    unsafe extern "C" {
                        #[link_name = "emit"]
                        fn wit_import1(_: i32, _: i32, _: *mut u8, _: usize);
                    }
                    #[cfg(not(target_arch = "wasm32"))]
                    unsafe extern "C" fn wit_import1(
                        _: i32,
                        _: i32,
                        _: *mut u8,
                        _: usize,
                    ) {
                        unreachable!()
                    }
                    wit_import1(
                        _rt::as_i32(&node),
                        _rt::as_i32(&port),
                        ptr0.cast_mut(),
                        len0,
                    );
                }
            }
            #[allow(unused_unsafe, clippy::all)]
            /// Sets the output watermark of a node that generates watermarks. The watermark follows everything the node has
            /// emitted so far. In a source's task it applies to the current split (see `turn`).
            ///
            /// Call it for every batch that has records: a timestamp that does not exceed the last one leaves the watermark
            /// unchanged, but shows that the node is not idle.
            #[allow(async_fn_in_trait)]
            pub fn emit_watermark(node: u32, timestamp: i64) -> () {
                unsafe {
                    #[cfg(target_arch = "wasm32")]
                    #[link(wasm_import_module = "millrace:app/host@0.4.0")]
                    unsafe extern "C" {
                        #[link_name = "emit-watermark"]
                        fn wit_import0(_: i32, _: i64);
                    }
                    #[cfg(not(target_arch = "wasm32"))]
                    unsafe extern "C" fn wit_import0(_: i32, _: i64) {
                        unreachable!()
                    }
                    wit_import0(_rt::as_i32(&node), _rt::as_i64(&timestamp));
                }
            }
            #[allow(unused_unsafe, clippy::all)]
            /// Reads state. `keys` is a KEYED batch of state keys with empty payloads. Returns a batch without keys that has one
            /// row per key, in order: the byte 0 if the key is absent, or the byte 1 and the value. A large result is cut short
            /// after at least one row; the guest then requests the remaining keys.
            #[allow(async_fn_in_trait)]
            pub fn get(state: u32, keys: &[u8]) -> _rt::Vec<u8> {
                unsafe {
                    #[cfg_attr(target_pointer_width = "64", repr(align(8)))]
                    #[cfg_attr(target_pointer_width = "32", repr(align(4)))]
                    struct RetArea(
                        [::core::mem::MaybeUninit<
                            u8,
                        >; 2 * ::core::mem::size_of::<*const u8>()],
                    );
                    let mut ret_area = RetArea(
                        [::core::mem::MaybeUninit::uninit(); 2
                            * ::core::mem::size_of::<*const u8>()],
                    );
                    let vec0 = keys;
                    let ptr0 = vec0.as_ptr().cast::<u8>();
                    let len0 = vec0.len();
                    let ptr1 = ret_area.0.as_mut_ptr().cast::<u8>();
                    #[cfg(target_arch = "wasm32")]
                    #[link(wasm_import_module = "millrace:app/host@0.4.0")]
                    unsafe extern "C" {
                        #[link_name = "get"]
                        fn wit_import2(_: i32, _: *mut u8, _: usize, _: *mut u8);
                    }
                    #[cfg(not(target_arch = "wasm32"))]
                    unsafe extern "C" fn wit_import2(
                        _: i32,
                        _: *mut u8,
                        _: usize,
                        _: *mut u8,
                    ) {
                        unreachable!()
                    }
                    wit_import2(_rt::as_i32(&state), ptr0.cast_mut(), len0, ptr1);
                    let l3 = *ptr1.add(0).cast::<*mut u8>();
                    let l4 = *ptr1
                        .add(::core::mem::size_of::<*const u8>())
                        .cast::<usize>();
                    let len5 = l4;
                    let result6 = <_ as From<
                        _rt::Vec<_>,
                    >>::from(_rt::Vec::from_raw_parts(l3.cast(), len5, len5));
                    result6
                }
            }
            #[allow(unused_unsafe, clippy::all)]
            /// Reads state in the order of (key group, state key), including earlier `put`s. Returns a KEYED batch of state keys
            /// and values: about `max-bytes`, and at least one row unless the scan is complete. It starts at the first state key
            /// that begins with `prefix` and comes after `after` (none: from the beginning). To read the entries of one key, pass
            /// the key's length, the key and the beginning of a sub-key as `prefix`.
            #[allow(async_fn_in_trait)]
            pub fn scan(
                state: u32,
                prefix: &[u8],
                after: ::core::option::Option<&[u8]>,
                max_bytes: u32,
            ) -> _rt::Vec<u8> {
                unsafe {
                    #[cfg_attr(target_pointer_width = "64", repr(align(8)))]
                    #[cfg_attr(target_pointer_width = "32", repr(align(4)))]
                    struct RetArea(
                        [::core::mem::MaybeUninit<
                            u8,
                        >; 2 * ::core::mem::size_of::<*const u8>()],
                    );
                    let mut ret_area = RetArea(
                        [::core::mem::MaybeUninit::uninit(); 2
                            * ::core::mem::size_of::<*const u8>()],
                    );
                    let vec0 = prefix;
                    let ptr0 = vec0.as_ptr().cast::<u8>();
                    let len0 = vec0.len();
                    let (result2_0, result2_1, result2_2) = match after {
                        Some(e) => {
                            let vec1 = e;
                            let ptr1 = vec1.as_ptr().cast::<u8>();
                            let len1 = vec1.len();
                            (1i32, ptr1.cast_mut(), len1)
                        }
                        None => (0i32, ::core::ptr::null_mut(), 0usize),
                    };
                    let ptr3 = ret_area.0.as_mut_ptr().cast::<u8>();
                    #[cfg(target_arch = "wasm32")]
                    #[link(wasm_import_module = "millrace:app/host@0.4.0")]
                    unsafe extern "C" {
                        #[link_name = "scan"]
                        fn wit_import4(
                            _: i32,
                            _: *mut u8,
                            _: usize,
                            _: i32,
                            _: *mut u8,
                            _: usize,
                            _: i32,
                            _: *mut u8,
                        );
                    }
                    #[cfg(not(target_arch = "wasm32"))]
                    unsafe extern "C" fn wit_import4(
                        _: i32,
                        _: *mut u8,
                        _: usize,
                        _: i32,
                        _: *mut u8,
                        _: usize,
                        _: i32,
                        _: *mut u8,
                    ) {
                        unreachable!()
                    }
                    wit_import4(
                        _rt::as_i32(&state),
                        ptr0.cast_mut(),
                        len0,
                        result2_0,
                        result2_1,
                        result2_2,
                        _rt::as_i32(&max_bytes),
                        ptr3,
                    );
                    let l5 = *ptr3.add(0).cast::<*mut u8>();
                    let l6 = *ptr3
                        .add(::core::mem::size_of::<*const u8>())
                        .cast::<usize>();
                    let len7 = l6;
                    let result8 = <_ as From<
                        _rt::Vec<_>,
                    >>::from(_rt::Vec::from_raw_parts(l5.cast(), len7, len7));
                    result8
                }
            }
            #[allow(unused_unsafe, clippy::all)]
            /// Changes state. `changes` is a KEYED batch of state keys, applied in order. The first byte of each payload selects
            /// the operation:
            ///
            /// * 0, alone: deletes the entry.
            /// * 1, then a value: sets the entry.
            /// * 2, then bytes: appends them to the value. If the value is missing and the state `expires`, the bytes begin with
            ///   the expiry time.
            /// * 3, alone: deletes all entries of the key whose sub-keys begin with the row's sub-key.
            #[allow(async_fn_in_trait)]
            pub fn put(state: u32, changes: &[u8]) -> () {
                unsafe {
                    let vec0 = changes;
                    let ptr0 = vec0.as_ptr().cast::<u8>();
                    let len0 = vec0.len();
                    #[cfg(target_arch = "wasm32")]
                    #[link(wasm_import_module = "millrace:app/host@0.4.0")]
                    unsafe extern "C" {
                        #[link_name = "put"]
                        fn wit_import1(_: i32, _: *mut u8, _: usize);
                    }
                    #[cfg(not(target_arch = "wasm32"))]
                    unsafe extern "C" fn wit_import1(_: i32, _: *mut u8, _: usize) {
                        unreachable!()
                    }
                    wit_import1(_rt::as_i32(&state), ptr0.cast_mut(), len0);
                }
            }
            #[allow(unused_unsafe, clippy::all)]
            /// Sets and deletes timers of a node. `changes` is a KEYED and TIMESTAMPED batch. Each row has the timer's timestamp,
            /// and a payload of one byte (1 set, 0 delete) followed by the namespace. A timer is identified by (key, namespace,
            /// timestamp). Setting an existing timer or deleting a missing one has no effect.
            #[allow(async_fn_in_trait)]
            pub fn set_timers(node: u32, clock: Clock, changes: &[u8]) -> () {
                unsafe {
                    let vec0 = changes;
                    let ptr0 = vec0.as_ptr().cast::<u8>();
                    let len0 = vec0.len();
                    #[cfg(target_arch = "wasm32")]
                    #[link(wasm_import_module = "millrace:app/host@0.4.0")]
                    unsafe extern "C" {
                        #[link_name = "set-timers"]
                        fn wit_import1(_: i32, _: i32, _: *mut u8, _: usize);
                    }
                    #[cfg(not(target_arch = "wasm32"))]
                    unsafe extern "C" fn wit_import1(
                        _: i32,
                        _: i32,
                        _: *mut u8,
                        _: usize,
                    ) {
                        unreachable!()
                    }
                    wit_import1(
                        _rt::as_i32(&node),
                        clock.clone() as i32,
                        ptr0.cast_mut(),
                        len0,
                    );
                }
            }
            #[allow(unused_unsafe, clippy::all)]
            /// Adds to accumulators, which users can read while the job runs and after it ends. Each is also a metric of its
            /// operator. Accumulators belong to the attempt: they are not checkpointed, and a restored attempt starts without
            /// them.
            ///
            /// Call this once for many records, at the end of a call, with what was added since the last time. To show an
            /// accumulator from the start, add its empty value. Traps if a node has more than 32 accumulators.
            #[allow(async_fn_in_trait)]
            pub fn accumulate(additions: &[Addition]) -> () {
                unsafe {
                    let vec3 = additions;
                    let len3 = vec3.len();
                    let layout3 = _rt::alloc::Layout::from_size_align(
                            vec3.len() * (32 + 2 * ::core::mem::size_of::<*const u8>()),
                            8,
                        )
                        .unwrap();
                    let (result3, _cleanup3) = wit_bindgen::rt::Cleanup::new(layout3);
                    for (i, e) in vec3.into_iter().enumerate() {
                        let base = result3
                            .add(i * (32 + 2 * ::core::mem::size_of::<*const u8>()));
                        {
                            let Addition { node: node0, name: name0, added: added0 } = e;
                            *base.add(0).cast::<i32>() = _rt::as_i32(node0);
                            let vec1 = name0;
                            let ptr1 = vec1.as_ptr().cast::<u8>();
                            let len1 = vec1.len();
                            *base
                                .add(2 * ::core::mem::size_of::<*const u8>())
                                .cast::<usize>() = len1;
                            *base
                                .add(::core::mem::size_of::<*const u8>())
                                .cast::<*mut u8>() = ptr1.cast_mut();
                            match added0 {
                                Accumulated::LongCounter(e) => {
                                    *base
                                        .add(8 + 2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<u8>() = (0i32) as u8;
                                    *base
                                        .add(16 + 2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<i64>() = _rt::as_i64(e);
                                }
                                Accumulated::DoubleCounter(e) => {
                                    *base
                                        .add(8 + 2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<u8>() = (1i32) as u8;
                                    *base
                                        .add(16 + 2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<f64>() = _rt::as_f64(e);
                                }
                                Accumulated::DoubleMinimum(e) => {
                                    *base
                                        .add(8 + 2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<u8>() = (2i32) as u8;
                                    *base
                                        .add(16 + 2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<f64>() = _rt::as_f64(e);
                                }
                                Accumulated::DoubleMaximum(e) => {
                                    *base
                                        .add(8 + 2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<u8>() = (3i32) as u8;
                                    *base
                                        .add(16 + 2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<f64>() = _rt::as_f64(e);
                                }
                                Accumulated::AverageAccumulator(e) => {
                                    *base
                                        .add(8 + 2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<u8>() = (4i32) as u8;
                                    let (t2_0, t2_1) = e;
                                    *base
                                        .add(16 + 2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<f64>() = _rt::as_f64(t2_0);
                                    *base
                                        .add(24 + 2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<i64>() = _rt::as_i64(t2_1);
                                }
                            }
                        }
                    }
                    #[cfg(target_arch = "wasm32")]
                    #[link(wasm_import_module = "millrace:app/host@0.4.0")]
                    unsafe extern "C" {
                        #[link_name = "accumulate"]
                        fn wit_import4(_: *mut u8, _: usize);
                    }
                    #[cfg(not(target_arch = "wasm32"))]
                    unsafe extern "C" fn wit_import4(_: *mut u8, _: usize) {
                        unreachable!()
                    }
                    wit_import4(result3, len3);
                }
            }
            #[allow(unused_unsafe, clippy::all)]
            /// The wall clock, in milliseconds since 1970-01-01T00:00:00Z.
            #[allow(async_fn_in_trait)]
            pub fn now_ms() -> i64 {
                unsafe {
                    #[cfg(target_arch = "wasm32")]
                    #[link(wasm_import_module = "millrace:app/host@0.4.0")]
                    unsafe extern "C" {
                        #[link_name = "now-ms"]
                        fn wit_import0() -> i64;
                    }
                    #[cfg(not(target_arch = "wasm32"))]
                    unsafe extern "C" fn wit_import0() -> i64 {
                        unreachable!()
                    }
                    let ret = wit_import0();
                    ret
                }
            }
            #[allow(unused_unsafe, clippy::all)]
            /// Writes a line to the task's log. Lines beyond the rate limit are counted and dropped.
            #[allow(async_fn_in_trait)]
            pub fn log(level: Level, message: &str) -> () {
                unsafe {
                    let vec0 = message;
                    let ptr0 = vec0.as_ptr().cast::<u8>();
                    let len0 = vec0.len();
                    #[cfg(target_arch = "wasm32")]
                    #[link(wasm_import_module = "millrace:app/host@0.4.0")]
                    unsafe extern "C" {
                        #[link_name = "log"]
                        fn wit_import1(_: i32, _: *mut u8, _: usize);
                    }
                    #[cfg(not(target_arch = "wasm32"))]
                    unsafe extern "C" fn wit_import1(_: i32, _: *mut u8, _: usize) {
                        unreachable!()
                    }
                    wit_import1(level.clone() as i32, ptr0.cast_mut(), len0);
                }
            }
            #[allow(unused_unsafe, clippy::all)]
            /// Reports why the guest is about to trap. The message becomes part of the task's failure.
            #[allow(async_fn_in_trait)]
            pub fn report_panic(message: &str) -> () {
                unsafe {
                    let vec0 = message;
                    let ptr0 = vec0.as_ptr().cast::<u8>();
                    let len0 = vec0.len();
                    #[cfg(target_arch = "wasm32")]
                    #[link(wasm_import_module = "millrace:app/host@0.4.0")]
                    unsafe extern "C" {
                        #[link_name = "report-panic"]
                        fn wit_import1(_: *mut u8, _: usize);
                    }
                    #[cfg(not(target_arch = "wasm32"))]
                    unsafe extern "C" fn wit_import1(_: *mut u8, _: usize) {
                        unreachable!()
                    }
                    wit_import1(ptr0.cast_mut(), len0);
                }
            }
        }
        /// The graph that an application's builder returns: Flink's StreamGraph.
        #[allow(dead_code, async_fn_in_trait, unused_imports, clippy::all)]
        pub mod graph {
            #[used]
            #[doc(hidden)]
            static __FORCE_SECTION_REF: fn() = super::super::super::__link_custom_section_describing_imports;
            use super::super::super::_rt;
            /// How the records of an edge are spread over the subtasks of its target.
            #[repr(u8)]
            #[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
            pub enum Partitioning {
                /// Subtask i to subtask i; both ends have the same parallelism.
                Forward,
                /// Round-robin to all targets, a batch at a time.
                Rebalance,
                /// Round-robin within the group of targets that is local to the producer.
                Rescale,
                /// By the key group of the record's key; the records of the port carry keys.
                Hash,
                /// Every record to every target.
                Broadcast,
                /// Every record to the first subtask.
                Global,
                /// Each batch to a random target.
                Shuffle,
            }
            impl ::core::fmt::Debug for Partitioning {
                fn fmt(
                    &self,
                    f: &mut ::core::fmt::Formatter<'_>,
                ) -> ::core::fmt::Result {
                    match self {
                        Partitioning::Forward => {
                            f.debug_tuple("Partitioning::Forward").finish()
                        }
                        Partitioning::Rebalance => {
                            f.debug_tuple("Partitioning::Rebalance").finish()
                        }
                        Partitioning::Rescale => {
                            f.debug_tuple("Partitioning::Rescale").finish()
                        }
                        Partitioning::Hash => {
                            f.debug_tuple("Partitioning::Hash").finish()
                        }
                        Partitioning::Broadcast => {
                            f.debug_tuple("Partitioning::Broadcast").finish()
                        }
                        Partitioning::Global => {
                            f.debug_tuple("Partitioning::Global").finish()
                        }
                        Partitioning::Shuffle => {
                            f.debug_tuple("Partitioning::Shuffle").finish()
                        }
                    }
                }
            }
            impl Partitioning {
                #[doc(hidden)]
                pub unsafe fn _lift(val: u8) -> Partitioning {
                    if !cfg!(debug_assertions) {
                        return unsafe { ::core::mem::transmute(val) };
                    }
                    match val {
                        0 => Partitioning::Forward,
                        1 => Partitioning::Rebalance,
                        2 => Partitioning::Rescale,
                        3 => Partitioning::Hash,
                        4 => Partitioning::Broadcast,
                        5 => Partitioning::Global,
                        6 => Partitioning::Shuffle,
                        _ => panic!("invalid enum discriminant"),
                    }
                }
            }
            /// The encoding of a record's payload. See the package's documentation.
            #[repr(u8)]
            #[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
            pub enum Format {
                Internal,
                Raw,
                Json,
                Msgpack,
                Fields,
            }
            impl ::core::fmt::Debug for Format {
                fn fmt(
                    &self,
                    f: &mut ::core::fmt::Formatter<'_>,
                ) -> ::core::fmt::Result {
                    match self {
                        Format::Internal => f.debug_tuple("Format::Internal").finish(),
                        Format::Raw => f.debug_tuple("Format::Raw").finish(),
                        Format::Json => f.debug_tuple("Format::Json").finish(),
                        Format::Msgpack => f.debug_tuple("Format::Msgpack").finish(),
                        Format::Fields => f.debug_tuple("Format::Fields").finish(),
                    }
                }
            }
            impl Format {
                #[doc(hidden)]
                pub unsafe fn _lift(val: u8) -> Format {
                    if !cfg!(debug_assertions) {
                        return unsafe { ::core::mem::transmute(val) };
                    }
                    match val {
                        0 => Format::Internal,
                        1 => Format::Raw,
                        2 => Format::Json,
                        3 => Format::Msgpack,
                        4 => Format::Fields,
                        _ => panic!("invalid enum discriminant"),
                    }
                }
            }
            /// Flink's ChainingStrategy.
            #[repr(u8)]
            #[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
            pub enum Chaining {
                /// Chain to the predecessor and let successors chain.
                Always,
                /// Begin a chain: never chain to the predecessor, let successors chain.
                Head,
                /// Neither chain to the predecessor nor let successors chain.
                Never,
            }
            impl ::core::fmt::Debug for Chaining {
                fn fmt(
                    &self,
                    f: &mut ::core::fmt::Formatter<'_>,
                ) -> ::core::fmt::Result {
                    match self {
                        Chaining::Always => f.debug_tuple("Chaining::Always").finish(),
                        Chaining::Head => f.debug_tuple("Chaining::Head").finish(),
                        Chaining::Never => f.debug_tuple("Chaining::Never").finish(),
                    }
                }
            }
            impl Chaining {
                #[doc(hidden)]
                pub unsafe fn _lift(val: u8) -> Chaining {
                    if !cfg!(debug_assertions) {
                        return unsafe { ::core::mem::transmute(val) };
                    }
                    match val {
                        0 => Chaining::Always,
                        1 => Chaining::Head,
                        2 => Chaining::Never,
                        _ => panic!("invalid enum discriminant"),
                    }
                }
            }
            /// Code of a component of the bundle.
            #[derive(Clone)]
            pub struct GuestCode {
                /// The component's name in the manifest; none: the component whose builder returned this graph.
                pub component: ::core::option::Option<_rt::String>,
                /// The function to run, for components that look up their code by name; otherwise empty.
                pub function: _rt::String,
                /// Configuration for the operator; empty if there is none. The host reads only values that begin with `millrace.`:
                /// for example, `millrace.event-time` declares that the operator needs watermarks.
                pub config: _rt::String,
            }
            impl ::core::fmt::Debug for GuestCode {
                fn fmt(
                    &self,
                    f: &mut ::core::fmt::Formatter<'_>,
                ) -> ::core::fmt::Result {
                    f.debug_struct("GuestCode")
                        .field("component", &self.component)
                        .field("function", &self.function)
                        .field("config", &self.config)
                        .finish()
                }
            }
            /// A connector that is part of the host.
            #[derive(Clone)]
            pub struct NativeConnector {
                /// Its name, such as `file`, `datagen`, `print`, `discard`, `collect` or `http-lookup`.
                pub connector: _rt::String,
                /// Its options, as a JSON object.
                pub options: _rt::String,
            }
            impl ::core::fmt::Debug for NativeConnector {
                fn fmt(
                    &self,
                    f: &mut ::core::fmt::Formatter<'_>,
                ) -> ::core::fmt::Result {
                    f.debug_struct("NativeConnector")
                        .field("connector", &self.connector)
                        .field("options", &self.options)
                        .finish()
                }
            }
            #[derive(Clone)]
            pub enum NodeKind {
                /// A source in the guest, read by `poll`.
                Source(GuestCode),
                /// An operator in the guest.
                Operator(GuestCode),
                /// A source in the host.
                NativeSource(NativeConnector),
                /// A sink in the host.
                NativeSink(NativeConnector),
                /// An operator in the host: one input, port 0, and one output, port 0, whose records have no keys.
                NativeOperator(NativeConnector),
            }
            impl ::core::fmt::Debug for NodeKind {
                fn fmt(
                    &self,
                    f: &mut ::core::fmt::Formatter<'_>,
                ) -> ::core::fmt::Result {
                    match self {
                        NodeKind::Source(e) => {
                            f.debug_tuple("NodeKind::Source").field(e).finish()
                        }
                        NodeKind::Operator(e) => {
                            f.debug_tuple("NodeKind::Operator").field(e).finish()
                        }
                        NodeKind::NativeSource(e) => {
                            f.debug_tuple("NodeKind::NativeSource").field(e).finish()
                        }
                        NodeKind::NativeSink(e) => {
                            f.debug_tuple("NodeKind::NativeSink").field(e).finish()
                        }
                        NodeKind::NativeOperator(e) => {
                            f.debug_tuple("NodeKind::NativeOperator").field(e).finish()
                        }
                    }
                }
            }
            /// Flink's watermark alignment: pauses sources that are ahead of the others in their group.
            #[derive(Clone)]
            pub struct WatermarkAlignment {
                /// Sources of one group wait for each other.
                pub group: _rt::String,
                /// How far a source's watermark may be ahead of the group's minimum, in milliseconds.
                pub max_drift_ms: u64,
                /// The interval at which sources report their watermark and receive the group's, in milliseconds.
                pub update_interval_ms: u64,
            }
            impl ::core::fmt::Debug for WatermarkAlignment {
                fn fmt(
                    &self,
                    f: &mut ::core::fmt::Formatter<'_>,
                ) -> ::core::fmt::Result {
                    f.debug_struct("WatermarkAlignment")
                        .field("group", &self.group)
                        .field("max-drift-ms", &self.max_drift_ms)
                        .field("update-interval-ms", &self.update_interval_ms)
                        .finish()
                }
            }
            /// One operator of the application. Its id is its position in `stream-graph.nodes`.
            #[derive(Clone)]
            pub struct Node {
                /// Names the operator's state and metrics; unique in the graph; stable between versions.
                pub uid: _rt::String,
                /// The display name.
                pub name: _rt::String,
                pub kind: NodeKind,
                /// The number of subtasks; none: the default of the run.
                pub parallelism: ::core::option::Option<u32>,
                /// The number of key groups; none: derived from the parallelism as Flink does.
                pub max_parallelism: ::core::option::Option<u32>,
                /// none: the inputs' group if they agree, else `default`.
                pub slot_sharing_group: ::core::option::Option<_rt::String>,
                pub chaining: Chaining,
                /// The operator sets its own output watermark with `emit-watermark`. Otherwise the host forwards the minimum of the
                /// input watermarks.
                pub generates_watermarks: bool,
                /// For a node that generates watermarks: they depend on the clock as well as on records. Every
                /// `pipeline.auto-watermark-interval` (Flink's option), the host calls `timers` with the clock `processing-time`
                /// and no rows, once for each split that is not idle (see `turn`). What the node emits in these calls does not
                /// count as activity for the idle timeout.
                pub periodic_watermarks: bool,
                /// For a node that generates watermarks: it becomes idle after this many milliseconds without a call to
                /// `emit-watermark`; none: never. An idle node does not hold back downstream watermarks. In a source's task the
                /// timeout applies to each split, and the node is idle when all splits are. A split that has more records and is
                /// waiting for its turn is not idle.
                pub idle_timeout_ms: ::core::option::Option<u64>,
                /// For a node that generates watermarks in a source's task: how that source waits for others.
                pub alignment: ::core::option::Option<WatermarkAlignment>,
            }
            impl ::core::fmt::Debug for Node {
                fn fmt(
                    &self,
                    f: &mut ::core::fmt::Formatter<'_>,
                ) -> ::core::fmt::Result {
                    f.debug_struct("Node")
                        .field("uid", &self.uid)
                        .field("name", &self.name)
                        .field("kind", &self.kind)
                        .field("parallelism", &self.parallelism)
                        .field("max-parallelism", &self.max_parallelism)
                        .field("slot-sharing-group", &self.slot_sharing_group)
                        .field("chaining", &self.chaining)
                        .field("generates-watermarks", &self.generates_watermarks)
                        .field("periodic-watermarks", &self.periodic_watermarks)
                        .field("idle-timeout-ms", &self.idle_timeout_ms)
                        .field("alignment", &self.alignment)
                        .finish()
                }
            }
            /// A stream between two nodes. A producer has one port for each of its outputs (the main output, a side output, an
            /// output with keys). All edges of a port receive the same rows.
            #[repr(C)]
            #[derive(Clone, Copy)]
            pub struct Edge {
                pub source: u32,
                pub source_port: u32,
                pub target: u32,
                pub target_port: u32,
                pub partitioning: Partitioning,
                pub format: Format,
            }
            impl ::core::fmt::Debug for Edge {
                fn fmt(
                    &self,
                    f: &mut ::core::fmt::Formatter<'_>,
                ) -> ::core::fmt::Result {
                    f.debug_struct("Edge")
                        .field("source", &self.source)
                        .field("source-port", &self.source_port)
                        .field("target", &self.target)
                        .field("target-port", &self.target_port)
                        .field("partitioning", &self.partitioning)
                        .field("format", &self.format)
                        .finish()
                }
            }
            #[derive(Clone)]
            pub struct StreamGraph {
                /// The application's name, shown unless the run overrides it.
                pub name: _rt::String,
                pub nodes: _rt::Vec<Node>,
                pub edges: _rt::Vec<Edge>,
            }
            impl ::core::fmt::Debug for StreamGraph {
                fn fmt(
                    &self,
                    f: &mut ::core::fmt::Formatter<'_>,
                ) -> ::core::fmt::Result {
                    f.debug_struct("StreamGraph")
                        .field("name", &self.name)
                        .field("nodes", &self.nodes)
                        .field("edges", &self.edges)
                        .finish()
                }
            }
        }
    }
    pub mod connector {
        /// What a connector may use besides `wasi:http`. In other instances, all these functions return an error.
        #[allow(dead_code, async_fn_in_trait, unused_imports, clippy::all)]
        pub mod outside {
            #[used]
            #[doc(hidden)]
            static __FORCE_SECTION_REF: fn() = super::super::super::__link_custom_section_describing_imports;
            use super::super::super::_rt;
            /// A TCP connection.
            #[derive(Debug)]
            #[repr(transparent)]
            pub struct Connection {
                handle: _rt::Resource<Connection>,
            }
            impl Connection {
                #[doc(hidden)]
                pub unsafe fn from_handle(handle: u32) -> Self {
                    Self {
                        handle: unsafe { _rt::Resource::from_handle(handle) },
                    }
                }
                #[doc(hidden)]
                pub fn take_handle(&self) -> u32 {
                    _rt::Resource::take_handle(&self.handle)
                }
                #[doc(hidden)]
                pub fn handle(&self) -> u32 {
                    _rt::Resource::handle(&self.handle)
                }
            }
            unsafe impl _rt::WasmResource for Connection {
                #[inline]
                unsafe fn drop(_handle: u32) {
                    #[cfg(target_arch = "wasm32")]
                    #[link(wasm_import_module = "millrace:connector/outside@0.1.0")]
                    unsafe extern "C" {
                        #[link_name = "[resource-drop]connection"]
                        fn drop(_: i32);
                    }
                    #[cfg(not(target_arch = "wasm32"))]
                    unsafe extern "C" fn drop(_: i32) {
                        unreachable!()
                    }
                    unsafe {
                        drop(_handle as i32);
                    }
                }
            }
            impl Connection {
                #[allow(unused_unsafe, clippy::all)]
                /// Connects to a host and port that are granted to the tenant.
                #[allow(async_fn_in_trait)]
                pub fn open(
                    host: &str,
                    port: u16,
                ) -> ::core::result::Result<Connection, _rt::String> {
                    unsafe {
                        #[cfg_attr(target_pointer_width = "64", repr(align(8)))]
                        #[cfg_attr(target_pointer_width = "32", repr(align(4)))]
                        struct RetArea(
                            [::core::mem::MaybeUninit<
                                u8,
                            >; 3 * ::core::mem::size_of::<*const u8>()],
                        );
                        let mut ret_area = RetArea(
                            [::core::mem::MaybeUninit::uninit(); 3
                                * ::core::mem::size_of::<*const u8>()],
                        );
                        let vec0 = host;
                        let ptr0 = vec0.as_ptr().cast::<u8>();
                        let len0 = vec0.len();
                        let ptr1 = ret_area.0.as_mut_ptr().cast::<u8>();
                        #[cfg(target_arch = "wasm32")]
                        #[link(wasm_import_module = "millrace:connector/outside@0.1.0")]
                        unsafe extern "C" {
                            #[link_name = "[static]connection.open"]
                            fn wit_import2(_: *mut u8, _: usize, _: i32, _: *mut u8);
                        }
                        #[cfg(not(target_arch = "wasm32"))]
                        unsafe extern "C" fn wit_import2(
                            _: *mut u8,
                            _: usize,
                            _: i32,
                            _: *mut u8,
                        ) {
                            unreachable!()
                        }
                        wit_import2(ptr0.cast_mut(), len0, _rt::as_i32(&port), ptr1);
                        let l3 = i32::from(*ptr1.add(0).cast::<u8>());
                        let result8 = match l3 {
                            0 => {
                                let e = {
                                    let l4 = *ptr1
                                        .add(::core::mem::size_of::<*const u8>())
                                        .cast::<i32>();
                                    Connection::from_handle(l4 as u32)
                                };
                                Ok(e)
                            }
                            1 => {
                                let e = {
                                    let l5 = *ptr1
                                        .add(::core::mem::size_of::<*const u8>())
                                        .cast::<*mut u8>();
                                    let l6 = *ptr1
                                        .add(2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<usize>();
                                    let len7 = l6;
                                    let bytes7 = _rt::Vec::from_raw_parts(
                                        l5.cast(),
                                        len7,
                                        len7,
                                    );
                                    _rt::string_lift(bytes7)
                                };
                                Err(e)
                            }
                            _ => _rt::invalid_enum_discriminant(),
                        };
                        result8
                    }
                }
            }
            impl Connection {
                #[allow(unused_unsafe, clippy::all)]
                /// Switches to TLS, and checks that the server's certificate names the host. `options` is a JSON object like the
                /// option `tls` of the host's connectors, or empty. It names keys by their secrets, so they never enter the guest.
                #[allow(async_fn_in_trait)]
                pub fn start_tls(
                    &self,
                    options: &str,
                ) -> ::core::result::Result<(), _rt::String> {
                    unsafe {
                        #[cfg_attr(target_pointer_width = "64", repr(align(8)))]
                        #[cfg_attr(target_pointer_width = "32", repr(align(4)))]
                        struct RetArea(
                            [::core::mem::MaybeUninit<
                                u8,
                            >; 3 * ::core::mem::size_of::<*const u8>()],
                        );
                        let mut ret_area = RetArea(
                            [::core::mem::MaybeUninit::uninit(); 3
                                * ::core::mem::size_of::<*const u8>()],
                        );
                        let vec0 = options;
                        let ptr0 = vec0.as_ptr().cast::<u8>();
                        let len0 = vec0.len();
                        let ptr1 = ret_area.0.as_mut_ptr().cast::<u8>();
                        #[cfg(target_arch = "wasm32")]
                        #[link(wasm_import_module = "millrace:connector/outside@0.1.0")]
                        unsafe extern "C" {
                            #[link_name = "[method]connection.start-tls"]
                            fn wit_import2(_: i32, _: *mut u8, _: usize, _: *mut u8);
                        }
                        #[cfg(not(target_arch = "wasm32"))]
                        unsafe extern "C" fn wit_import2(
                            _: i32,
                            _: *mut u8,
                            _: usize,
                            _: *mut u8,
                        ) {
                            unreachable!()
                        }
                        wit_import2((self).handle() as i32, ptr0.cast_mut(), len0, ptr1);
                        let l3 = i32::from(*ptr1.add(0).cast::<u8>());
                        let result7 = match l3 {
                            0 => {
                                let e = ();
                                Ok(e)
                            }
                            1 => {
                                let e = {
                                    let l4 = *ptr1
                                        .add(::core::mem::size_of::<*const u8>())
                                        .cast::<*mut u8>();
                                    let l5 = *ptr1
                                        .add(2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<usize>();
                                    let len6 = l5;
                                    let bytes6 = _rt::Vec::from_raw_parts(
                                        l4.cast(),
                                        len6,
                                        len6,
                                    );
                                    _rt::string_lift(bytes6)
                                };
                                Err(e)
                            }
                            _ => _rt::invalid_enum_discriminant(),
                        };
                        result7
                    }
                }
            }
            impl Connection {
                #[allow(unused_unsafe, clippy::all)]
                /// Sends all bytes.
                #[allow(async_fn_in_trait)]
                pub fn send(
                    &self,
                    bytes: &[u8],
                ) -> ::core::result::Result<(), _rt::String> {
                    unsafe {
                        #[cfg_attr(target_pointer_width = "64", repr(align(8)))]
                        #[cfg_attr(target_pointer_width = "32", repr(align(4)))]
                        struct RetArea(
                            [::core::mem::MaybeUninit<
                                u8,
                            >; 3 * ::core::mem::size_of::<*const u8>()],
                        );
                        let mut ret_area = RetArea(
                            [::core::mem::MaybeUninit::uninit(); 3
                                * ::core::mem::size_of::<*const u8>()],
                        );
                        let vec0 = bytes;
                        let ptr0 = vec0.as_ptr().cast::<u8>();
                        let len0 = vec0.len();
                        let ptr1 = ret_area.0.as_mut_ptr().cast::<u8>();
                        #[cfg(target_arch = "wasm32")]
                        #[link(wasm_import_module = "millrace:connector/outside@0.1.0")]
                        unsafe extern "C" {
                            #[link_name = "[method]connection.send"]
                            fn wit_import2(_: i32, _: *mut u8, _: usize, _: *mut u8);
                        }
                        #[cfg(not(target_arch = "wasm32"))]
                        unsafe extern "C" fn wit_import2(
                            _: i32,
                            _: *mut u8,
                            _: usize,
                            _: *mut u8,
                        ) {
                            unreachable!()
                        }
                        wit_import2((self).handle() as i32, ptr0.cast_mut(), len0, ptr1);
                        let l3 = i32::from(*ptr1.add(0).cast::<u8>());
                        let result7 = match l3 {
                            0 => {
                                let e = ();
                                Ok(e)
                            }
                            1 => {
                                let e = {
                                    let l4 = *ptr1
                                        .add(::core::mem::size_of::<*const u8>())
                                        .cast::<*mut u8>();
                                    let l5 = *ptr1
                                        .add(2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<usize>();
                                    let len6 = l5;
                                    let bytes6 = _rt::Vec::from_raw_parts(
                                        l4.cast(),
                                        len6,
                                        len6,
                                    );
                                    _rt::string_lift(bytes6)
                                };
                                Err(e)
                            }
                            _ => _rt::invalid_enum_discriminant(),
                        };
                        result7
                    }
                }
            }
            impl Connection {
                #[allow(unused_unsafe, clippy::all)]
                /// Returns up to `max-bytes` as soon as there are any, and none if nothing arrives in time. The list is empty once
                /// the peer has closed the connection.
                #[allow(async_fn_in_trait)]
                pub fn receive(
                    &self,
                    max_bytes: u32,
                    timeout_ms: u32,
                ) -> ::core::result::Result<
                    ::core::option::Option<_rt::Vec<u8>>,
                    _rt::String,
                > {
                    unsafe {
                        #[cfg_attr(target_pointer_width = "64", repr(align(8)))]
                        #[cfg_attr(target_pointer_width = "32", repr(align(4)))]
                        struct RetArea(
                            [::core::mem::MaybeUninit<
                                u8,
                            >; 4 * ::core::mem::size_of::<*const u8>()],
                        );
                        let mut ret_area = RetArea(
                            [::core::mem::MaybeUninit::uninit(); 4
                                * ::core::mem::size_of::<*const u8>()],
                        );
                        let ptr0 = ret_area.0.as_mut_ptr().cast::<u8>();
                        #[cfg(target_arch = "wasm32")]
                        #[link(wasm_import_module = "millrace:connector/outside@0.1.0")]
                        unsafe extern "C" {
                            #[link_name = "[method]connection.receive"]
                            fn wit_import1(_: i32, _: i32, _: i32, _: *mut u8);
                        }
                        #[cfg(not(target_arch = "wasm32"))]
                        unsafe extern "C" fn wit_import1(
                            _: i32,
                            _: i32,
                            _: i32,
                            _: *mut u8,
                        ) {
                            unreachable!()
                        }
                        wit_import1(
                            (self).handle() as i32,
                            _rt::as_i32(&max_bytes),
                            _rt::as_i32(&timeout_ms),
                            ptr0,
                        );
                        let l2 = i32::from(*ptr0.add(0).cast::<u8>());
                        let result10 = match l2 {
                            0 => {
                                let e = {
                                    let l3 = i32::from(
                                        *ptr0.add(::core::mem::size_of::<*const u8>()).cast::<u8>(),
                                    );
                                    match l3 {
                                        0 => None,
                                        1 => {
                                            let e = {
                                                let l4 = *ptr0
                                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>();
                                                let l5 = *ptr0
                                                    .add(3 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>();
                                                let len6 = l5;
                                                <_ as From<
                                                    _rt::Vec<_>,
                                                >>::from(_rt::Vec::from_raw_parts(l4.cast(), len6, len6))
                                            };
                                            Some(e)
                                        }
                                        _ => _rt::invalid_enum_discriminant(),
                                    }
                                };
                                Ok(e)
                            }
                            1 => {
                                let e = {
                                    let l7 = *ptr0
                                        .add(::core::mem::size_of::<*const u8>())
                                        .cast::<*mut u8>();
                                    let l8 = *ptr0
                                        .add(2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<usize>();
                                    let len9 = l8;
                                    let bytes9 = _rt::Vec::from_raw_parts(
                                        l7.cast(),
                                        len9,
                                        len9,
                                    );
                                    _rt::string_lift(bytes9)
                                };
                                Err(e)
                            }
                            _ => _rt::invalid_enum_discriminant(),
                        };
                        result10
                    }
                }
            }
            #[allow(unused_unsafe, clippy::all)]
            /// Returns the current value of a secret that the connector's node lists.
            #[allow(async_fn_in_trait)]
            pub fn secret(
                name: &str,
            ) -> ::core::result::Result<_rt::String, _rt::String> {
                unsafe {
                    #[cfg_attr(target_pointer_width = "64", repr(align(8)))]
                    #[cfg_attr(target_pointer_width = "32", repr(align(4)))]
                    struct RetArea(
                        [::core::mem::MaybeUninit<
                            u8,
                        >; 3 * ::core::mem::size_of::<*const u8>()],
                    );
                    let mut ret_area = RetArea(
                        [::core::mem::MaybeUninit::uninit(); 3
                            * ::core::mem::size_of::<*const u8>()],
                    );
                    let vec0 = name;
                    let ptr0 = vec0.as_ptr().cast::<u8>();
                    let len0 = vec0.len();
                    let ptr1 = ret_area.0.as_mut_ptr().cast::<u8>();
                    #[cfg(target_arch = "wasm32")]
                    #[link(wasm_import_module = "millrace:connector/outside@0.1.0")]
                    unsafe extern "C" {
                        #[link_name = "secret"]
                        fn wit_import2(_: *mut u8, _: usize, _: *mut u8);
                    }
                    #[cfg(not(target_arch = "wasm32"))]
                    unsafe extern "C" fn wit_import2(_: *mut u8, _: usize, _: *mut u8) {
                        unreachable!()
                    }
                    wit_import2(ptr0.cast_mut(), len0, ptr1);
                    let l3 = i32::from(*ptr1.add(0).cast::<u8>());
                    let result10 = match l3 {
                        0 => {
                            let e = {
                                let l4 = *ptr1
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l5 = *ptr1
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                let len6 = l5;
                                let bytes6 = _rt::Vec::from_raw_parts(
                                    l4.cast(),
                                    len6,
                                    len6,
                                );
                                _rt::string_lift(bytes6)
                            };
                            Ok(e)
                        }
                        1 => {
                            let e = {
                                let l7 = *ptr1
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l8 = *ptr1
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                let len9 = l8;
                                let bytes9 = _rt::Vec::from_raw_parts(
                                    l7.cast(),
                                    len9,
                                    len9,
                                );
                                _rt::string_lift(bytes9)
                            };
                            Err(e)
                        }
                        _ => _rt::invalid_enum_discriminant(),
                    };
                    result10
                }
            }
            #[allow(unused_unsafe, clippy::all)]
            /// Waits, for example before a retry.
            #[allow(async_fn_in_trait)]
            pub fn sleep(ms: u32) -> () {
                unsafe {
                    #[cfg(target_arch = "wasm32")]
                    #[link(wasm_import_module = "millrace:connector/outside@0.1.0")]
                    unsafe extern "C" {
                        #[link_name = "sleep"]
                        fn wit_import0(_: i32);
                    }
                    #[cfg(not(target_arch = "wasm32"))]
                    unsafe extern "C" fn wit_import0(_: i32) {
                        unreachable!()
                    }
                    wit_import0(_rt::as_i32(&ms));
                }
            }
        }
    }
}
#[allow(dead_code, clippy::all)]
pub mod exports {
    pub mod millrace {
        pub mod app {
            /// The application's builder. A component that runs operators for another component's graph does not export it.
            #[allow(dead_code, async_fn_in_trait, unused_imports, clippy::all)]
            pub mod program {
                #[used]
                #[doc(hidden)]
                static __FORCE_SECTION_REF: fn() = super::super::super::super::__link_custom_section_describing_imports;
                use super::super::super::super::_rt;
                pub type StreamGraph = super::super::super::super::millrace::app::graph::StreamGraph;
                #[derive(Clone)]
                pub struct BuildContext {
                    /// The arguments of the run, after `--`.
                    pub args: _rt::Vec<_rt::String>,
                    /// The default parallelism of nodes.
                    pub parallelism: u32,
                }
                impl ::core::fmt::Debug for BuildContext {
                    fn fmt(
                        &self,
                        f: &mut ::core::fmt::Formatter<'_>,
                    ) -> ::core::fmt::Result {
                        f.debug_struct("BuildContext")
                            .field("args", &self.args)
                            .field("parallelism", &self.parallelism)
                            .finish()
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_build_cabi<T_: Guest>(
                    arg0: *mut u8,
                    arg1: usize,
                    arg2: i32,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result4 = {
                            let base3 = arg0;
                            let len3 = arg1;
                            let mut result3 = _rt::Vec::with_capacity(len3);
                            for i in 0..len3 {
                                let base = base3
                                    .add(i * (2 * ::core::mem::size_of::<*const u8>()));
                                let e3 = {
                                    let l0 = *base.add(0).cast::<*mut u8>();
                                    let l1 = *base
                                        .add(::core::mem::size_of::<*const u8>())
                                        .cast::<usize>();
                                    let len2 = l1;
                                    let bytes2 = _rt::Vec::from_raw_parts(
                                        l0.cast(),
                                        len2,
                                        len2,
                                    );
                                    _rt::string_lift(bytes2)
                                };
                                result3.push(e3);
                            }
                            _rt::cabi_dealloc(
                                base3,
                                len3 * (2 * ::core::mem::size_of::<*const u8>()),
                                ::core::mem::size_of::<*const u8>(),
                            );
                            T_::build(BuildContext {
                                args: result3,
                                parallelism: arg2 as u32,
                            })
                        };
                        let ptr5 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result4 {
                            Ok(e) => {
                                *ptr5.add(0).cast::<u8>() = (0i32) as u8;
                                let super::super::super::super::millrace::app::graph::StreamGraph {
                                    name: name6,
                                    nodes: nodes6,
                                    edges: edges6,
                                } = e;
                                let vec7 = (name6.into_bytes()).into_boxed_slice();
                                let ptr7 = vec7.as_ptr().cast::<u8>();
                                let len7 = vec7.len();
                                ::core::mem::forget(vec7);
                                *ptr5
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len7;
                                *ptr5
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr7.cast_mut();
                                let vec32 = nodes6;
                                let len32 = vec32.len();
                                let layout32 = _rt::alloc::Layout::from_size_align(
                                        vec32.len()
                                            * (56 + 18 * ::core::mem::size_of::<*const u8>()),
                                        8,
                                    )
                                    .unwrap();
                                let (result32, _cleanup32) = wit_bindgen::rt::Cleanup::new(
                                    layout32,
                                );
                                if let Some(cleanup) = _cleanup32 {
                                    cleanup.forget();
                                }
                                for (i, e) in vec32.into_iter().enumerate() {
                                    let base = result32
                                        .add(i * (56 + 18 * ::core::mem::size_of::<*const u8>()));
                                    {
                                        let super::super::super::super::millrace::app::graph::Node {
                                            uid: uid8,
                                            name: name8,
                                            kind: kind8,
                                            parallelism: parallelism8,
                                            max_parallelism: max_parallelism8,
                                            slot_sharing_group: slot_sharing_group8,
                                            chaining: chaining8,
                                            generates_watermarks: generates_watermarks8,
                                            periodic_watermarks: periodic_watermarks8,
                                            idle_timeout_ms: idle_timeout_ms8,
                                            alignment: alignment8,
                                        } = e;
                                        let vec9 = (uid8.into_bytes()).into_boxed_slice();
                                        let ptr9 = vec9.as_ptr().cast::<u8>();
                                        let len9 = vec9.len();
                                        ::core::mem::forget(vec9);
                                        *base
                                            .add(::core::mem::size_of::<*const u8>())
                                            .cast::<usize>() = len9;
                                        *base.add(0).cast::<*mut u8>() = ptr9.cast_mut();
                                        let vec10 = (name8.into_bytes()).into_boxed_slice();
                                        let ptr10 = vec10.as_ptr().cast::<u8>();
                                        let len10 = vec10.len();
                                        ::core::mem::forget(vec10);
                                        *base
                                            .add(3 * ::core::mem::size_of::<*const u8>())
                                            .cast::<usize>() = len10;
                                        *base
                                            .add(2 * ::core::mem::size_of::<*const u8>())
                                            .cast::<*mut u8>() = ptr10.cast_mut();
                                        use super::super::super::super::millrace::app::graph::NodeKind as V28;
                                        match kind8 {
                                            V28::Source(e) => {
                                                *base
                                                    .add(4 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (0i32) as u8;
                                                let super::super::super::super::millrace::app::graph::GuestCode {
                                                    component: component11,
                                                    function: function11,
                                                    config: config11,
                                                } = e;
                                                match component11 {
                                                    Some(e) => {
                                                        *base
                                                            .add(5 * ::core::mem::size_of::<*const u8>())
                                                            .cast::<u8>() = (1i32) as u8;
                                                        let vec12 = (e.into_bytes()).into_boxed_slice();
                                                        let ptr12 = vec12.as_ptr().cast::<u8>();
                                                        let len12 = vec12.len();
                                                        ::core::mem::forget(vec12);
                                                        *base
                                                            .add(7 * ::core::mem::size_of::<*const u8>())
                                                            .cast::<usize>() = len12;
                                                        *base
                                                            .add(6 * ::core::mem::size_of::<*const u8>())
                                                            .cast::<*mut u8>() = ptr12.cast_mut();
                                                    }
                                                    None => {
                                                        *base
                                                            .add(5 * ::core::mem::size_of::<*const u8>())
                                                            .cast::<u8>() = (0i32) as u8;
                                                    }
                                                };
                                                let vec13 = (function11.into_bytes()).into_boxed_slice();
                                                let ptr13 = vec13.as_ptr().cast::<u8>();
                                                let len13 = vec13.len();
                                                ::core::mem::forget(vec13);
                                                *base
                                                    .add(9 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>() = len13;
                                                *base
                                                    .add(8 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>() = ptr13.cast_mut();
                                                let vec14 = (config11.into_bytes()).into_boxed_slice();
                                                let ptr14 = vec14.as_ptr().cast::<u8>();
                                                let len14 = vec14.len();
                                                ::core::mem::forget(vec14);
                                                *base
                                                    .add(11 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>() = len14;
                                                *base
                                                    .add(10 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>() = ptr14.cast_mut();
                                            }
                                            V28::Operator(e) => {
                                                *base
                                                    .add(4 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (1i32) as u8;
                                                let super::super::super::super::millrace::app::graph::GuestCode {
                                                    component: component15,
                                                    function: function15,
                                                    config: config15,
                                                } = e;
                                                match component15 {
                                                    Some(e) => {
                                                        *base
                                                            .add(5 * ::core::mem::size_of::<*const u8>())
                                                            .cast::<u8>() = (1i32) as u8;
                                                        let vec16 = (e.into_bytes()).into_boxed_slice();
                                                        let ptr16 = vec16.as_ptr().cast::<u8>();
                                                        let len16 = vec16.len();
                                                        ::core::mem::forget(vec16);
                                                        *base
                                                            .add(7 * ::core::mem::size_of::<*const u8>())
                                                            .cast::<usize>() = len16;
                                                        *base
                                                            .add(6 * ::core::mem::size_of::<*const u8>())
                                                            .cast::<*mut u8>() = ptr16.cast_mut();
                                                    }
                                                    None => {
                                                        *base
                                                            .add(5 * ::core::mem::size_of::<*const u8>())
                                                            .cast::<u8>() = (0i32) as u8;
                                                    }
                                                };
                                                let vec17 = (function15.into_bytes()).into_boxed_slice();
                                                let ptr17 = vec17.as_ptr().cast::<u8>();
                                                let len17 = vec17.len();
                                                ::core::mem::forget(vec17);
                                                *base
                                                    .add(9 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>() = len17;
                                                *base
                                                    .add(8 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>() = ptr17.cast_mut();
                                                let vec18 = (config15.into_bytes()).into_boxed_slice();
                                                let ptr18 = vec18.as_ptr().cast::<u8>();
                                                let len18 = vec18.len();
                                                ::core::mem::forget(vec18);
                                                *base
                                                    .add(11 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>() = len18;
                                                *base
                                                    .add(10 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>() = ptr18.cast_mut();
                                            }
                                            V28::NativeSource(e) => {
                                                *base
                                                    .add(4 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (2i32) as u8;
                                                let super::super::super::super::millrace::app::graph::NativeConnector {
                                                    connector: connector19,
                                                    options: options19,
                                                } = e;
                                                let vec20 = (connector19.into_bytes()).into_boxed_slice();
                                                let ptr20 = vec20.as_ptr().cast::<u8>();
                                                let len20 = vec20.len();
                                                ::core::mem::forget(vec20);
                                                *base
                                                    .add(6 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>() = len20;
                                                *base
                                                    .add(5 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>() = ptr20.cast_mut();
                                                let vec21 = (options19.into_bytes()).into_boxed_slice();
                                                let ptr21 = vec21.as_ptr().cast::<u8>();
                                                let len21 = vec21.len();
                                                ::core::mem::forget(vec21);
                                                *base
                                                    .add(8 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>() = len21;
                                                *base
                                                    .add(7 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>() = ptr21.cast_mut();
                                            }
                                            V28::NativeSink(e) => {
                                                *base
                                                    .add(4 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (3i32) as u8;
                                                let super::super::super::super::millrace::app::graph::NativeConnector {
                                                    connector: connector22,
                                                    options: options22,
                                                } = e;
                                                let vec23 = (connector22.into_bytes()).into_boxed_slice();
                                                let ptr23 = vec23.as_ptr().cast::<u8>();
                                                let len23 = vec23.len();
                                                ::core::mem::forget(vec23);
                                                *base
                                                    .add(6 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>() = len23;
                                                *base
                                                    .add(5 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>() = ptr23.cast_mut();
                                                let vec24 = (options22.into_bytes()).into_boxed_slice();
                                                let ptr24 = vec24.as_ptr().cast::<u8>();
                                                let len24 = vec24.len();
                                                ::core::mem::forget(vec24);
                                                *base
                                                    .add(8 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>() = len24;
                                                *base
                                                    .add(7 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>() = ptr24.cast_mut();
                                            }
                                            V28::NativeOperator(e) => {
                                                *base
                                                    .add(4 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (4i32) as u8;
                                                let super::super::super::super::millrace::app::graph::NativeConnector {
                                                    connector: connector25,
                                                    options: options25,
                                                } = e;
                                                let vec26 = (connector25.into_bytes()).into_boxed_slice();
                                                let ptr26 = vec26.as_ptr().cast::<u8>();
                                                let len26 = vec26.len();
                                                ::core::mem::forget(vec26);
                                                *base
                                                    .add(6 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>() = len26;
                                                *base
                                                    .add(5 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>() = ptr26.cast_mut();
                                                let vec27 = (options25.into_bytes()).into_boxed_slice();
                                                let ptr27 = vec27.as_ptr().cast::<u8>();
                                                let len27 = vec27.len();
                                                ::core::mem::forget(vec27);
                                                *base
                                                    .add(8 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>() = len27;
                                                *base
                                                    .add(7 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>() = ptr27.cast_mut();
                                            }
                                        }
                                        match parallelism8 {
                                            Some(e) => {
                                                *base
                                                    .add(12 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (1i32) as u8;
                                                *base
                                                    .add(4 + 12 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<i32>() = _rt::as_i32(e);
                                            }
                                            None => {
                                                *base
                                                    .add(12 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (0i32) as u8;
                                            }
                                        };
                                        match max_parallelism8 {
                                            Some(e) => {
                                                *base
                                                    .add(8 + 12 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (1i32) as u8;
                                                *base
                                                    .add(12 + 12 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<i32>() = _rt::as_i32(e);
                                            }
                                            None => {
                                                *base
                                                    .add(8 + 12 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (0i32) as u8;
                                            }
                                        };
                                        match slot_sharing_group8 {
                                            Some(e) => {
                                                *base
                                                    .add(16 + 12 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (1i32) as u8;
                                                let vec29 = (e.into_bytes()).into_boxed_slice();
                                                let ptr29 = vec29.as_ptr().cast::<u8>();
                                                let len29 = vec29.len();
                                                ::core::mem::forget(vec29);
                                                *base
                                                    .add(16 + 14 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>() = len29;
                                                *base
                                                    .add(16 + 13 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>() = ptr29.cast_mut();
                                            }
                                            None => {
                                                *base
                                                    .add(16 + 12 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (0i32) as u8;
                                            }
                                        };
                                        *base
                                            .add(16 + 15 * ::core::mem::size_of::<*const u8>())
                                            .cast::<u8>() = (chaining8.clone() as i32) as u8;
                                        *base
                                            .add(17 + 15 * ::core::mem::size_of::<*const u8>())
                                            .cast::<u8>() = (match generates_watermarks8 {
                                            true => 1,
                                            false => 0,
                                        }) as u8;
                                        *base
                                            .add(18 + 15 * ::core::mem::size_of::<*const u8>())
                                            .cast::<u8>() = (match periodic_watermarks8 {
                                            true => 1,
                                            false => 0,
                                        }) as u8;
                                        match idle_timeout_ms8 {
                                            Some(e) => {
                                                *base
                                                    .add(16 + 16 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (1i32) as u8;
                                                *base
                                                    .add(24 + 16 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<i64>() = _rt::as_i64(e);
                                            }
                                            None => {
                                                *base
                                                    .add(16 + 16 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (0i32) as u8;
                                            }
                                        };
                                        match alignment8 {
                                            Some(e) => {
                                                *base
                                                    .add(32 + 16 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (1i32) as u8;
                                                let super::super::super::super::millrace::app::graph::WatermarkAlignment {
                                                    group: group30,
                                                    max_drift_ms: max_drift_ms30,
                                                    update_interval_ms: update_interval_ms30,
                                                } = e;
                                                let vec31 = (group30.into_bytes()).into_boxed_slice();
                                                let ptr31 = vec31.as_ptr().cast::<u8>();
                                                let len31 = vec31.len();
                                                ::core::mem::forget(vec31);
                                                *base
                                                    .add(40 + 17 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>() = len31;
                                                *base
                                                    .add(40 + 16 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>() = ptr31.cast_mut();
                                                *base
                                                    .add(40 + 18 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<i64>() = _rt::as_i64(max_drift_ms30);
                                                *base
                                                    .add(48 + 18 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<i64>() = _rt::as_i64(update_interval_ms30);
                                            }
                                            None => {
                                                *base
                                                    .add(32 + 16 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<u8>() = (0i32) as u8;
                                            }
                                        };
                                    }
                                }
                                *ptr5
                                    .add(4 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len32;
                                *ptr5
                                    .add(3 * ::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = result32;
                                let vec34 = edges6;
                                let len34 = vec34.len();
                                let layout34 = _rt::alloc::Layout::from_size_align(
                                        vec34.len() * 20,
                                        4,
                                    )
                                    .unwrap();
                                let (result34, _cleanup34) = wit_bindgen::rt::Cleanup::new(
                                    layout34,
                                );
                                if let Some(cleanup) = _cleanup34 {
                                    cleanup.forget();
                                }
                                for (i, e) in vec34.into_iter().enumerate() {
                                    let base = result34.add(i * 20);
                                    {
                                        let super::super::super::super::millrace::app::graph::Edge {
                                            source: source33,
                                            source_port: source_port33,
                                            target: target33,
                                            target_port: target_port33,
                                            partitioning: partitioning33,
                                            format: format33,
                                        } = e;
                                        *base.add(0).cast::<i32>() = _rt::as_i32(source33);
                                        *base.add(4).cast::<i32>() = _rt::as_i32(source_port33);
                                        *base.add(8).cast::<i32>() = _rt::as_i32(target33);
                                        *base.add(12).cast::<i32>() = _rt::as_i32(target_port33);
                                        *base.add(16).cast::<u8>() = (partitioning33.clone() as i32)
                                            as u8;
                                        *base.add(17).cast::<u8>() = (format33.clone() as i32)
                                            as u8;
                                    }
                                }
                                *ptr5
                                    .add(6 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len34;
                                *ptr5
                                    .add(5 * ::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = result34;
                            }
                            Err(e) => {
                                *ptr5.add(0).cast::<u8>() = (1i32) as u8;
                                let vec35 = (e.into_bytes()).into_boxed_slice();
                                let ptr35 = vec35.as_ptr().cast::<u8>();
                                let len35 = vec35.len();
                                ::core::mem::forget(vec35);
                                *ptr5
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len35;
                                *ptr5
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr35.cast_mut();
                            }
                        };
                        ptr5
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_build<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                                let l3 = *arg0
                                    .add(3 * ::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l4 = *arg0
                                    .add(4 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                let base42 = l3;
                                let len42 = l4;
                                for i in 0..len42 {
                                    let base = base42
                                        .add(i * (56 + 18 * ::core::mem::size_of::<*const u8>()));
                                    {
                                        let l5 = *base.add(0).cast::<*mut u8>();
                                        let l6 = *base
                                            .add(::core::mem::size_of::<*const u8>())
                                            .cast::<usize>();
                                        _rt::cabi_dealloc(l5, l6, 1);
                                        let l7 = *base
                                            .add(2 * ::core::mem::size_of::<*const u8>())
                                            .cast::<*mut u8>();
                                        let l8 = *base
                                            .add(3 * ::core::mem::size_of::<*const u8>())
                                            .cast::<usize>();
                                        _rt::cabi_dealloc(l7, l8, 1);
                                        let l9 = i32::from(
                                            *base
                                                .add(4 * ::core::mem::size_of::<*const u8>())
                                                .cast::<u8>(),
                                        );
                                        match l9 {
                                            0 => {
                                                let l10 = i32::from(
                                                    *base
                                                        .add(5 * ::core::mem::size_of::<*const u8>())
                                                        .cast::<u8>(),
                                                );
                                                match l10 {
                                                    0 => {}
                                                    _ => {
                                                        let l11 = *base
                                                            .add(6 * ::core::mem::size_of::<*const u8>())
                                                            .cast::<*mut u8>();
                                                        let l12 = *base
                                                            .add(7 * ::core::mem::size_of::<*const u8>())
                                                            .cast::<usize>();
                                                        _rt::cabi_dealloc(l11, l12, 1);
                                                    }
                                                }
                                                let l13 = *base
                                                    .add(8 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>();
                                                let l14 = *base
                                                    .add(9 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>();
                                                _rt::cabi_dealloc(l13, l14, 1);
                                                let l15 = *base
                                                    .add(10 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>();
                                                let l16 = *base
                                                    .add(11 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>();
                                                _rt::cabi_dealloc(l15, l16, 1);
                                            }
                                            1 => {
                                                let l17 = i32::from(
                                                    *base
                                                        .add(5 * ::core::mem::size_of::<*const u8>())
                                                        .cast::<u8>(),
                                                );
                                                match l17 {
                                                    0 => {}
                                                    _ => {
                                                        let l18 = *base
                                                            .add(6 * ::core::mem::size_of::<*const u8>())
                                                            .cast::<*mut u8>();
                                                        let l19 = *base
                                                            .add(7 * ::core::mem::size_of::<*const u8>())
                                                            .cast::<usize>();
                                                        _rt::cabi_dealloc(l18, l19, 1);
                                                    }
                                                }
                                                let l20 = *base
                                                    .add(8 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>();
                                                let l21 = *base
                                                    .add(9 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>();
                                                _rt::cabi_dealloc(l20, l21, 1);
                                                let l22 = *base
                                                    .add(10 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>();
                                                let l23 = *base
                                                    .add(11 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>();
                                                _rt::cabi_dealloc(l22, l23, 1);
                                            }
                                            2 => {
                                                let l24 = *base
                                                    .add(5 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>();
                                                let l25 = *base
                                                    .add(6 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>();
                                                _rt::cabi_dealloc(l24, l25, 1);
                                                let l26 = *base
                                                    .add(7 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>();
                                                let l27 = *base
                                                    .add(8 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>();
                                                _rt::cabi_dealloc(l26, l27, 1);
                                            }
                                            3 => {
                                                let l28 = *base
                                                    .add(5 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>();
                                                let l29 = *base
                                                    .add(6 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>();
                                                _rt::cabi_dealloc(l28, l29, 1);
                                                let l30 = *base
                                                    .add(7 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>();
                                                let l31 = *base
                                                    .add(8 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>();
                                                _rt::cabi_dealloc(l30, l31, 1);
                                            }
                                            _ => {
                                                let l32 = *base
                                                    .add(5 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>();
                                                let l33 = *base
                                                    .add(6 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>();
                                                _rt::cabi_dealloc(l32, l33, 1);
                                                let l34 = *base
                                                    .add(7 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>();
                                                let l35 = *base
                                                    .add(8 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>();
                                                _rt::cabi_dealloc(l34, l35, 1);
                                            }
                                        }
                                        let l36 = i32::from(
                                            *base
                                                .add(16 + 12 * ::core::mem::size_of::<*const u8>())
                                                .cast::<u8>(),
                                        );
                                        match l36 {
                                            0 => {}
                                            _ => {
                                                let l37 = *base
                                                    .add(16 + 13 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>();
                                                let l38 = *base
                                                    .add(16 + 14 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>();
                                                _rt::cabi_dealloc(l37, l38, 1);
                                            }
                                        }
                                        let l39 = i32::from(
                                            *base
                                                .add(32 + 16 * ::core::mem::size_of::<*const u8>())
                                                .cast::<u8>(),
                                        );
                                        match l39 {
                                            0 => {}
                                            _ => {
                                                let l40 = *base
                                                    .add(40 + 16 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<*mut u8>();
                                                let l41 = *base
                                                    .add(40 + 17 * ::core::mem::size_of::<*const u8>())
                                                    .cast::<usize>();
                                                _rt::cabi_dealloc(l40, l41, 1);
                                            }
                                        }
                                    }
                                }
                                _rt::cabi_dealloc(
                                    base42,
                                    len42 * (56 + 18 * ::core::mem::size_of::<*const u8>()),
                                    8,
                                );
                                let l43 = *arg0
                                    .add(5 * ::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l44 = *arg0
                                    .add(6 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                let base45 = l43;
                                let len45 = l44;
                                _rt::cabi_dealloc(base45, len45 * 20, 4);
                            }
                            _ => {
                                let l46 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l47 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l46, l47, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_splits_cabi<T_: Guest>(
                    arg0: i32,
                    arg1: i32,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result0 = { T_::splits(arg0 as u32, arg1 as u32) };
                        let ptr1 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result0 {
                            Ok(e) => {
                                *ptr1.add(0).cast::<u8>() = (0i32) as u8;
                                let vec3 = e;
                                let len3 = vec3.len();
                                let layout3 = _rt::alloc::Layout::from_size_align(
                                        vec3.len() * (2 * ::core::mem::size_of::<*const u8>()),
                                        ::core::mem::size_of::<*const u8>(),
                                    )
                                    .unwrap();
                                let (result3, _cleanup3) = wit_bindgen::rt::Cleanup::new(
                                    layout3,
                                );
                                if let Some(cleanup) = _cleanup3 {
                                    cleanup.forget();
                                }
                                for (i, e) in vec3.into_iter().enumerate() {
                                    let base = result3
                                        .add(i * (2 * ::core::mem::size_of::<*const u8>()));
                                    {
                                        let vec2 = <_ as Into<_rt::Vec<_>>>::into(e)
                                            .into_boxed_slice();
                                        let ptr2 = vec2.as_ptr().cast::<u8>();
                                        let len2 = vec2.len();
                                        ::core::mem::forget(vec2);
                                        *base
                                            .add(::core::mem::size_of::<*const u8>())
                                            .cast::<usize>() = len2;
                                        *base.add(0).cast::<*mut u8>() = ptr2.cast_mut();
                                    }
                                }
                                *ptr1
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len3;
                                *ptr1
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = result3;
                            }
                            Err(e) => {
                                *ptr1.add(0).cast::<u8>() = (1i32) as u8;
                                let vec4 = (e.into_bytes()).into_boxed_slice();
                                let ptr4 = vec4.as_ptr().cast::<u8>();
                                let len4 = vec4.len();
                                ::core::mem::forget(vec4);
                                *ptr1
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len4;
                                *ptr1
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr4.cast_mut();
                            }
                        };
                        ptr1
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_splits<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                let base6 = l1;
                                let len6 = l2;
                                for i in 0..len6 {
                                    let base = base6
                                        .add(i * (2 * ::core::mem::size_of::<*const u8>()));
                                    {
                                        let l3 = *base.add(0).cast::<*mut u8>();
                                        let l4 = *base
                                            .add(::core::mem::size_of::<*const u8>())
                                            .cast::<usize>();
                                        let base5 = l3;
                                        let len5 = l4;
                                        _rt::cabi_dealloc(base5, len5 * 1, 1);
                                    }
                                }
                                _rt::cabi_dealloc(
                                    base6,
                                    len6 * (2 * ::core::mem::size_of::<*const u8>()),
                                    ::core::mem::size_of::<*const u8>(),
                                );
                            }
                            _ => {
                                let l7 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l8 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l7, l8, 1);
                            }
                        }
                    }
                }
                pub trait Guest {
                    /// Returns the application's graph. Runs without I/O, with constant clocks and random numbers. It must be
                    /// deterministic: it runs again in every instance, and the host compares the digests of the graphs.
                    ///
                    /// A component that only offers operators to others may return a graph that lists them. Each operator is placed
                    /// between a native source and a native sink, and named by the `function` of its code. The host then checks names and
                    /// formats before a job starts.
                    #[allow(async_fn_in_trait)]
                    fn build(
                        context: BuildContext,
                    ) -> ::core::result::Result<StreamGraph, _rt::String>;
                    /// Returns the splits of a guest source at the given parallelism. `node` refers to the graph that `build` returned. A
                    /// split is opaque to the host.
                    #[allow(async_fn_in_trait)]
                    fn splits(
                        node: u32,
                        parallelism: u32,
                    ) -> ::core::result::Result<_rt::Vec<_rt::Vec<u8>>, _rt::String>;
                }
                #[doc(hidden)]
                #[macro_export]
                macro_rules! __export_millrace_app_program_0_4_0_cabi {
                    ($ty:ident with_types_in $($path_to_types:tt)*) => {
                        const _ : () = { #[unsafe (export_name =
                        "millrace:app/program@0.4.0#build")] unsafe extern "C" fn
                        export_build(arg0 : * mut u8, arg1 : usize, arg2 : i32,) -> * mut
                        u8 { unsafe { $($path_to_types)*:: _export_build_cabi::<$ty >
                        (arg0, arg1, arg2) } } #[unsafe (export_name =
                        "cabi_post_millrace:app/program@0.4.0#build")] unsafe extern "C"
                        fn _post_return_build(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_build::<$ty > (arg0) } }
                        #[unsafe (export_name = "millrace:app/program@0.4.0#splits")]
                        unsafe extern "C" fn export_splits(arg0 : i32, arg1 : i32,) -> *
                        mut u8 { unsafe { $($path_to_types)*:: _export_splits_cabi::<$ty
                        > (arg0, arg1) } } #[unsafe (export_name =
                        "cabi_post_millrace:app/program@0.4.0#splits")] unsafe extern "C"
                        fn _post_return_splits(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_splits::<$ty > (arg0) } } };
                    };
                }
                #[doc(hidden)]
                pub use __export_millrace_app_program_0_4_0_cabi;
                #[cfg_attr(target_pointer_width = "64", repr(align(8)))]
                #[cfg_attr(target_pointer_width = "32", repr(align(4)))]
                struct _RetArea(
                    [::core::mem::MaybeUninit<
                        u8,
                    >; 7 * ::core::mem::size_of::<*const u8>()],
                );
                static mut _RET_AREA: _RetArea = _RetArea(
                    [::core::mem::MaybeUninit::uninit(); 7
                        * ::core::mem::size_of::<*const u8>()],
                );
            }
            /// The operators of a component. The host calls one function at a time. It may replace the instance after any `flush`,
            /// so the guest must store lasting data with the state functions of `host`. An error or a trap fails the task's
            /// attempt.
            #[allow(dead_code, async_fn_in_trait, unused_imports, clippy::all)]
            pub mod operator {
                #[used]
                #[doc(hidden)]
                static __FORCE_SECTION_REF: fn() = super::super::super::super::__link_custom_section_describing_imports;
                use super::super::super::super::_rt;
                pub type GuestCode = super::super::super::super::millrace::app::graph::GuestCode;
                pub type Clock = super::super::super::super::millrace::app::host::Clock;
                #[derive(Clone)]
                pub struct OperatorInfo {
                    /// The node's id in the graph.
                    pub node: u32,
                    pub uid: _rt::String,
                    pub code: GuestCode,
                    /// The node's current watermark; -9223372036854775808 before the first. A replacement instance starts at the
                    /// watermark of the instance it replaces.
                    pub watermark: i64,
                }
                impl ::core::fmt::Debug for OperatorInfo {
                    fn fmt(
                        &self,
                        f: &mut ::core::fmt::Formatter<'_>,
                    ) -> ::core::fmt::Result {
                        f.debug_struct("OperatorInfo")
                            .field("node", &self.node)
                            .field("uid", &self.uid)
                            .field("code", &self.code)
                            .field("watermark", &self.watermark)
                            .finish()
                    }
                }
                #[derive(Clone)]
                pub struct OpenContext {
                    /// The operators to run in this instance, in topological order. Records between two of them never
                    /// leave the guest.
                    pub operators: _rt::Vec<OperatorInfo>,
                    /// The run's arguments, for components without a builder.
                    pub args: _rt::Vec<_rt::String>,
                    pub subtask: u32,
                    pub parallelism: u32,
                    pub max_parallelism: u32,
                    /// The target size of a batch.
                    pub batch_bytes: u32,
                    /// The maximum size of a row.
                    pub record_bytes_max: u32,
                    /// The approximate size limit of the guest's state cache.
                    pub state_cache_bytes: u32,
                }
                impl ::core::fmt::Debug for OpenContext {
                    fn fmt(
                        &self,
                        f: &mut ::core::fmt::Formatter<'_>,
                    ) -> ::core::fmt::Result {
                        f.debug_struct("OpenContext")
                            .field("operators", &self.operators)
                            .field("args", &self.args)
                            .field("subtask", &self.subtask)
                            .field("parallelism", &self.parallelism)
                            .field("max-parallelism", &self.max_parallelism)
                            .field("batch-bytes", &self.batch_bytes)
                            .field("record-bytes-max", &self.record_bytes_max)
                            .field("state-cache-bytes", &self.state_cache_bytes)
                            .finish()
                    }
                }
                /// The scope of a state, and how it is redistributed when the parallelism changes.
                #[repr(u8)]
                #[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
                pub enum StateKind {
                    /// Per key. Moves with its key group.
                    Keyed,
                    /// A list per subtask. Its elements are distributed among the new subtasks.
                    List,
                    /// A list per subtask. Each new subtask gets the elements of all lists.
                    Union,
                    /// The same in each subtask.
                    Broadcast,
                }
                impl ::core::fmt::Debug for StateKind {
                    fn fmt(
                        &self,
                        f: &mut ::core::fmt::Formatter<'_>,
                    ) -> ::core::fmt::Result {
                        match self {
                            StateKind::Keyed => {
                                f.debug_tuple("StateKind::Keyed").finish()
                            }
                            StateKind::List => f.debug_tuple("StateKind::List").finish(),
                            StateKind::Union => {
                                f.debug_tuple("StateKind::Union").finish()
                            }
                            StateKind::Broadcast => {
                                f.debug_tuple("StateKind::Broadcast").finish()
                            }
                        }
                    }
                }
                impl StateKind {
                    #[doc(hidden)]
                    pub unsafe fn _lift(val: u8) -> StateKind {
                        if !cfg!(debug_assertions) {
                            return unsafe { ::core::mem::transmute(val) };
                        }
                        match val {
                            0 => StateKind::Keyed,
                            1 => StateKind::List,
                            2 => StateKind::Union,
                            3 => StateKind::Broadcast,
                            _ => panic!("invalid enum discriminant"),
                        }
                    }
                }
                /// A piece of state that an operator uses.
                #[derive(Clone)]
                pub struct StateDescriptor {
                    pub node: u32,
                    /// Unique within the node.
                    pub name: _rt::String,
                    /// Describes the key type, the value type and whether values expire. A restore refuses a changed fingerprint,
                    /// unless fields were added at the end.
                    ///
                    /// The host compares fingerprints as text. `new` accepts the values of `old` if they are equal, or if all of these
                    /// hold:
                    ///
                    /// * Neither contains `^`, which marks a recursive type.
                    /// * `old` is H T and `new` is H A T.
                    /// * T begins with `}` and contains only `}`, `>` and `]`.
                    /// * A is one or more fields. Each is `,+` followed by a description in which all brackets are closed. The first
                    ///   has no comma if H ends with `{`.
                    ///
                    /// So an SDK writes a record as `Name{a:u32,b:string}`, and a field added later as `+c:u8`. That field gets its
                    /// default if a value's bytes end before it. The SDK closes a type with `)` if other bytes may follow its last
                    /// part, as with the elements of a list.
                    ///
                    /// `expires` of a keyed state may change unless the fingerprint ends with `)`. The host then adds or removes the
                    /// expiry time at the start of each value. An expiring state's fingerprint may begin with `expiring-`; the host
                    /// ignores that prefix in this comparison.
                    pub fingerprint: _rt::String,
                    pub kind: StateKind,
                    /// Each value begins with its expiry time, from which the host may drop it.
                    pub expires: bool,
                }
                impl ::core::fmt::Debug for StateDescriptor {
                    fn fmt(
                        &self,
                        f: &mut ::core::fmt::Formatter<'_>,
                    ) -> ::core::fmt::Result {
                        f.debug_struct("StateDescriptor")
                            .field("node", &self.node)
                            .field("name", &self.name)
                            .field("fingerprint", &self.fingerprint)
                            .field("kind", &self.kind)
                            .field("expires", &self.expires)
                            .finish()
                    }
                }
                #[derive(Clone, Copy)]
                pub enum PollStatus {
                    /// More records are available now.
                    More,
                    /// No records are available for this many milliseconds.
                    Idle(u32),
                    /// The split has been read to its end.
                    Finished,
                }
                impl ::core::fmt::Debug for PollStatus {
                    fn fmt(
                        &self,
                        f: &mut ::core::fmt::Formatter<'_>,
                    ) -> ::core::fmt::Result {
                        match self {
                            PollStatus::More => {
                                f.debug_tuple("PollStatus::More").finish()
                            }
                            PollStatus::Idle(e) => {
                                f.debug_tuple("PollStatus::Idle").field(e).finish()
                            }
                            PollStatus::Finished => {
                                f.debug_tuple("PollStatus::Finished").finish()
                            }
                        }
                    }
                }
                #[derive(Clone)]
                pub struct Polled {
                    /// Where to resume reading; opaque to the host.
                    pub offset: _rt::Vec<u8>,
                    pub status: PollStatus,
                }
                impl ::core::fmt::Debug for Polled {
                    fn fmt(
                        &self,
                        f: &mut ::core::fmt::Formatter<'_>,
                    ) -> ::core::fmt::Result {
                        f.debug_struct("Polled")
                            .field("offset", &self.offset)
                            .field("status", &self.status)
                            .finish()
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_open_cabi<T_: Guest>(
                    arg0: *mut u8,
                    arg1: usize,
                    arg2: *mut u8,
                    arg3: usize,
                    arg4: i32,
                    arg5: i32,
                    arg6: i32,
                    arg7: i32,
                    arg8: i32,
                    arg9: i32,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result20 = {
                            let base15 = arg0;
                            let len15 = arg1;
                            let mut result15 = _rt::Vec::with_capacity(len15);
                            for i in 0..len15 {
                                let base = base15
                                    .add(i * (8 + 10 * ::core::mem::size_of::<*const u8>()));
                                let e15 = {
                                    let l0 = *base.add(0).cast::<i32>();
                                    let l1 = *base
                                        .add(::core::mem::size_of::<*const u8>())
                                        .cast::<*mut u8>();
                                    let l2 = *base
                                        .add(2 * ::core::mem::size_of::<*const u8>())
                                        .cast::<usize>();
                                    let len3 = l2;
                                    let bytes3 = _rt::Vec::from_raw_parts(
                                        l1.cast(),
                                        len3,
                                        len3,
                                    );
                                    let l4 = i32::from(
                                        *base
                                            .add(3 * ::core::mem::size_of::<*const u8>())
                                            .cast::<u8>(),
                                    );
                                    let l8 = *base
                                        .add(6 * ::core::mem::size_of::<*const u8>())
                                        .cast::<*mut u8>();
                                    let l9 = *base
                                        .add(7 * ::core::mem::size_of::<*const u8>())
                                        .cast::<usize>();
                                    let len10 = l9;
                                    let bytes10 = _rt::Vec::from_raw_parts(
                                        l8.cast(),
                                        len10,
                                        len10,
                                    );
                                    let l11 = *base
                                        .add(8 * ::core::mem::size_of::<*const u8>())
                                        .cast::<*mut u8>();
                                    let l12 = *base
                                        .add(9 * ::core::mem::size_of::<*const u8>())
                                        .cast::<usize>();
                                    let len13 = l12;
                                    let bytes13 = _rt::Vec::from_raw_parts(
                                        l11.cast(),
                                        len13,
                                        len13,
                                    );
                                    let l14 = *base
                                        .add(10 * ::core::mem::size_of::<*const u8>())
                                        .cast::<i64>();
                                    OperatorInfo {
                                        node: l0 as u32,
                                        uid: _rt::string_lift(bytes3),
                                        code: super::super::super::super::millrace::app::graph::GuestCode {
                                            component: match l4 {
                                                0 => None,
                                                1 => {
                                                    let e = {
                                                        let l5 = *base
                                                            .add(4 * ::core::mem::size_of::<*const u8>())
                                                            .cast::<*mut u8>();
                                                        let l6 = *base
                                                            .add(5 * ::core::mem::size_of::<*const u8>())
                                                            .cast::<usize>();
                                                        let len7 = l6;
                                                        let bytes7 = _rt::Vec::from_raw_parts(
                                                            l5.cast(),
                                                            len7,
                                                            len7,
                                                        );
                                                        _rt::string_lift(bytes7)
                                                    };
                                                    Some(e)
                                                }
                                                _ => _rt::invalid_enum_discriminant(),
                                            },
                                            function: _rt::string_lift(bytes10),
                                            config: _rt::string_lift(bytes13),
                                        },
                                        watermark: l14,
                                    }
                                };
                                result15.push(e15);
                            }
                            _rt::cabi_dealloc(
                                base15,
                                len15 * (8 + 10 * ::core::mem::size_of::<*const u8>()),
                                8,
                            );
                            let base19 = arg2;
                            let len19 = arg3;
                            let mut result19 = _rt::Vec::with_capacity(len19);
                            for i in 0..len19 {
                                let base = base19
                                    .add(i * (2 * ::core::mem::size_of::<*const u8>()));
                                let e19 = {
                                    let l16 = *base.add(0).cast::<*mut u8>();
                                    let l17 = *base
                                        .add(::core::mem::size_of::<*const u8>())
                                        .cast::<usize>();
                                    let len18 = l17;
                                    let bytes18 = _rt::Vec::from_raw_parts(
                                        l16.cast(),
                                        len18,
                                        len18,
                                    );
                                    _rt::string_lift(bytes18)
                                };
                                result19.push(e19);
                            }
                            _rt::cabi_dealloc(
                                base19,
                                len19 * (2 * ::core::mem::size_of::<*const u8>()),
                                ::core::mem::size_of::<*const u8>(),
                            );
                            T_::open(OpenContext {
                                operators: result15,
                                args: result19,
                                subtask: arg4 as u32,
                                parallelism: arg5 as u32,
                                max_parallelism: arg6 as u32,
                                batch_bytes: arg7 as u32,
                                record_bytes_max: arg8 as u32,
                                state_cache_bytes: arg9 as u32,
                            })
                        };
                        let ptr21 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result20 {
                            Ok(e) => {
                                *ptr21.add(0).cast::<u8>() = (0i32) as u8;
                                let vec25 = e;
                                let len25 = vec25.len();
                                let layout25 = _rt::alloc::Layout::from_size_align(
                                        vec25.len() * (6 * ::core::mem::size_of::<*const u8>()),
                                        ::core::mem::size_of::<*const u8>(),
                                    )
                                    .unwrap();
                                let (result25, _cleanup25) = wit_bindgen::rt::Cleanup::new(
                                    layout25,
                                );
                                if let Some(cleanup) = _cleanup25 {
                                    cleanup.forget();
                                }
                                for (i, e) in vec25.into_iter().enumerate() {
                                    let base = result25
                                        .add(i * (6 * ::core::mem::size_of::<*const u8>()));
                                    {
                                        let StateDescriptor {
                                            node: node22,
                                            name: name22,
                                            fingerprint: fingerprint22,
                                            kind: kind22,
                                            expires: expires22,
                                        } = e;
                                        *base.add(0).cast::<i32>() = _rt::as_i32(node22);
                                        let vec23 = (name22.into_bytes()).into_boxed_slice();
                                        let ptr23 = vec23.as_ptr().cast::<u8>();
                                        let len23 = vec23.len();
                                        ::core::mem::forget(vec23);
                                        *base
                                            .add(2 * ::core::mem::size_of::<*const u8>())
                                            .cast::<usize>() = len23;
                                        *base
                                            .add(::core::mem::size_of::<*const u8>())
                                            .cast::<*mut u8>() = ptr23.cast_mut();
                                        let vec24 = (fingerprint22.into_bytes()).into_boxed_slice();
                                        let ptr24 = vec24.as_ptr().cast::<u8>();
                                        let len24 = vec24.len();
                                        ::core::mem::forget(vec24);
                                        *base
                                            .add(4 * ::core::mem::size_of::<*const u8>())
                                            .cast::<usize>() = len24;
                                        *base
                                            .add(3 * ::core::mem::size_of::<*const u8>())
                                            .cast::<*mut u8>() = ptr24.cast_mut();
                                        *base
                                            .add(5 * ::core::mem::size_of::<*const u8>())
                                            .cast::<u8>() = (kind22.clone() as i32) as u8;
                                        *base
                                            .add(1 + 5 * ::core::mem::size_of::<*const u8>())
                                            .cast::<u8>() = (match expires22 {
                                            true => 1,
                                            false => 0,
                                        }) as u8;
                                    }
                                }
                                *ptr21
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len25;
                                *ptr21
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = result25;
                            }
                            Err(e) => {
                                *ptr21.add(0).cast::<u8>() = (1i32) as u8;
                                let vec26 = (e.into_bytes()).into_boxed_slice();
                                let ptr26 = vec26.as_ptr().cast::<u8>();
                                let len26 = vec26.len();
                                ::core::mem::forget(vec26);
                                *ptr21
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len26;
                                *ptr21
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr26.cast_mut();
                            }
                        };
                        ptr21
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_open<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                let base7 = l1;
                                let len7 = l2;
                                for i in 0..len7 {
                                    let base = base7
                                        .add(i * (6 * ::core::mem::size_of::<*const u8>()));
                                    {
                                        let l3 = *base
                                            .add(::core::mem::size_of::<*const u8>())
                                            .cast::<*mut u8>();
                                        let l4 = *base
                                            .add(2 * ::core::mem::size_of::<*const u8>())
                                            .cast::<usize>();
                                        _rt::cabi_dealloc(l3, l4, 1);
                                        let l5 = *base
                                            .add(3 * ::core::mem::size_of::<*const u8>())
                                            .cast::<*mut u8>();
                                        let l6 = *base
                                            .add(4 * ::core::mem::size_of::<*const u8>())
                                            .cast::<usize>();
                                        _rt::cabi_dealloc(l5, l6, 1);
                                    }
                                }
                                _rt::cabi_dealloc(
                                    base7,
                                    len7 * (6 * ::core::mem::size_of::<*const u8>()),
                                    ::core::mem::size_of::<*const u8>(),
                                );
                            }
                            _ => {
                                let l8 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l9 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l8, l9, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_process_cabi<T_: Guest>(
                    arg0: i32,
                    arg1: i32,
                    arg2: *mut u8,
                    arg3: usize,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result1 = {
                            let len0 = arg3;
                            T_::process(
                                arg0 as u32,
                                arg1 as u32,
                                <_ as From<
                                    _rt::Vec<_>,
                                >>::from(_rt::Vec::from_raw_parts(arg2.cast(), len0, len0)),
                            )
                        };
                        let ptr2 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result1 {
                            Ok(_) => {
                                *ptr2.add(0).cast::<u8>() = (0i32) as u8;
                            }
                            Err(e) => {
                                *ptr2.add(0).cast::<u8>() = (1i32) as u8;
                                let vec3 = (e.into_bytes()).into_boxed_slice();
                                let ptr3 = vec3.as_ptr().cast::<u8>();
                                let len3 = vec3.len();
                                ::core::mem::forget(vec3);
                                *ptr2
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len3;
                                *ptr2
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr3.cast_mut();
                            }
                        };
                        ptr2
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_process<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_poll_cabi<T_: Guest>(
                    arg0: i32,
                    arg1: *mut u8,
                    arg2: usize,
                    arg3: *mut u8,
                    arg4: usize,
                    arg5: i32,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result2 = {
                            let len0 = arg2;
                            let len1 = arg4;
                            T_::poll(
                                arg0 as u32,
                                <_ as From<
                                    _rt::Vec<_>,
                                >>::from(_rt::Vec::from_raw_parts(arg1.cast(), len0, len0)),
                                <_ as From<
                                    _rt::Vec<_>,
                                >>::from(_rt::Vec::from_raw_parts(arg3.cast(), len1, len1)),
                                arg5 as u32,
                            )
                        };
                        let ptr3 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result2 {
                            Ok(e) => {
                                *ptr3.add(0).cast::<u8>() = (0i32) as u8;
                                let Polled { offset: offset4, status: status4 } = e;
                                let vec5 = <_ as Into<_rt::Vec<_>>>::into(offset4)
                                    .into_boxed_slice();
                                let ptr5 = vec5.as_ptr().cast::<u8>();
                                let len5 = vec5.len();
                                ::core::mem::forget(vec5);
                                *ptr3
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len5;
                                *ptr3
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr5.cast_mut();
                                match status4 {
                                    PollStatus::More => {
                                        *ptr3
                                            .add(3 * ::core::mem::size_of::<*const u8>())
                                            .cast::<u8>() = (0i32) as u8;
                                    }
                                    PollStatus::Idle(e) => {
                                        *ptr3
                                            .add(3 * ::core::mem::size_of::<*const u8>())
                                            .cast::<u8>() = (1i32) as u8;
                                        *ptr3
                                            .add(4 + 3 * ::core::mem::size_of::<*const u8>())
                                            .cast::<i32>() = _rt::as_i32(e);
                                    }
                                    PollStatus::Finished => {
                                        *ptr3
                                            .add(3 * ::core::mem::size_of::<*const u8>())
                                            .cast::<u8>() = (2i32) as u8;
                                    }
                                }
                            }
                            Err(e) => {
                                *ptr3.add(0).cast::<u8>() = (1i32) as u8;
                                let vec6 = (e.into_bytes()).into_boxed_slice();
                                let ptr6 = vec6.as_ptr().cast::<u8>();
                                let len6 = vec6.len();
                                ::core::mem::forget(vec6);
                                *ptr3
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len6;
                                *ptr3
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr6.cast_mut();
                            }
                        };
                        ptr3
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_poll<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                let base3 = l1;
                                let len3 = l2;
                                _rt::cabi_dealloc(base3, len3 * 1, 1);
                            }
                            _ => {
                                let l4 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l5 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l4, l5, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_turn_cabi<T_: Guest>(
                    arg0: i32,
                    arg1: i32,
                    arg2: i64,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result0 = { T_::turn(arg0 as u32, arg1 as u32, arg2) };
                        let ptr1 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result0 {
                            Ok(_) => {
                                *ptr1.add(0).cast::<u8>() = (0i32) as u8;
                            }
                            Err(e) => {
                                *ptr1.add(0).cast::<u8>() = (1i32) as u8;
                                let vec2 = (e.into_bytes()).into_boxed_slice();
                                let ptr2 = vec2.as_ptr().cast::<u8>();
                                let len2 = vec2.len();
                                ::core::mem::forget(vec2);
                                *ptr1
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len2;
                                *ptr1
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr2.cast_mut();
                            }
                        };
                        ptr1
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_turn<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_watermark_cabi<T_: Guest>(
                    arg0: i32,
                    arg1: i64,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result0 = { T_::watermark(arg0 as u32, arg1) };
                        let ptr1 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result0 {
                            Ok(_) => {
                                *ptr1.add(0).cast::<u8>() = (0i32) as u8;
                            }
                            Err(e) => {
                                *ptr1.add(0).cast::<u8>() = (1i32) as u8;
                                let vec2 = (e.into_bytes()).into_boxed_slice();
                                let ptr2 = vec2.as_ptr().cast::<u8>();
                                let len2 = vec2.len();
                                ::core::mem::forget(vec2);
                                *ptr1
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len2;
                                *ptr1
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr2.cast_mut();
                            }
                        };
                        ptr1
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_watermark<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_timers_cabi<T_: Guest>(
                    arg0: i32,
                    arg1: i32,
                    arg2: i64,
                    arg3: *mut u8,
                    arg4: usize,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result1 = {
                            let len0 = arg4;
                            T_::timers(
                                arg0 as u32,
                                super::super::super::super::millrace::app::host::Clock::_lift(
                                    arg1 as u8,
                                ),
                                arg2,
                                <_ as From<
                                    _rt::Vec<_>,
                                >>::from(_rt::Vec::from_raw_parts(arg3.cast(), len0, len0)),
                            )
                        };
                        let ptr2 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result1 {
                            Ok(_) => {
                                *ptr2.add(0).cast::<u8>() = (0i32) as u8;
                            }
                            Err(e) => {
                                *ptr2.add(0).cast::<u8>() = (1i32) as u8;
                                let vec3 = (e.into_bytes()).into_boxed_slice();
                                let ptr3 = vec3.as_ptr().cast::<u8>();
                                let len3 = vec3.len();
                                ::core::mem::forget(vec3);
                                *ptr2
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len3;
                                *ptr2
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr3.cast_mut();
                            }
                        };
                        ptr2
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_timers<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_pre_barrier_cabi<T_: Guest>() -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result0 = { T_::pre_barrier() };
                        let ptr1 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result0 {
                            Ok(_) => {
                                *ptr1.add(0).cast::<u8>() = (0i32) as u8;
                            }
                            Err(e) => {
                                *ptr1.add(0).cast::<u8>() = (1i32) as u8;
                                let vec2 = (e.into_bytes()).into_boxed_slice();
                                let ptr2 = vec2.as_ptr().cast::<u8>();
                                let len2 = vec2.len();
                                ::core::mem::forget(vec2);
                                *ptr1
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len2;
                                *ptr1
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr2.cast_mut();
                            }
                        };
                        ptr1
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_pre_barrier<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_flush_cabi<T_: Guest>() -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result0 = { T_::flush() };
                        let ptr1 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result0 {
                            Ok(_) => {
                                *ptr1.add(0).cast::<u8>() = (0i32) as u8;
                            }
                            Err(e) => {
                                *ptr1.add(0).cast::<u8>() = (1i32) as u8;
                                let vec2 = (e.into_bytes()).into_boxed_slice();
                                let ptr2 = vec2.as_ptr().cast::<u8>();
                                let len2 = vec2.len();
                                ::core::mem::forget(vec2);
                                *ptr1
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len2;
                                *ptr1
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr2.cast_mut();
                            }
                        };
                        ptr1
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_flush<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_finish_cabi<T_: Guest>(arg0: i32) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result0 = { T_::finish(arg0 as u32) };
                        let ptr1 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result0 {
                            Ok(_) => {
                                *ptr1.add(0).cast::<u8>() = (0i32) as u8;
                            }
                            Err(e) => {
                                *ptr1.add(0).cast::<u8>() = (1i32) as u8;
                                let vec2 = (e.into_bytes()).into_boxed_slice();
                                let ptr2 = vec2.as_ptr().cast::<u8>();
                                let len2 = vec2.len();
                                ::core::mem::forget(vec2);
                                *ptr1
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len2;
                                *ptr1
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr2.cast_mut();
                            }
                        };
                        ptr1
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_finish<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                pub trait Guest {
                    /// Prepares the operators. A descriptor's index in the result is the state's id in `host`. If the component has a
                    /// builder, the host has already called `program.build` in this instance.
                    #[allow(async_fn_in_trait)]
                    fn open(
                        context: OpenContext,
                    ) -> ::core::result::Result<_rt::Vec<StateDescriptor>, _rt::String>;
                    /// Delivers a batch to an input port of a node.
                    #[allow(async_fn_in_trait)]
                    fn process(
                        node: u32,
                        port: u32,
                        batch: _rt::Vec<u8>,
                    ) -> ::core::result::Result<(), _rt::String>;
                    /// Reads about `max-bytes` from a split of a source and emits them. `offset` is empty in the first call for the
                    /// split; later it is the offset that the previous call for it returned.
                    #[allow(async_fn_in_trait)]
                    fn poll(
                        node: u32,
                        split: _rt::Vec<u8>,
                        offset: _rt::Vec<u8>,
                        max_bytes: u32,
                    ) -> ::core::result::Result<Polled, _rt::String>;
                    /// Announces the split that records come from until the next `turn`. The host calls it for each node that generates
                    /// watermarks in a source's task: before the first record, when the source switches splits, and in a replacement
                    /// instance. The guest must not emit anything.
                    ///
                    /// `split` identifies the split within the task. `watermark` is the split's current watermark, -9223372036854775808
                    /// before the first. The node's calls to `emit-watermark` apply to this split only. The node's own watermark is the
                    /// minimum over the splits that are being read and are not idle.
                    #[allow(async_fn_in_trait)]
                    fn turn(
                        node: u32,
                        split: u32,
                        watermark: i64,
                    ) -> ::core::result::Result<(), _rt::String>;
                    /// The node's watermark has advanced: no record with a timestamp at or below it follows. Called for each
                    /// node of the instance in topological order, after the timers that are due. 9223372036854775807 is
                    /// the end of all input.
                    #[allow(async_fn_in_trait)]
                    fn watermark(
                        node: u32,
                        timestamp: i64,
                    ) -> ::core::result::Result<(), _rt::String>;
                    /// Fires due timers. `due` is a KEYED and TIMESTAMPED batch, sorted by timestamp, whose payloads are the namespaces.
                    /// It holds the earliest timers of the node and clock; a long list comes in chunks. The host removes the timers that
                    /// it delivers.
                    ///
                    /// The parameter `watermark` is the node's watermark. For event-time timers it is the one that made them due; the
                    /// host passes it to the function `watermark` after all of them have fired.
                    ///
                    /// Setting or deleting a timer takes effect at once. If a new timer is earlier than one in this chunk, the guest
                    /// itself must fire the new one first.
                    #[allow(async_fn_in_trait)]
                    fn timers(
                        node: u32,
                        clock: Clock,
                        watermark: i64,
                        due: _rt::Vec<u8>,
                    ) -> ::core::result::Result<(), _rt::String>;
                    /// Announces a flush. The guest emits any output that should not wait for it.
                    #[allow(async_fn_in_trait)]
                    fn pre_barrier() -> ::core::result::Result<(), _rt::String>;
                    /// Writes all changed state to the host with `put`. The guest must not emit anything.
                    #[allow(async_fn_in_trait)]
                    fn flush() -> ::core::result::Result<(), _rt::String>;
                    /// All input of the node has ended and its timers have fired. Called in topological order.
                    /// Since release 0.5, event-time timers that the node sets in this call still fire.
                    #[allow(async_fn_in_trait)]
                    fn finish(node: u32) -> ::core::result::Result<(), _rt::String>;
                }
                #[doc(hidden)]
                #[macro_export]
                macro_rules! __export_millrace_app_operator_0_4_0_cabi {
                    ($ty:ident with_types_in $($path_to_types:tt)*) => {
                        const _ : () = { #[unsafe (export_name =
                        "millrace:app/operator@0.4.0#open")] unsafe extern "C" fn
                        export_open(arg0 : * mut u8, arg1 : usize, arg2 : * mut u8, arg3
                        : usize, arg4 : i32, arg5 : i32, arg6 : i32, arg7 : i32, arg8 :
                        i32, arg9 : i32,) -> * mut u8 { unsafe { $($path_to_types)*::
                        _export_open_cabi::<$ty > (arg0, arg1, arg2, arg3, arg4, arg5,
                        arg6, arg7, arg8, arg9) } } #[unsafe (export_name =
                        "cabi_post_millrace:app/operator@0.4.0#open")] unsafe extern "C"
                        fn _post_return_open(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_open::<$ty > (arg0) } }
                        #[unsafe (export_name = "millrace:app/operator@0.4.0#process")]
                        unsafe extern "C" fn export_process(arg0 : i32, arg1 : i32, arg2
                        : * mut u8, arg3 : usize,) -> * mut u8 { unsafe {
                        $($path_to_types)*:: _export_process_cabi::<$ty > (arg0, arg1,
                        arg2, arg3) } } #[unsafe (export_name =
                        "cabi_post_millrace:app/operator@0.4.0#process")] unsafe extern
                        "C" fn _post_return_process(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_process::<$ty > (arg0) } }
                        #[unsafe (export_name = "millrace:app/operator@0.4.0#poll")]
                        unsafe extern "C" fn export_poll(arg0 : i32, arg1 : * mut u8,
                        arg2 : usize, arg3 : * mut u8, arg4 : usize, arg5 : i32,) -> *
                        mut u8 { unsafe { $($path_to_types)*:: _export_poll_cabi::<$ty >
                        (arg0, arg1, arg2, arg3, arg4, arg5) } } #[unsafe (export_name =
                        "cabi_post_millrace:app/operator@0.4.0#poll")] unsafe extern "C"
                        fn _post_return_poll(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_poll::<$ty > (arg0) } }
                        #[unsafe (export_name = "millrace:app/operator@0.4.0#turn")]
                        unsafe extern "C" fn export_turn(arg0 : i32, arg1 : i32, arg2 :
                        i64,) -> * mut u8 { unsafe { $($path_to_types)*::
                        _export_turn_cabi::<$ty > (arg0, arg1, arg2) } } #[unsafe
                        (export_name = "cabi_post_millrace:app/operator@0.4.0#turn")]
                        unsafe extern "C" fn _post_return_turn(arg0 : * mut u8,) { unsafe
                        { $($path_to_types)*:: __post_return_turn::<$ty > (arg0) } }
                        #[unsafe (export_name = "millrace:app/operator@0.4.0#watermark")]
                        unsafe extern "C" fn export_watermark(arg0 : i32, arg1 : i64,) ->
                        * mut u8 { unsafe { $($path_to_types)*::
                        _export_watermark_cabi::<$ty > (arg0, arg1) } } #[unsafe
                        (export_name =
                        "cabi_post_millrace:app/operator@0.4.0#watermark")] unsafe extern
                        "C" fn _post_return_watermark(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_watermark::<$ty > (arg0) } }
                        #[unsafe (export_name = "millrace:app/operator@0.4.0#timers")]
                        unsafe extern "C" fn export_timers(arg0 : i32, arg1 : i32, arg2 :
                        i64, arg3 : * mut u8, arg4 : usize,) -> * mut u8 { unsafe {
                        $($path_to_types)*:: _export_timers_cabi::<$ty > (arg0, arg1,
                        arg2, arg3, arg4) } } #[unsafe (export_name =
                        "cabi_post_millrace:app/operator@0.4.0#timers")] unsafe extern
                        "C" fn _post_return_timers(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_timers::<$ty > (arg0) } }
                        #[unsafe (export_name =
                        "millrace:app/operator@0.4.0#pre-barrier")] unsafe extern "C" fn
                        export_pre_barrier() -> * mut u8 { unsafe { $($path_to_types)*::
                        _export_pre_barrier_cabi::<$ty > () } } #[unsafe (export_name =
                        "cabi_post_millrace:app/operator@0.4.0#pre-barrier")] unsafe
                        extern "C" fn _post_return_pre_barrier(arg0 : * mut u8,) { unsafe
                        { $($path_to_types)*:: __post_return_pre_barrier::<$ty > (arg0) }
                        } #[unsafe (export_name = "millrace:app/operator@0.4.0#flush")]
                        unsafe extern "C" fn export_flush() -> * mut u8 { unsafe {
                        $($path_to_types)*:: _export_flush_cabi::<$ty > () } } #[unsafe
                        (export_name = "cabi_post_millrace:app/operator@0.4.0#flush")]
                        unsafe extern "C" fn _post_return_flush(arg0 : * mut u8,) {
                        unsafe { $($path_to_types)*:: __post_return_flush::<$ty > (arg0)
                        } } #[unsafe (export_name =
                        "millrace:app/operator@0.4.0#finish")] unsafe extern "C" fn
                        export_finish(arg0 : i32,) -> * mut u8 { unsafe {
                        $($path_to_types)*:: _export_finish_cabi::<$ty > (arg0) } }
                        #[unsafe (export_name =
                        "cabi_post_millrace:app/operator@0.4.0#finish")] unsafe extern
                        "C" fn _post_return_finish(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_finish::<$ty > (arg0) } } };
                    };
                }
                #[doc(hidden)]
                pub use __export_millrace_app_operator_0_4_0_cabi;
                #[cfg_attr(target_pointer_width = "64", repr(align(8)))]
                #[cfg_attr(target_pointer_width = "32", repr(align(4)))]
                struct _RetArea(
                    [::core::mem::MaybeUninit<
                        u8,
                    >; 8 + 3 * ::core::mem::size_of::<*const u8>()],
                );
                static mut _RET_AREA: _RetArea = _RetArea(
                    [::core::mem::MaybeUninit::uninit(); 8
                        + 3 * ::core::mem::size_of::<*const u8>()],
                );
            }
        }
        pub mod connector {
            /// A source or a sink. The host calls one function at a time, and `open` first.
            #[allow(dead_code, async_fn_in_trait, unused_imports, clippy::all)]
            pub mod connector {
                #[used]
                #[doc(hidden)]
                static __FORCE_SECTION_REF: fn() = super::super::super::super::__link_custom_section_describing_imports;
                use super::super::super::super::_rt;
                #[repr(u8)]
                #[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
                pub enum Role {
                    /// In the JobManager, for one call of `splits`.
                    Enumerator,
                    Reader,
                    Writer,
                }
                impl ::core::fmt::Debug for Role {
                    fn fmt(
                        &self,
                        f: &mut ::core::fmt::Formatter<'_>,
                    ) -> ::core::fmt::Result {
                        match self {
                            Role::Enumerator => {
                                f.debug_tuple("Role::Enumerator").finish()
                            }
                            Role::Reader => f.debug_tuple("Role::Reader").finish(),
                            Role::Writer => f.debug_tuple("Role::Writer").finish(),
                        }
                    }
                }
                impl Role {
                    #[doc(hidden)]
                    pub unsafe fn _lift(val: u8) -> Role {
                        if !cfg!(debug_assertions) {
                            return unsafe { ::core::mem::transmute(val) };
                        }
                        match val {
                            0 => Role::Enumerator,
                            1 => Role::Reader,
                            2 => Role::Writer,
                            _ => panic!("invalid enum discriminant"),
                        }
                    }
                }
                #[derive(Clone)]
                pub struct Context {
                    pub role: Role,
                    /// Selects one of the component's connectors.
                    pub name: _rt::String,
                    /// A JSON object from the graph, opaque to the host.
                    pub options: _rt::String,
                    /// The subtask, from 0, and the number of subtasks.
                    pub subtask: u32,
                    pub parallelism: u32,
                    /// Rises with each start of the subtask, so a target can fence earlier attempts.
                    pub attempt: u32,
                    /// Whether the job takes periodic checkpoints.
                    pub checkpointed: bool,
                }
                impl ::core::fmt::Debug for Context {
                    fn fmt(
                        &self,
                        f: &mut ::core::fmt::Formatter<'_>,
                    ) -> ::core::fmt::Result {
                        f.debug_struct("Context")
                            .field("role", &self.role)
                            .field("name", &self.name)
                            .field("options", &self.options)
                            .field("subtask", &self.subtask)
                            .field("parallelism", &self.parallelism)
                            .field("attempt", &self.attempt)
                            .field("checkpointed", &self.checkpointed)
                            .finish()
                    }
                }
                #[derive(Clone, Copy)]
                pub enum PollStatus {
                    More,
                    /// No records are available for this many milliseconds.
                    Idle(u32),
                    Finished,
                }
                impl ::core::fmt::Debug for PollStatus {
                    fn fmt(
                        &self,
                        f: &mut ::core::fmt::Formatter<'_>,
                    ) -> ::core::fmt::Result {
                        match self {
                            PollStatus::More => {
                                f.debug_tuple("PollStatus::More").finish()
                            }
                            PollStatus::Idle(e) => {
                                f.debug_tuple("PollStatus::Idle").field(e).finish()
                            }
                            PollStatus::Finished => {
                                f.debug_tuple("PollStatus::Finished").finish()
                            }
                        }
                    }
                }
                #[derive(Clone)]
                pub struct Polled {
                    /// A batch without timestamps and keys.
                    pub rows: _rt::Vec<u8>,
                    /// Where to resume after these rows.
                    pub offset: _rt::String,
                    pub status: PollStatus,
                }
                impl ::core::fmt::Debug for Polled {
                    fn fmt(
                        &self,
                        f: &mut ::core::fmt::Formatter<'_>,
                    ) -> ::core::fmt::Result {
                        f.debug_struct("Polled")
                            .field("rows", &self.rows)
                            .field("offset", &self.offset)
                            .field("status", &self.status)
                            .finish()
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_open_cabi<T_: Guest>(
                    arg0: i32,
                    arg1: *mut u8,
                    arg2: usize,
                    arg3: *mut u8,
                    arg4: usize,
                    arg5: i32,
                    arg6: i32,
                    arg7: i32,
                    arg8: i32,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result2 = {
                            let len0 = arg2;
                            let bytes0 = _rt::Vec::from_raw_parts(
                                arg1.cast(),
                                len0,
                                len0,
                            );
                            let len1 = arg4;
                            let bytes1 = _rt::Vec::from_raw_parts(
                                arg3.cast(),
                                len1,
                                len1,
                            );
                            T_::open(Context {
                                role: Role::_lift(arg0 as u8),
                                name: _rt::string_lift(bytes0),
                                options: _rt::string_lift(bytes1),
                                subtask: arg5 as u32,
                                parallelism: arg6 as u32,
                                attempt: arg7 as u32,
                                checkpointed: _rt::bool_lift(arg8 as u8),
                            })
                        };
                        let ptr3 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result2 {
                            Ok(_) => {
                                *ptr3.add(0).cast::<u8>() = (0i32) as u8;
                            }
                            Err(e) => {
                                *ptr3.add(0).cast::<u8>() = (1i32) as u8;
                                let vec4 = (e.into_bytes()).into_boxed_slice();
                                let ptr4 = vec4.as_ptr().cast::<u8>();
                                let len4 = vec4.len();
                                ::core::mem::forget(vec4);
                                *ptr3
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len4;
                                *ptr3
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr4.cast_mut();
                            }
                        };
                        ptr3
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_open<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_tick_cabi<T_: Guest>() -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result0 = { T_::tick() };
                        let ptr1 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result0 {
                            Ok(_) => {
                                *ptr1.add(0).cast::<u8>() = (0i32) as u8;
                            }
                            Err(e) => {
                                *ptr1.add(0).cast::<u8>() = (1i32) as u8;
                                let vec2 = (e.into_bytes()).into_boxed_slice();
                                let ptr2 = vec2.as_ptr().cast::<u8>();
                                let len2 = vec2.len();
                                ::core::mem::forget(vec2);
                                *ptr1
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len2;
                                *ptr1
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr2.cast_mut();
                            }
                        };
                        ptr1
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_tick<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_splits_cabi<T_: Guest>() -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result0 = { T_::splits() };
                        let ptr1 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result0 {
                            Ok(e) => {
                                *ptr1.add(0).cast::<u8>() = (0i32) as u8;
                                let vec3 = e;
                                let len3 = vec3.len();
                                let layout3 = _rt::alloc::Layout::from_size_align(
                                        vec3.len() * (2 * ::core::mem::size_of::<*const u8>()),
                                        ::core::mem::size_of::<*const u8>(),
                                    )
                                    .unwrap();
                                let (result3, _cleanup3) = wit_bindgen::rt::Cleanup::new(
                                    layout3,
                                );
                                if let Some(cleanup) = _cleanup3 {
                                    cleanup.forget();
                                }
                                for (i, e) in vec3.into_iter().enumerate() {
                                    let base = result3
                                        .add(i * (2 * ::core::mem::size_of::<*const u8>()));
                                    {
                                        let vec2 = (e.into_bytes()).into_boxed_slice();
                                        let ptr2 = vec2.as_ptr().cast::<u8>();
                                        let len2 = vec2.len();
                                        ::core::mem::forget(vec2);
                                        *base
                                            .add(::core::mem::size_of::<*const u8>())
                                            .cast::<usize>() = len2;
                                        *base.add(0).cast::<*mut u8>() = ptr2.cast_mut();
                                    }
                                }
                                *ptr1
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len3;
                                *ptr1
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = result3;
                            }
                            Err(e) => {
                                *ptr1.add(0).cast::<u8>() = (1i32) as u8;
                                let vec4 = (e.into_bytes()).into_boxed_slice();
                                let ptr4 = vec4.as_ptr().cast::<u8>();
                                let len4 = vec4.len();
                                ::core::mem::forget(vec4);
                                *ptr1
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len4;
                                *ptr1
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr4.cast_mut();
                            }
                        };
                        ptr1
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_splits<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                let base5 = l1;
                                let len5 = l2;
                                for i in 0..len5 {
                                    let base = base5
                                        .add(i * (2 * ::core::mem::size_of::<*const u8>()));
                                    {
                                        let l3 = *base.add(0).cast::<*mut u8>();
                                        let l4 = *base
                                            .add(::core::mem::size_of::<*const u8>())
                                            .cast::<usize>();
                                        _rt::cabi_dealloc(l3, l4, 1);
                                    }
                                }
                                _rt::cabi_dealloc(
                                    base5,
                                    len5 * (2 * ::core::mem::size_of::<*const u8>()),
                                    ::core::mem::size_of::<*const u8>(),
                                );
                            }
                            _ => {
                                let l6 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l7 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l6, l7, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_poll_cabi<T_: Guest>(
                    arg0: *mut u8,
                    arg1: usize,
                    arg2: *mut u8,
                    arg3: usize,
                    arg4: i32,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result2 = {
                            let len0 = arg1;
                            let bytes0 = _rt::Vec::from_raw_parts(
                                arg0.cast(),
                                len0,
                                len0,
                            );
                            let len1 = arg3;
                            let bytes1 = _rt::Vec::from_raw_parts(
                                arg2.cast(),
                                len1,
                                len1,
                            );
                            T_::poll(
                                _rt::string_lift(bytes0),
                                _rt::string_lift(bytes1),
                                arg4 as u32,
                            )
                        };
                        let ptr3 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result2 {
                            Ok(e) => {
                                *ptr3.add(0).cast::<u8>() = (0i32) as u8;
                                let Polled {
                                    rows: rows4,
                                    offset: offset4,
                                    status: status4,
                                } = e;
                                let vec5 = <_ as Into<_rt::Vec<_>>>::into(rows4)
                                    .into_boxed_slice();
                                let ptr5 = vec5.as_ptr().cast::<u8>();
                                let len5 = vec5.len();
                                ::core::mem::forget(vec5);
                                *ptr3
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len5;
                                *ptr3
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr5.cast_mut();
                                let vec6 = (offset4.into_bytes()).into_boxed_slice();
                                let ptr6 = vec6.as_ptr().cast::<u8>();
                                let len6 = vec6.len();
                                ::core::mem::forget(vec6);
                                *ptr3
                                    .add(4 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len6;
                                *ptr3
                                    .add(3 * ::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr6.cast_mut();
                                match status4 {
                                    PollStatus::More => {
                                        *ptr3
                                            .add(5 * ::core::mem::size_of::<*const u8>())
                                            .cast::<u8>() = (0i32) as u8;
                                    }
                                    PollStatus::Idle(e) => {
                                        *ptr3
                                            .add(5 * ::core::mem::size_of::<*const u8>())
                                            .cast::<u8>() = (1i32) as u8;
                                        *ptr3
                                            .add(4 + 5 * ::core::mem::size_of::<*const u8>())
                                            .cast::<i32>() = _rt::as_i32(e);
                                    }
                                    PollStatus::Finished => {
                                        *ptr3
                                            .add(5 * ::core::mem::size_of::<*const u8>())
                                            .cast::<u8>() = (2i32) as u8;
                                    }
                                }
                            }
                            Err(e) => {
                                *ptr3.add(0).cast::<u8>() = (1i32) as u8;
                                let vec7 = (e.into_bytes()).into_boxed_slice();
                                let ptr7 = vec7.as_ptr().cast::<u8>();
                                let len7 = vec7.len();
                                ::core::mem::forget(vec7);
                                *ptr3
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len7;
                                *ptr3
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr7.cast_mut();
                            }
                        };
                        ptr3
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_poll<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                let base3 = l1;
                                let len3 = l2;
                                _rt::cabi_dealloc(base3, len3 * 1, 1);
                                let l4 = *arg0
                                    .add(3 * ::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l5 = *arg0
                                    .add(4 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l4, l5, 1);
                            }
                            _ => {
                                let l6 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l7 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l6, l7, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_checkpointed_cabi<T_: Guest>(
                    arg0: *mut u8,
                    arg1: usize,
                    arg2: *mut u8,
                    arg3: usize,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result2 = {
                            let len0 = arg1;
                            let bytes0 = _rt::Vec::from_raw_parts(
                                arg0.cast(),
                                len0,
                                len0,
                            );
                            let len1 = arg3;
                            let bytes1 = _rt::Vec::from_raw_parts(
                                arg2.cast(),
                                len1,
                                len1,
                            );
                            T_::checkpointed(
                                _rt::string_lift(bytes0),
                                _rt::string_lift(bytes1),
                            )
                        };
                        let ptr3 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result2 {
                            Ok(_) => {
                                *ptr3.add(0).cast::<u8>() = (0i32) as u8;
                            }
                            Err(e) => {
                                *ptr3.add(0).cast::<u8>() = (1i32) as u8;
                                let vec4 = (e.into_bytes()).into_boxed_slice();
                                let ptr4 = vec4.as_ptr().cast::<u8>();
                                let len4 = vec4.len();
                                ::core::mem::forget(vec4);
                                *ptr3
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len4;
                                *ptr3
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr4.cast_mut();
                            }
                        };
                        ptr3
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_checkpointed<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_backlog_cabi<T_: Guest>(
                    arg0: *mut u8,
                    arg1: usize,
                    arg2: *mut u8,
                    arg3: usize,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result2 = {
                            let len0 = arg1;
                            let bytes0 = _rt::Vec::from_raw_parts(
                                arg0.cast(),
                                len0,
                                len0,
                            );
                            let len1 = arg3;
                            let bytes1 = _rt::Vec::from_raw_parts(
                                arg2.cast(),
                                len1,
                                len1,
                            );
                            T_::backlog(
                                _rt::string_lift(bytes0),
                                _rt::string_lift(bytes1),
                            )
                        };
                        let ptr3 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result2 {
                            Ok(e) => {
                                *ptr3.add(0).cast::<u8>() = (0i32) as u8;
                                match e {
                                    Some(e) => {
                                        *ptr3.add(8).cast::<u8>() = (1i32) as u8;
                                        *ptr3.add(16).cast::<i64>() = _rt::as_i64(e);
                                    }
                                    None => {
                                        *ptr3.add(8).cast::<u8>() = (0i32) as u8;
                                    }
                                };
                            }
                            Err(e) => {
                                *ptr3.add(0).cast::<u8>() = (1i32) as u8;
                                let vec4 = (e.into_bytes()).into_boxed_slice();
                                let ptr4 = vec4.as_ptr().cast::<u8>();
                                let len4 = vec4.len();
                                ::core::mem::forget(vec4);
                                *ptr3
                                    .add(8 + 1 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len4;
                                *ptr3.add(8).cast::<*mut u8>() = ptr4.cast_mut();
                            }
                        };
                        ptr3
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_backlog<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0.add(8).cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(8 + 1 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_write_cabi<T_: Guest>(
                    arg0: *mut u8,
                    arg1: usize,
                    arg2: *mut u8,
                    arg3: usize,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result2 = {
                            let len0 = arg1;
                            let bytes0 = _rt::Vec::from_raw_parts(
                                arg0.cast(),
                                len0,
                                len0,
                            );
                            let len1 = arg3;
                            T_::write(
                                _rt::string_lift(bytes0),
                                <_ as From<
                                    _rt::Vec<_>,
                                >>::from(_rt::Vec::from_raw_parts(arg2.cast(), len1, len1)),
                            )
                        };
                        let ptr3 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result2 {
                            Ok(_) => {
                                *ptr3.add(0).cast::<u8>() = (0i32) as u8;
                            }
                            Err(e) => {
                                *ptr3.add(0).cast::<u8>() = (1i32) as u8;
                                let vec4 = (e.into_bytes()).into_boxed_slice();
                                let ptr4 = vec4.as_ptr().cast::<u8>();
                                let len4 = vec4.len();
                                ::core::mem::forget(vec4);
                                *ptr3
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len4;
                                *ptr3
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr4.cast_mut();
                            }
                        };
                        ptr3
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_write<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_prepare_cabi<T_: Guest>(
                    arg0: *mut u8,
                    arg1: usize,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result1 = {
                            let len0 = arg1;
                            let bytes0 = _rt::Vec::from_raw_parts(
                                arg0.cast(),
                                len0,
                                len0,
                            );
                            T_::prepare(_rt::string_lift(bytes0))
                        };
                        let ptr2 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result1 {
                            Ok(e) => {
                                *ptr2.add(0).cast::<u8>() = (0i32) as u8;
                                let vec3 = (e.into_bytes()).into_boxed_slice();
                                let ptr3 = vec3.as_ptr().cast::<u8>();
                                let len3 = vec3.len();
                                ::core::mem::forget(vec3);
                                *ptr2
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len3;
                                *ptr2
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr3.cast_mut();
                            }
                            Err(e) => {
                                *ptr2.add(0).cast::<u8>() = (1i32) as u8;
                                let vec4 = (e.into_bytes()).into_boxed_slice();
                                let ptr4 = vec4.as_ptr().cast::<u8>();
                                let len4 = vec4.len();
                                ::core::mem::forget(vec4);
                                *ptr2
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len4;
                                *ptr2
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr4.cast_mut();
                            }
                        };
                        ptr2
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_prepare<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                            _ => {
                                let l3 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l4 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l3, l4, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_commit_cabi<T_: Guest>(
                    arg0: *mut u8,
                    arg1: usize,
                    arg2: *mut u8,
                    arg3: usize,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result2 = {
                            let len0 = arg1;
                            let bytes0 = _rt::Vec::from_raw_parts(
                                arg0.cast(),
                                len0,
                                len0,
                            );
                            let len1 = arg3;
                            let bytes1 = _rt::Vec::from_raw_parts(
                                arg2.cast(),
                                len1,
                                len1,
                            );
                            T_::commit(
                                _rt::string_lift(bytes0),
                                _rt::string_lift(bytes1),
                            )
                        };
                        let ptr3 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result2 {
                            Ok(_) => {
                                *ptr3.add(0).cast::<u8>() = (0i32) as u8;
                            }
                            Err(e) => {
                                *ptr3.add(0).cast::<u8>() = (1i32) as u8;
                                let vec4 = (e.into_bytes()).into_boxed_slice();
                                let ptr4 = vec4.as_ptr().cast::<u8>();
                                let len4 = vec4.len();
                                ::core::mem::forget(vec4);
                                *ptr3
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len4;
                                *ptr3
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr4.cast_mut();
                            }
                        };
                        ptr3
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_commit<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_recover_cabi<T_: Guest>() -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result0 = { T_::recover() };
                        let ptr1 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result0 {
                            Ok(e) => {
                                *ptr1.add(0).cast::<u8>() = (0i32) as u8;
                                let vec3 = e;
                                let len3 = vec3.len();
                                let layout3 = _rt::alloc::Layout::from_size_align(
                                        vec3.len() * (2 * ::core::mem::size_of::<*const u8>()),
                                        ::core::mem::size_of::<*const u8>(),
                                    )
                                    .unwrap();
                                let (result3, _cleanup3) = wit_bindgen::rt::Cleanup::new(
                                    layout3,
                                );
                                if let Some(cleanup) = _cleanup3 {
                                    cleanup.forget();
                                }
                                for (i, e) in vec3.into_iter().enumerate() {
                                    let base = result3
                                        .add(i * (2 * ::core::mem::size_of::<*const u8>()));
                                    {
                                        let vec2 = (e.into_bytes()).into_boxed_slice();
                                        let ptr2 = vec2.as_ptr().cast::<u8>();
                                        let len2 = vec2.len();
                                        ::core::mem::forget(vec2);
                                        *base
                                            .add(::core::mem::size_of::<*const u8>())
                                            .cast::<usize>() = len2;
                                        *base.add(0).cast::<*mut u8>() = ptr2.cast_mut();
                                    }
                                }
                                *ptr1
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len3;
                                *ptr1
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = result3;
                            }
                            Err(e) => {
                                *ptr1.add(0).cast::<u8>() = (1i32) as u8;
                                let vec4 = (e.into_bytes()).into_boxed_slice();
                                let ptr4 = vec4.as_ptr().cast::<u8>();
                                let len4 = vec4.len();
                                ::core::mem::forget(vec4);
                                *ptr1
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len4;
                                *ptr1
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr4.cast_mut();
                            }
                        };
                        ptr1
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_recover<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                let base5 = l1;
                                let len5 = l2;
                                for i in 0..len5 {
                                    let base = base5
                                        .add(i * (2 * ::core::mem::size_of::<*const u8>()));
                                    {
                                        let l3 = *base.add(0).cast::<*mut u8>();
                                        let l4 = *base
                                            .add(::core::mem::size_of::<*const u8>())
                                            .cast::<usize>();
                                        _rt::cabi_dealloc(l3, l4, 1);
                                    }
                                }
                                _rt::cabi_dealloc(
                                    base5,
                                    len5 * (2 * ::core::mem::size_of::<*const u8>()),
                                    ::core::mem::size_of::<*const u8>(),
                                );
                            }
                            _ => {
                                let l6 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l7 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l6, l7, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_abort_cabi<T_: Guest>(
                    arg0: *mut u8,
                    arg1: usize,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result1 = {
                            let len0 = arg1;
                            let bytes0 = _rt::Vec::from_raw_parts(
                                arg0.cast(),
                                len0,
                                len0,
                            );
                            T_::abort(_rt::string_lift(bytes0))
                        };
                        let ptr2 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result1 {
                            Ok(_) => {
                                *ptr2.add(0).cast::<u8>() = (0i32) as u8;
                            }
                            Err(e) => {
                                *ptr2.add(0).cast::<u8>() = (1i32) as u8;
                                let vec3 = (e.into_bytes()).into_boxed_slice();
                                let ptr3 = vec3.as_ptr().cast::<u8>();
                                let len3 = vec3.len();
                                ::core::mem::forget(vec3);
                                *ptr2
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len3;
                                *ptr2
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr3.cast_mut();
                            }
                        };
                        ptr2
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_abort<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                pub trait Guest {
                    #[allow(async_fn_in_trait)]
                    fn open(context: Context) -> ::core::result::Result<(), _rt::String>;
                    /// Called about once a second between the other calls, also under backpressure, for keepalives.
                    #[allow(async_fn_in_trait)]
                    fn tick() -> ::core::result::Result<(), _rt::String>;
                    /// Returns all splits that there are now. The host reads those that no earlier call has returned.
                    #[allow(async_fn_in_trait)]
                    fn splits() -> ::core::result::Result<
                        _rt::Vec<_rt::String>,
                        _rt::String,
                    >;
                    /// Reads about `max-bytes` from a split. `offset` is empty at its beginning. Otherwise the previous call has returned
                    /// it, perhaps in another instance. Checkpoints wait for this call, so it returns `idle` instead of waiting for long.
                    #[allow(async_fn_in_trait)]
                    fn poll(
                        split: _rt::String,
                        offset: _rt::String,
                        max_bytes: u32,
                    ) -> ::core::result::Result<Polled, _rt::String>;
                    /// A completed checkpoint has this offset, which this instance has returned: the rows before it will not be asked
                    /// for again. A notice may be lost, and the next one then covers it.
                    #[allow(async_fn_in_trait)]
                    fn checkpointed(
                        split: _rt::String,
                        offset: _rt::String,
                    ) -> ::core::result::Result<(), _rt::String>;
                    /// Returns the number of records after an offset, if it is known.
                    #[allow(async_fn_in_trait)]
                    fn backlog(
                        split: _rt::String,
                        offset: _rt::String,
                    ) -> ::core::result::Result<
                        ::core::option::Option<u64>,
                        _rt::String,
                    >;
                    /// Adds rows to a transaction, which begins with its first rows. The host names it with at most 64 letters, digits
                    /// and hyphens, and never uses a name twice.
                    #[allow(async_fn_in_trait)]
                    fn write(
                        transaction: _rt::String,
                        rows: _rt::Vec<u8>,
                    ) -> ::core::result::Result<(), _rt::String>;
                    /// Makes the rows of a transaction durable, but not visible. The checkpoint stores the result for `commit`. A sink
                    /// that makes its rows visible here, or earlier, delivers at least once.
                    #[allow(async_fn_in_trait)]
                    fn prepare(
                        transaction: _rt::String,
                    ) -> ::core::result::Result<_rt::String, _rt::String>;
                    /// Makes a prepared transaction visible, after its checkpoint has completed; the oldest comes first. The call may be
                    /// repeated, also in another subtask, job or version of the code, and must then change nothing.
                    #[allow(async_fn_in_trait)]
                    fn commit(
                        transaction: _rt::String,
                        prepared: _rt::String,
                    ) -> ::core::result::Result<(), _rt::String>;
                    /// Returns the uncommitted transactions that the target holds, whoever has written them. The host calls it once,
                    /// after it has committed those of the restored checkpoint, and aborts those that no checkpoint can commit.
                    #[allow(async_fn_in_trait)]
                    fn recover() -> ::core::result::Result<
                        _rt::Vec<_rt::String>,
                        _rt::String,
                    >;
                    /// Discards an uncommitted transaction. The call may be repeated.
                    #[allow(async_fn_in_trait)]
                    fn abort(
                        transaction: _rt::String,
                    ) -> ::core::result::Result<(), _rt::String>;
                }
                #[doc(hidden)]
                #[macro_export]
                macro_rules! __export_millrace_connector_connector_0_1_0_cabi {
                    ($ty:ident with_types_in $($path_to_types:tt)*) => {
                        const _ : () = { #[unsafe (export_name =
                        "millrace:connector/connector@0.1.0#open")] unsafe extern "C" fn
                        export_open(arg0 : i32, arg1 : * mut u8, arg2 : usize, arg3 : *
                        mut u8, arg4 : usize, arg5 : i32, arg6 : i32, arg7 : i32, arg8 :
                        i32,) -> * mut u8 { unsafe { $($path_to_types)*::
                        _export_open_cabi::<$ty > (arg0, arg1, arg2, arg3, arg4, arg5,
                        arg6, arg7, arg8) } } #[unsafe (export_name =
                        "cabi_post_millrace:connector/connector@0.1.0#open")] unsafe
                        extern "C" fn _post_return_open(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_open::<$ty > (arg0) } }
                        #[unsafe (export_name =
                        "millrace:connector/connector@0.1.0#tick")] unsafe extern "C" fn
                        export_tick() -> * mut u8 { unsafe { $($path_to_types)*::
                        _export_tick_cabi::<$ty > () } } #[unsafe (export_name =
                        "cabi_post_millrace:connector/connector@0.1.0#tick")] unsafe
                        extern "C" fn _post_return_tick(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_tick::<$ty > (arg0) } }
                        #[unsafe (export_name =
                        "millrace:connector/connector@0.1.0#splits")] unsafe extern "C"
                        fn export_splits() -> * mut u8 { unsafe { $($path_to_types)*::
                        _export_splits_cabi::<$ty > () } } #[unsafe (export_name =
                        "cabi_post_millrace:connector/connector@0.1.0#splits")] unsafe
                        extern "C" fn _post_return_splits(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_splits::<$ty > (arg0) } }
                        #[unsafe (export_name =
                        "millrace:connector/connector@0.1.0#poll")] unsafe extern "C" fn
                        export_poll(arg0 : * mut u8, arg1 : usize, arg2 : * mut u8, arg3
                        : usize, arg4 : i32,) -> * mut u8 { unsafe { $($path_to_types)*::
                        _export_poll_cabi::<$ty > (arg0, arg1, arg2, arg3, arg4) } }
                        #[unsafe (export_name =
                        "cabi_post_millrace:connector/connector@0.1.0#poll")] unsafe
                        extern "C" fn _post_return_poll(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_poll::<$ty > (arg0) } }
                        #[unsafe (export_name =
                        "millrace:connector/connector@0.1.0#checkpointed")] unsafe extern
                        "C" fn export_checkpointed(arg0 : * mut u8, arg1 : usize, arg2 :
                        * mut u8, arg3 : usize,) -> * mut u8 { unsafe {
                        $($path_to_types)*:: _export_checkpointed_cabi::<$ty > (arg0,
                        arg1, arg2, arg3) } } #[unsafe (export_name =
                        "cabi_post_millrace:connector/connector@0.1.0#checkpointed")]
                        unsafe extern "C" fn _post_return_checkpointed(arg0 : * mut u8,)
                        { unsafe { $($path_to_types)*:: __post_return_checkpointed::<$ty
                        > (arg0) } } #[unsafe (export_name =
                        "millrace:connector/connector@0.1.0#backlog")] unsafe extern "C"
                        fn export_backlog(arg0 : * mut u8, arg1 : usize, arg2 : * mut u8,
                        arg3 : usize,) -> * mut u8 { unsafe { $($path_to_types)*::
                        _export_backlog_cabi::<$ty > (arg0, arg1, arg2, arg3) } }
                        #[unsafe (export_name =
                        "cabi_post_millrace:connector/connector@0.1.0#backlog")] unsafe
                        extern "C" fn _post_return_backlog(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_backlog::<$ty > (arg0) } }
                        #[unsafe (export_name =
                        "millrace:connector/connector@0.1.0#write")] unsafe extern "C" fn
                        export_write(arg0 : * mut u8, arg1 : usize, arg2 : * mut u8, arg3
                        : usize,) -> * mut u8 { unsafe { $($path_to_types)*::
                        _export_write_cabi::<$ty > (arg0, arg1, arg2, arg3) } } #[unsafe
                        (export_name =
                        "cabi_post_millrace:connector/connector@0.1.0#write")] unsafe
                        extern "C" fn _post_return_write(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_write::<$ty > (arg0) } }
                        #[unsafe (export_name =
                        "millrace:connector/connector@0.1.0#prepare")] unsafe extern "C"
                        fn export_prepare(arg0 : * mut u8, arg1 : usize,) -> * mut u8 {
                        unsafe { $($path_to_types)*:: _export_prepare_cabi::<$ty > (arg0,
                        arg1) } } #[unsafe (export_name =
                        "cabi_post_millrace:connector/connector@0.1.0#prepare")] unsafe
                        extern "C" fn _post_return_prepare(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_prepare::<$ty > (arg0) } }
                        #[unsafe (export_name =
                        "millrace:connector/connector@0.1.0#commit")] unsafe extern "C"
                        fn export_commit(arg0 : * mut u8, arg1 : usize, arg2 : * mut u8,
                        arg3 : usize,) -> * mut u8 { unsafe { $($path_to_types)*::
                        _export_commit_cabi::<$ty > (arg0, arg1, arg2, arg3) } } #[unsafe
                        (export_name =
                        "cabi_post_millrace:connector/connector@0.1.0#commit")] unsafe
                        extern "C" fn _post_return_commit(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_commit::<$ty > (arg0) } }
                        #[unsafe (export_name =
                        "millrace:connector/connector@0.1.0#recover")] unsafe extern "C"
                        fn export_recover() -> * mut u8 { unsafe { $($path_to_types)*::
                        _export_recover_cabi::<$ty > () } } #[unsafe (export_name =
                        "cabi_post_millrace:connector/connector@0.1.0#recover")] unsafe
                        extern "C" fn _post_return_recover(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_recover::<$ty > (arg0) } }
                        #[unsafe (export_name =
                        "millrace:connector/connector@0.1.0#abort")] unsafe extern "C" fn
                        export_abort(arg0 : * mut u8, arg1 : usize,) -> * mut u8 { unsafe
                        { $($path_to_types)*:: _export_abort_cabi::<$ty > (arg0, arg1) }
                        } #[unsafe (export_name =
                        "cabi_post_millrace:connector/connector@0.1.0#abort")] unsafe
                        extern "C" fn _post_return_abort(arg0 : * mut u8,) { unsafe {
                        $($path_to_types)*:: __post_return_abort::<$ty > (arg0) } } };
                    };
                }
                #[doc(hidden)]
                pub use __export_millrace_connector_connector_0_1_0_cabi;
                #[repr(align(8))]
                struct _RetArea(
                    [::core::mem::MaybeUninit<
                        u8,
                    >; 8 + 5 * ::core::mem::size_of::<*const u8>()],
                );
                static mut _RET_AREA: _RetArea = _RetArea(
                    [::core::mem::MaybeUninit::uninit(); 8
                        + 5 * ::core::mem::size_of::<*const u8>()],
                );
            }
        }
        pub mod diagnostics {
            /// For components that know the exact size of their caches, and so can use more memory than `state-cache-bytes`.
            #[allow(dead_code, async_fn_in_trait, unused_imports, clippy::all)]
            pub mod caches {
                #[used]
                #[doc(hidden)]
                static __FORCE_SECTION_REF: fn() = super::super::super::super::__link_custom_section_describing_imports;
                use super::super::super::super::_rt;
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_set_limit_cabi<T_: Guest>(arg0: i32) {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        { T_::set_limit(arg0 as u32) };
                    }
                }
                pub trait Guest {
                    /// Tells how many bytes all caches may take. Called before `open`.
                    #[allow(async_fn_in_trait)]
                    fn set_limit(bytes: u32) -> ();
                }
                #[doc(hidden)]
                #[macro_export]
                macro_rules! __export_millrace_diagnostics_caches_0_1_0_cabi {
                    ($ty:ident with_types_in $($path_to_types:tt)*) => {
                        const _ : () = { #[unsafe (export_name =
                        "millrace:diagnostics/caches@0.1.0#set-limit")] unsafe extern "C"
                        fn export_set_limit(arg0 : i32,) { unsafe { $($path_to_types)*::
                        _export_set_limit_cabi::<$ty > (arg0) } } };
                    };
                }
                #[doc(hidden)]
                pub use __export_millrace_diagnostics_caches_0_1_0_cabi;
            }
            /// Describes an application instead of building it. The SQL runtime describes a script.
            #[allow(dead_code, async_fn_in_trait, unused_imports, clippy::all)]
            pub mod description {
                #[used]
                #[doc(hidden)]
                static __FORCE_SECTION_REF: fn() = super::super::super::super::__link_custom_section_describing_imports;
                use super::super::super::super::_rt;
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_describe_cabi<T_: Guest>(
                    arg0: *mut u8,
                    arg1: usize,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result4 = {
                            let base3 = arg0;
                            let len3 = arg1;
                            let mut result3 = _rt::Vec::with_capacity(len3);
                            for i in 0..len3 {
                                let base = base3
                                    .add(i * (2 * ::core::mem::size_of::<*const u8>()));
                                let e3 = {
                                    let l0 = *base.add(0).cast::<*mut u8>();
                                    let l1 = *base
                                        .add(::core::mem::size_of::<*const u8>())
                                        .cast::<usize>();
                                    let len2 = l1;
                                    let bytes2 = _rt::Vec::from_raw_parts(
                                        l0.cast(),
                                        len2,
                                        len2,
                                    );
                                    _rt::string_lift(bytes2)
                                };
                                result3.push(e3);
                            }
                            _rt::cabi_dealloc(
                                base3,
                                len3 * (2 * ::core::mem::size_of::<*const u8>()),
                                ::core::mem::size_of::<*const u8>(),
                            );
                            T_::describe(result3)
                        };
                        let ptr5 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result4 {
                            Ok(e) => {
                                *ptr5.add(0).cast::<u8>() = (0i32) as u8;
                                let vec6 = (e.into_bytes()).into_boxed_slice();
                                let ptr6 = vec6.as_ptr().cast::<u8>();
                                let len6 = vec6.len();
                                ::core::mem::forget(vec6);
                                *ptr5
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len6;
                                *ptr5
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr6.cast_mut();
                            }
                            Err(e) => {
                                *ptr5.add(0).cast::<u8>() = (1i32) as u8;
                                let vec7 = (e.into_bytes()).into_boxed_slice();
                                let ptr7 = vec7.as_ptr().cast::<u8>();
                                let len7 = vec7.len();
                                ::core::mem::forget(vec7);
                                *ptr5
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len7;
                                *ptr5
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr7.cast_mut();
                            }
                        };
                        ptr5
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_describe<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                            _ => {
                                let l3 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l4 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l3, l4, 1);
                            }
                        }
                    }
                }
                pub trait Guest {
                    /// Runs like `program.build`. The format of the text is the component's own.
                    #[allow(async_fn_in_trait)]
                    fn describe(
                        args: _rt::Vec<_rt::String>,
                    ) -> ::core::result::Result<_rt::String, _rt::String>;
                }
                #[doc(hidden)]
                #[macro_export]
                macro_rules! __export_millrace_diagnostics_description_0_1_0_cabi {
                    ($ty:ident with_types_in $($path_to_types:tt)*) => {
                        const _ : () = { #[unsafe (export_name =
                        "millrace:diagnostics/description@0.1.0#describe")] unsafe extern
                        "C" fn export_describe(arg0 : * mut u8, arg1 : usize,) -> * mut
                        u8 { unsafe { $($path_to_types)*:: _export_describe_cabi::<$ty >
                        (arg0, arg1) } } #[unsafe (export_name =
                        "cabi_post_millrace:diagnostics/description@0.1.0#describe")]
                        unsafe extern "C" fn _post_return_describe(arg0 : * mut u8,) {
                        unsafe { $($path_to_types)*:: __post_return_describe::<$ty >
                        (arg0) } } };
                    };
                }
                #[doc(hidden)]
                pub use __export_millrace_diagnostics_description_0_1_0_cabi;
                #[cfg_attr(target_pointer_width = "64", repr(align(8)))]
                #[cfg_attr(target_pointer_width = "32", repr(align(4)))]
                struct _RetArea(
                    [::core::mem::MaybeUninit<
                        u8,
                    >; 3 * ::core::mem::size_of::<*const u8>()],
                );
                static mut _RET_AREA: _RetArea = _RetArea(
                    [::core::mem::MaybeUninit::uninit(); 3
                        * ::core::mem::size_of::<*const u8>()],
                );
            }
            /// Helps the host to find the record on which a call fails.
            #[allow(dead_code, async_fn_in_trait, unused_imports, clippy::all)]
            pub mod failures {
                #[used]
                #[doc(hidden)]
                static __FORCE_SECTION_REF: fn() = super::super::super::super::__link_custom_section_describing_imports;
                use super::super::super::super::_rt;
                /// How much speed the operators give up to fail at the record that is to blame. Each includes those before it.
                #[repr(u8)]
                #[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
                pub enum Care {
                    /// None. This holds until the host calls `set-care`.
                    None,
                    /// The job skips failed records. No record may leave a mark that cannot be taken back before user code has seen it.
                    Skipping,
                    /// A call has failed. User code sees each record in the call that delivers it.
                    Careful,
                    /// The host searches one call. For a port whose rows need a key or another format than `internal`, the guest leaves
                    /// that work undone. It emits the records in the format `internal` and without keys, on the port's number plus
                    /// 2147483648.
                    Searching,
                }
                impl ::core::fmt::Debug for Care {
                    fn fmt(
                        &self,
                        f: &mut ::core::fmt::Formatter<'_>,
                    ) -> ::core::fmt::Result {
                        match self {
                            Care::None => f.debug_tuple("Care::None").finish(),
                            Care::Skipping => f.debug_tuple("Care::Skipping").finish(),
                            Care::Careful => f.debug_tuple("Care::Careful").finish(),
                            Care::Searching => f.debug_tuple("Care::Searching").finish(),
                        }
                    }
                }
                impl Care {
                    #[doc(hidden)]
                    pub unsafe fn _lift(val: u8) -> Care {
                        if !cfg!(debug_assertions) {
                            return unsafe { ::core::mem::transmute(val) };
                        }
                        match val {
                            0 => Care::None,
                            1 => Care::Skipping,
                            2 => Care::Careful,
                            3 => Care::Searching,
                            _ => panic!("invalid enum discriminant"),
                        }
                    }
                }
                #[repr(u8)]
                #[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
                pub enum Cause {
                    /// User code has failed, or the guest does not know.
                    Other,
                    /// A row is longer than `record-bytes-max`.
                    RowTooLong,
                }
                impl ::core::fmt::Debug for Cause {
                    fn fmt(
                        &self,
                        f: &mut ::core::fmt::Formatter<'_>,
                    ) -> ::core::fmt::Result {
                        match self {
                            Cause::Other => f.debug_tuple("Cause::Other").finish(),
                            Cause::RowTooLong => {
                                f.debug_tuple("Cause::RowTooLong").finish()
                            }
                        }
                    }
                }
                impl Cause {
                    #[doc(hidden)]
                    pub unsafe fn _lift(val: u8) -> Cause {
                        if !cfg!(debug_assertions) {
                            return unsafe { ::core::mem::transmute(val) };
                        }
                        match val {
                            0 => Cause::Other,
                            1 => Cause::RowTooLong,
                            _ => panic!("invalid enum discriminant"),
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_set_care_cabi<T_: Guest>(arg0: i32) {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        { T_::set_care(Care::_lift(arg0 as u8)) };
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_complete_rows_cabi<T_: Guest>(
                    arg0: i32,
                    arg1: i32,
                    arg2: *mut u8,
                    arg3: usize,
                ) -> *mut u8 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result1 = {
                            let len0 = arg3;
                            T_::complete_rows(
                                arg0 as u32,
                                arg1 as u32,
                                <_ as From<
                                    _rt::Vec<_>,
                                >>::from(_rt::Vec::from_raw_parts(arg2.cast(), len0, len0)),
                            )
                        };
                        let ptr2 = (&raw mut _RET_AREA.0).cast::<u8>();
                        match result1 {
                            Ok(_) => {
                                *ptr2.add(0).cast::<u8>() = (0i32) as u8;
                            }
                            Err(e) => {
                                *ptr2.add(0).cast::<u8>() = (1i32) as u8;
                                let vec3 = (e.into_bytes()).into_boxed_slice();
                                let ptr3 = vec3.as_ptr().cast::<u8>();
                                let len3 = vec3.len();
                                ::core::mem::forget(vec3);
                                *ptr2
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>() = len3;
                                *ptr2
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>() = ptr3.cast_mut();
                            }
                        };
                        ptr2
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case)]
                pub unsafe fn __post_return_complete_rows<T_: Guest>(arg0: *mut u8) {
                    unsafe {
                        let l0 = i32::from(*arg0.add(0).cast::<u8>());
                        match l0 {
                            0 => {}
                            _ => {
                                let l1 = *arg0
                                    .add(::core::mem::size_of::<*const u8>())
                                    .cast::<*mut u8>();
                                let l2 = *arg0
                                    .add(2 * ::core::mem::size_of::<*const u8>())
                                    .cast::<usize>();
                                _rt::cabi_dealloc(l1, l2, 1);
                            }
                        }
                    }
                }
                #[doc(hidden)]
                #[allow(non_snake_case, unused_unsafe)]
                pub unsafe fn _export_last_cause_cabi<T_: Guest>() -> i32 {
                    unsafe {
                        #[cfg(target_arch = "wasm32")] _rt::run_ctors_once();
                        let result0 = { T_::last_cause() };
                        result0.clone() as i32
                    }
                }
                pub trait Guest {
                    /// Called between any two calls after `open`.
                    #[allow(async_fn_in_trait)]
                    fn set_care(care: Care) -> ();
                    /// Gives keys or a format to records that a node has emitted while `searching`, and emits them on their port.
                    #[allow(async_fn_in_trait)]
                    fn complete_rows(
                        node: u32,
                        port: u32,
                        batch: _rt::Vec<u8>,
                    ) -> ::core::result::Result<(), _rt::String>;
                    /// Returns why the last call has returned an error. No other call follows.
                    #[allow(async_fn_in_trait)]
                    fn last_cause() -> Cause;
                }
                #[doc(hidden)]
                #[macro_export]
                macro_rules! __export_millrace_diagnostics_failures_0_1_0_cabi {
                    ($ty:ident with_types_in $($path_to_types:tt)*) => {
                        const _ : () = { #[unsafe (export_name =
                        "millrace:diagnostics/failures@0.1.0#set-care")] unsafe extern
                        "C" fn export_set_care(arg0 : i32,) { unsafe {
                        $($path_to_types)*:: _export_set_care_cabi::<$ty > (arg0) } }
                        #[unsafe (export_name =
                        "millrace:diagnostics/failures@0.1.0#complete-rows")] unsafe
                        extern "C" fn export_complete_rows(arg0 : i32, arg1 : i32, arg2 :
                        * mut u8, arg3 : usize,) -> * mut u8 { unsafe {
                        $($path_to_types)*:: _export_complete_rows_cabi::<$ty > (arg0,
                        arg1, arg2, arg3) } } #[unsafe (export_name =
                        "cabi_post_millrace:diagnostics/failures@0.1.0#complete-rows")]
                        unsafe extern "C" fn _post_return_complete_rows(arg0 : * mut u8,)
                        { unsafe { $($path_to_types)*:: __post_return_complete_rows::<$ty
                        > (arg0) } } #[unsafe (export_name =
                        "millrace:diagnostics/failures@0.1.0#last-cause")] unsafe extern
                        "C" fn export_last_cause() -> i32 { unsafe { $($path_to_types)*::
                        _export_last_cause_cabi::<$ty > () } } };
                    };
                }
                #[doc(hidden)]
                pub use __export_millrace_diagnostics_failures_0_1_0_cabi;
                #[cfg_attr(target_pointer_width = "64", repr(align(8)))]
                #[cfg_attr(target_pointer_width = "32", repr(align(4)))]
                struct _RetArea(
                    [::core::mem::MaybeUninit<
                        u8,
                    >; 3 * ::core::mem::size_of::<*const u8>()],
                );
                static mut _RET_AREA: _RetArea = _RetArea(
                    [::core::mem::MaybeUninit::uninit(); 3
                        * ::core::mem::size_of::<*const u8>()],
                );
            }
        }
    }
}
mod _rt {
    #![allow(dead_code, unused_imports, clippy::all)]
    pub use alloc_crate::string::String;
    pub fn as_i32<T: AsI32>(t: T) -> i32 {
        t.as_i32()
    }
    pub trait AsI32 {
        fn as_i32(self) -> i32;
    }
    impl<'a, T: Copy + AsI32> AsI32 for &'a T {
        fn as_i32(self) -> i32 {
            (*self).as_i32()
        }
    }
    impl AsI32 for i32 {
        #[inline]
        fn as_i32(self) -> i32 {
            self as i32
        }
    }
    impl AsI32 for u32 {
        #[inline]
        fn as_i32(self) -> i32 {
            self as i32
        }
    }
    impl AsI32 for i16 {
        #[inline]
        fn as_i32(self) -> i32 {
            self as i32
        }
    }
    impl AsI32 for u16 {
        #[inline]
        fn as_i32(self) -> i32 {
            self as i32
        }
    }
    impl AsI32 for i8 {
        #[inline]
        fn as_i32(self) -> i32 {
            self as i32
        }
    }
    impl AsI32 for u8 {
        #[inline]
        fn as_i32(self) -> i32 {
            self as i32
        }
    }
    impl AsI32 for char {
        #[inline]
        fn as_i32(self) -> i32 {
            self as i32
        }
    }
    impl AsI32 for usize {
        #[inline]
        fn as_i32(self) -> i32 {
            self as i32
        }
    }
    pub use alloc_crate::vec::Vec;
    pub fn as_i64<T: AsI64>(t: T) -> i64 {
        t.as_i64()
    }
    pub trait AsI64 {
        fn as_i64(self) -> i64;
    }
    impl<'a, T: Copy + AsI64> AsI64 for &'a T {
        fn as_i64(self) -> i64 {
            (*self).as_i64()
        }
    }
    impl AsI64 for i64 {
        #[inline]
        fn as_i64(self) -> i64 {
            self as i64
        }
    }
    impl AsI64 for u64 {
        #[inline]
        fn as_i64(self) -> i64 {
            self as i64
        }
    }
    pub fn as_f64<T: AsF64>(t: T) -> f64 {
        t.as_f64()
    }
    pub trait AsF64 {
        fn as_f64(self) -> f64;
    }
    impl<'a, T: Copy + AsF64> AsF64 for &'a T {
        fn as_f64(self) -> f64 {
            (*self).as_f64()
        }
    }
    impl AsF64 for f64 {
        #[inline]
        fn as_f64(self) -> f64 {
            self as f64
        }
    }
    pub use alloc_crate::alloc;
    use core::fmt;
    use core::marker;
    use core::sync::atomic::{AtomicU32, Ordering::Relaxed};
    /// A type which represents a component model resource, either imported or
    /// exported into this component.
    ///
    /// This is a low-level wrapper which handles the lifetime of the resource
    /// (namely this has a destructor). The `T` provided defines the component model
    /// intrinsics that this wrapper uses.
    ///
    /// One of the chief purposes of this type is to provide `Deref` implementations
    /// to access the underlying data when it is owned.
    ///
    /// This type is primarily used in generated code for exported and imported
    /// resources.
    #[repr(transparent)]
    pub struct Resource<T: WasmResource> {
        handle: AtomicU32,
        _marker: marker::PhantomData<T>,
    }
    /// A trait which all wasm resources implement, namely providing the ability to
    /// drop a resource.
    ///
    /// This generally is implemented by generated code, not user-facing code.
    #[allow(clippy::missing_safety_doc)]
    pub unsafe trait WasmResource {
        /// Invokes the `[resource-drop]...` intrinsic.
        unsafe fn drop(handle: u32);
    }
    impl<T: WasmResource> Resource<T> {
        #[doc(hidden)]
        pub unsafe fn from_handle(handle: u32) -> Self {
            debug_assert!(handle != 0 && handle != u32::MAX);
            Self {
                handle: AtomicU32::new(handle),
                _marker: marker::PhantomData,
            }
        }
        /// Takes ownership of the handle owned by `resource`.
        ///
        /// Note that this ideally would be `into_handle` taking `Resource<T>` by
        /// ownership. The code generator does not enable that in all situations,
        /// unfortunately, so this is provided instead.
        ///
        /// Also note that `take_handle` is in theory only ever called on values
        /// owned by a generated function. For example a generated function might
        /// take `Resource<T>` as an argument but then call `take_handle` on a
        /// reference to that argument. In that sense the dynamic nature of
        /// `take_handle` should only be exposed internally to generated code, not
        /// to user code.
        #[doc(hidden)]
        pub fn take_handle(resource: &Resource<T>) -> u32 {
            resource.handle.swap(u32::MAX, Relaxed)
        }
        #[doc(hidden)]
        pub fn handle(resource: &Resource<T>) -> u32 {
            resource.handle.load(Relaxed)
        }
    }
    impl<T: WasmResource> fmt::Debug for Resource<T> {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.debug_struct("Resource").field("handle", &self.handle).finish()
        }
    }
    impl<T: WasmResource> Drop for Resource<T> {
        fn drop(&mut self) {
            unsafe {
                match self.handle.load(Relaxed) {
                    u32::MAX => {}
                    other => T::drop(other),
                }
            }
        }
    }
    pub unsafe fn string_lift(bytes: Vec<u8>) -> String {
        if cfg!(debug_assertions) {
            String::from_utf8(bytes).unwrap()
        } else {
            unsafe { String::from_utf8_unchecked(bytes) }
        }
    }
    pub unsafe fn invalid_enum_discriminant<T>() -> T {
        if cfg!(debug_assertions) {
            panic!("invalid enum discriminant")
        } else {
            unsafe { core::hint::unreachable_unchecked() }
        }
    }
    #[cfg(target_arch = "wasm32")]
    pub fn run_ctors_once() {
        wit_bindgen::rt::run_ctors_once();
    }
    pub unsafe fn cabi_dealloc(ptr: *mut u8, size: usize, align: usize) {
        if size == 0 {
            return;
        }
        unsafe {
            let layout = alloc::Layout::from_size_align_unchecked(size, align);
            alloc::dealloc(ptr, layout);
        }
    }
    pub unsafe fn bool_lift(val: u8) -> bool {
        if cfg!(debug_assertions) {
            match val {
                0 => false,
                1 => true,
                _ => panic!("invalid bool discriminant"),
            }
        } else {
            val != 0
        }
    }
    extern crate alloc as alloc_crate;
}
/// Generates `#[unsafe(no_mangle)]` functions to export the specified type as
/// the root implementation of all generated traits.
///
/// For more information see the documentation of `wit_bindgen::generate!`.
///
/// ```rust
/// # macro_rules! export{ ($($t:tt)*) => (); }
/// # trait Guest {}
/// struct MyType;
///
/// impl Guest for MyType {
///     // ...
/// }
///
/// export!(MyType);
/// ```
#[allow(unused_macros)]
#[doc(hidden)]
#[macro_export]
macro_rules! __export_application_impl {
    ($ty:ident) => {
        self::export!($ty with_types_in self);
    };
    ($ty:ident with_types_in $($path_to_types_root:tt)*) => {
        $($path_to_types_root)*::
        exports::millrace::diagnostics::caches::__export_millrace_diagnostics_caches_0_1_0_cabi!($ty
        with_types_in $($path_to_types_root)*:: exports::millrace::diagnostics::caches);
        $($path_to_types_root)*::
        exports::millrace::diagnostics::description::__export_millrace_diagnostics_description_0_1_0_cabi!($ty
        with_types_in $($path_to_types_root)*::
        exports::millrace::diagnostics::description); $($path_to_types_root)*::
        exports::millrace::diagnostics::failures::__export_millrace_diagnostics_failures_0_1_0_cabi!($ty
        with_types_in $($path_to_types_root)*::
        exports::millrace::diagnostics::failures); $($path_to_types_root)*::
        exports::millrace::app::program::__export_millrace_app_program_0_4_0_cabi!($ty
        with_types_in $($path_to_types_root)*:: exports::millrace::app::program);
        $($path_to_types_root)*::
        exports::millrace::app::operator::__export_millrace_app_operator_0_4_0_cabi!($ty
        with_types_in $($path_to_types_root)*:: exports::millrace::app::operator);
        $($path_to_types_root)*::
        exports::millrace::connector::connector::__export_millrace_connector_connector_0_1_0_cabi!($ty
        with_types_in $($path_to_types_root)*:: exports::millrace::connector::connector);
        const _ : () = { #[cfg(target_arch = "wasm32")] #[unsafe (link_section =
        "component-type:wit-bindgen:0.63.0:millrace:sdk:application:imports and exports")]
        #[doc(hidden)] #[allow(clippy::octal_escapes)] pub static
        __WIT_BINDGEN_COMPONENT_TYPE : [u8; 3755] = *
        b"\
\0asm\x0d\0\x01\0\0\x19\x16wit-component-encoding\x04\0\x07\xa9\x1c\x01A\x02\x01\
A\x15\x01B\x20\x01m\x02\x0aevent-time\x0fprocessing-time\x04\0\x05clock\x03\0\0\x01\
o\x02uw\x01q\x05\x0clong-counter\x01x\0\x0edouble-counter\x01u\0\x0edouble-minim\
um\x01u\0\x0edouble-maximum\x01u\0\x13average-accumulator\x01\x02\0\x04\0\x0bacc\
umulated\x03\0\x03\x01r\x03\x04nodey\x04names\x05added\x04\x04\0\x08addition\x03\
\0\x05\x01m\x04\x05error\x04warn\x04info\x05debug\x04\0\x05level\x03\0\x07\x01p}\
\x01@\x03\x04nodey\x04porty\x05batch\x09\x01\0\x04\0\x04emit\x01\x0a\x01@\x02\x04\
nodey\x09timestampx\x01\0\x04\0\x0eemit-watermark\x01\x0b\x01@\x02\x05statey\x04\
keys\x09\0\x09\x04\0\x03get\x01\x0c\x01k\x09\x01@\x04\x05statey\x06prefix\x09\x05\
after\x0d\x09max-bytesy\0\x09\x04\0\x04scan\x01\x0e\x01@\x02\x05statey\x07change\
s\x09\x01\0\x04\0\x03put\x01\x0f\x01@\x03\x04nodey\x05clock\x01\x07changes\x09\x01\
\0\x04\0\x0aset-timers\x01\x10\x01p\x06\x01@\x01\x09additions\x11\x01\0\x04\0\x0a\
accumulate\x01\x12\x01@\0\0x\x04\0\x06now-ms\x01\x13\x01@\x02\x05level\x08\x07me\
ssages\x01\0\x04\0\x03log\x01\x14\x01@\x01\x07messages\x01\0\x04\0\x0creport-pan\
ic\x01\x15\x03\0\x17millrace:app/host@0.4.0\x05\0\x01B\x1a\x01m\x07\x07forward\x09\
rebalance\x07rescale\x04hash\x09broadcast\x06global\x07shuffle\x04\0\x0cpartitio\
ning\x03\0\0\x01m\x05\x08internal\x03raw\x04json\x07msgpack\x06fields\x04\0\x06f\
ormat\x03\0\x02\x01m\x03\x06always\x04head\x05never\x04\0\x08chaining\x03\0\x04\x01\
ks\x01r\x03\x09component\x06\x08functions\x06configs\x04\0\x0aguest-code\x03\0\x07\
\x01r\x02\x09connectors\x07optionss\x04\0\x10native-connector\x03\0\x09\x01q\x05\
\x06source\x01\x08\0\x08operator\x01\x08\0\x0dnative-source\x01\x0a\0\x0bnative-\
sink\x01\x0a\0\x0fnative-operator\x01\x0a\0\x04\0\x09node-kind\x03\0\x0b\x01r\x03\
\x05groups\x0cmax-drift-msw\x12update-interval-msw\x04\0\x13watermark-alignment\x03\
\0\x0d\x01ky\x01kw\x01k\x0e\x01r\x0b\x03uids\x04names\x04kind\x0c\x0bparallelism\
\x0f\x0fmax-parallelism\x0f\x12slot-sharing-group\x06\x08chaining\x05\x14generat\
es-watermarks\x7f\x13periodic-watermarks\x7f\x0fidle-timeout-ms\x10\x09alignment\
\x11\x04\0\x04node\x03\0\x12\x01r\x06\x06sourcey\x0bsource-porty\x06targety\x0bt\
arget-porty\x0cpartitioning\x01\x06format\x03\x04\0\x04edge\x03\0\x14\x01p\x13\x01\
p\x15\x01r\x03\x04names\x05nodes\x16\x05edges\x17\x04\0\x0cstream-graph\x03\0\x18\
\x03\0\x18millrace:app/graph@0.4.0\x05\x01\x01B\x15\x04\0\x0aconnection\x03\x01\x01\
i\0\x01j\x01\x01\x01s\x01@\x02\x04hosts\x04port{\0\x02\x04\0\x17[static]connecti\
on.open\x01\x03\x01h\0\x01j\0\x01s\x01@\x02\x04self\x04\x07optionss\0\x05\x04\0\x1c\
[method]connection.start-tls\x01\x06\x01p}\x01@\x02\x04self\x04\x05bytes\x07\0\x05\
\x04\0\x17[method]connection.send\x01\x08\x01k\x07\x01j\x01\x09\x01s\x01@\x03\x04\
self\x04\x09max-bytesy\x0atimeout-msy\0\x0a\x04\0\x1a[method]connection.receive\x01\
\x0b\x01j\x01s\x01s\x01@\x01\x04names\0\x0c\x04\0\x06secret\x01\x0d\x01@\x01\x02\
msy\x01\0\x04\0\x05sleep\x01\x0e\x03\0\x20millrace:connector/outside@0.1.0\x05\x02\
\x01B\x02\x01@\x01\x05bytesy\x01\0\x04\0\x09set-limit\x01\0\x04\0!millrace:diagn\
ostics/caches@0.1.0\x05\x03\x01B\x04\x01ps\x01j\x01s\x01s\x01@\x01\x04args\0\0\x01\
\x04\0\x08describe\x01\x02\x04\0&millrace:diagnostics/description@0.1.0\x05\x04\x01\
B\x0c\x01m\x04\x04none\x08skipping\x07careful\x09searching\x04\0\x04care\x03\0\0\
\x01m\x02\x05other\x0crow-too-long\x04\0\x05cause\x03\0\x02\x01@\x01\x04care\x01\
\x01\0\x04\0\x08set-care\x01\x04\x01p}\x01j\0\x01s\x01@\x03\x04nodey\x04porty\x05\
batch\x05\0\x06\x04\0\x0dcomplete-rows\x01\x07\x01@\0\0\x03\x04\0\x0alast-cause\x01\
\x08\x04\0#millrace:diagnostics/failures@0.1.0\x05\x05\x02\x03\0\x01\x0cstream-g\
raph\x01B\x0d\x02\x03\x02\x01\x06\x04\0\x0cstream-graph\x03\0\0\x01ps\x01r\x02\x04\
args\x02\x0bparallelismy\x04\0\x0dbuild-context\x03\0\x03\x01j\x01\x01\x01s\x01@\
\x01\x07context\x04\0\x05\x04\0\x05build\x01\x06\x01p}\x01p\x07\x01j\x01\x08\x01\
s\x01@\x02\x04nodey\x0bparallelismy\0\x09\x04\0\x06splits\x01\x0a\x04\0\x1amillr\
ace:app/program@0.4.0\x05\x07\x02\x03\0\x01\x0aguest-code\x02\x03\0\0\x05clock\x01\
B(\x02\x03\x02\x01\x08\x04\0\x0aguest-code\x03\0\0\x02\x03\x02\x01\x09\x04\0\x05\
clock\x03\0\x02\x01r\x04\x04nodey\x03uids\x04code\x01\x09watermarkx\x04\0\x0dope\
rator-info\x03\0\x04\x01p\x05\x01ps\x01r\x08\x09operators\x06\x04args\x07\x07sub\
tasky\x0bparallelismy\x0fmax-parallelismy\x0bbatch-bytesy\x10record-bytes-maxy\x11\
state-cache-bytesy\x04\0\x0copen-context\x03\0\x08\x01m\x04\x05keyed\x04list\x05\
union\x09broadcast\x04\0\x0astate-kind\x03\0\x0a\x01r\x05\x04nodey\x04names\x0bf\
ingerprints\x04kind\x0b\x07expires\x7f\x04\0\x10state-descriptor\x03\0\x0c\x01q\x03\
\x04more\0\0\x04idle\x01y\0\x08finished\0\0\x04\0\x0bpoll-status\x03\0\x0e\x01p}\
\x01r\x02\x06offset\x10\x06status\x0f\x04\0\x06polled\x03\0\x11\x01p\x0d\x01j\x01\
\x13\x01s\x01@\x01\x07context\x09\0\x14\x04\0\x04open\x01\x15\x01j\0\x01s\x01@\x03\
\x04nodey\x04porty\x05batch\x10\0\x16\x04\0\x07process\x01\x17\x01j\x01\x12\x01s\
\x01@\x04\x04nodey\x05split\x10\x06offset\x10\x09max-bytesy\0\x18\x04\0\x04poll\x01\
\x19\x01@\x03\x04nodey\x05splity\x09watermarkx\0\x16\x04\0\x04turn\x01\x1a\x01@\x02\
\x04nodey\x09timestampx\0\x16\x04\0\x09watermark\x01\x1b\x01@\x04\x04nodey\x05cl\
ock\x03\x09watermarkx\x03due\x10\0\x16\x04\0\x06timers\x01\x1c\x01@\0\0\x16\x04\0\
\x0bpre-barrier\x01\x1d\x04\0\x05flush\x01\x1d\x01@\x01\x04nodey\0\x16\x04\0\x06\
finish\x01\x1e\x04\0\x1bmillrace:app/operator@0.4.0\x05\x0a\x01B%\x01m\x03\x0aen\
umerator\x06reader\x06writer\x04\0\x04role\x03\0\0\x01r\x07\x04role\x01\x04names\
\x07optionss\x07subtasky\x0bparallelismy\x07attempty\x0ccheckpointed\x7f\x04\0\x07\
context\x03\0\x02\x01q\x03\x04more\0\0\x04idle\x01y\0\x08finished\0\0\x04\0\x0bp\
oll-status\x03\0\x04\x01p}\x01r\x03\x04rows\x06\x06offsets\x06status\x05\x04\0\x06\
polled\x03\0\x07\x01j\0\x01s\x01@\x01\x07context\x03\0\x09\x04\0\x04open\x01\x0a\
\x01@\0\0\x09\x04\0\x04tick\x01\x0b\x01ps\x01j\x01\x0c\x01s\x01@\0\0\x0d\x04\0\x06\
splits\x01\x0e\x01j\x01\x08\x01s\x01@\x03\x05splits\x06offsets\x09max-bytesy\0\x0f\
\x04\0\x04poll\x01\x10\x01@\x02\x05splits\x06offsets\0\x09\x04\0\x0ccheckpointed\
\x01\x11\x01kw\x01j\x01\x12\x01s\x01@\x02\x05splits\x06offsets\0\x13\x04\0\x07ba\
cklog\x01\x14\x01@\x02\x0btransactions\x04rows\x06\0\x09\x04\0\x05write\x01\x15\x01\
j\x01s\x01s\x01@\x01\x0btransactions\0\x16\x04\0\x07prepare\x01\x17\x01@\x02\x0b\
transactions\x08prepareds\0\x09\x04\0\x06commit\x01\x18\x04\0\x07recover\x01\x0e\
\x01@\x01\x0btransactions\0\x09\x04\0\x05abort\x01\x19\x04\0\"millrace:connector\
/connector@0.1.0\x05\x0b\x04\0\x18millrace:sdk/application\x04\0\x0b\x11\x01\0\x0b\
application\x03\0\0\0G\x09producers\x01\x0cprocessed-by\x02\x0dwit-component\x07\
0.262.0\x10wit-bindgen-rust\x060.63.0";
        };
    };
}
#[doc(inline)]
pub use __export_application_impl as export;
#[cfg(target_arch = "wasm32")]
#[unsafe(
    link_section = "component-type:wit-bindgen:0.63.0:millrace:sdk:application-with-all-of-its-exports-removed:encoded world"
)]
#[doc(hidden)]
#[allow(clippy::octal_escapes)]
pub static __WIT_BINDGEN_COMPONENT_TYPE: [u8; 1907] = *b"\
\0asm\x0d\0\x01\0\0\x19\x16wit-component-encoding\x04\0\x07\xd1\x0d\x01A\x02\x01\
A\x06\x01B\x20\x01m\x02\x0aevent-time\x0fprocessing-time\x04\0\x05clock\x03\0\0\x01\
o\x02uw\x01q\x05\x0clong-counter\x01x\0\x0edouble-counter\x01u\0\x0edouble-minim\
um\x01u\0\x0edouble-maximum\x01u\0\x13average-accumulator\x01\x02\0\x04\0\x0bacc\
umulated\x03\0\x03\x01r\x03\x04nodey\x04names\x05added\x04\x04\0\x08addition\x03\
\0\x05\x01m\x04\x05error\x04warn\x04info\x05debug\x04\0\x05level\x03\0\x07\x01p}\
\x01@\x03\x04nodey\x04porty\x05batch\x09\x01\0\x04\0\x04emit\x01\x0a\x01@\x02\x04\
nodey\x09timestampx\x01\0\x04\0\x0eemit-watermark\x01\x0b\x01@\x02\x05statey\x04\
keys\x09\0\x09\x04\0\x03get\x01\x0c\x01k\x09\x01@\x04\x05statey\x06prefix\x09\x05\
after\x0d\x09max-bytesy\0\x09\x04\0\x04scan\x01\x0e\x01@\x02\x05statey\x07change\
s\x09\x01\0\x04\0\x03put\x01\x0f\x01@\x03\x04nodey\x05clock\x01\x07changes\x09\x01\
\0\x04\0\x0aset-timers\x01\x10\x01p\x06\x01@\x01\x09additions\x11\x01\0\x04\0\x0a\
accumulate\x01\x12\x01@\0\0x\x04\0\x06now-ms\x01\x13\x01@\x02\x05level\x08\x07me\
ssages\x01\0\x04\0\x03log\x01\x14\x01@\x01\x07messages\x01\0\x04\0\x0creport-pan\
ic\x01\x15\x03\0\x17millrace:app/host@0.4.0\x05\0\x01B\x1a\x01m\x07\x07forward\x09\
rebalance\x07rescale\x04hash\x09broadcast\x06global\x07shuffle\x04\0\x0cpartitio\
ning\x03\0\0\x01m\x05\x08internal\x03raw\x04json\x07msgpack\x06fields\x04\0\x06f\
ormat\x03\0\x02\x01m\x03\x06always\x04head\x05never\x04\0\x08chaining\x03\0\x04\x01\
ks\x01r\x03\x09component\x06\x08functions\x06configs\x04\0\x0aguest-code\x03\0\x07\
\x01r\x02\x09connectors\x07optionss\x04\0\x10native-connector\x03\0\x09\x01q\x05\
\x06source\x01\x08\0\x08operator\x01\x08\0\x0dnative-source\x01\x0a\0\x0bnative-\
sink\x01\x0a\0\x0fnative-operator\x01\x0a\0\x04\0\x09node-kind\x03\0\x0b\x01r\x03\
\x05groups\x0cmax-drift-msw\x12update-interval-msw\x04\0\x13watermark-alignment\x03\
\0\x0d\x01ky\x01kw\x01k\x0e\x01r\x0b\x03uids\x04names\x04kind\x0c\x0bparallelism\
\x0f\x0fmax-parallelism\x0f\x12slot-sharing-group\x06\x08chaining\x05\x14generat\
es-watermarks\x7f\x13periodic-watermarks\x7f\x0fidle-timeout-ms\x10\x09alignment\
\x11\x04\0\x04node\x03\0\x12\x01r\x06\x06sourcey\x0bsource-porty\x06targety\x0bt\
arget-porty\x0cpartitioning\x01\x06format\x03\x04\0\x04edge\x03\0\x14\x01p\x13\x01\
p\x15\x01r\x03\x04names\x05nodes\x16\x05edges\x17\x04\0\x0cstream-graph\x03\0\x18\
\x03\0\x18millrace:app/graph@0.4.0\x05\x01\x01B\x15\x04\0\x0aconnection\x03\x01\x01\
i\0\x01j\x01\x01\x01s\x01@\x02\x04hosts\x04port{\0\x02\x04\0\x17[static]connecti\
on.open\x01\x03\x01h\0\x01j\0\x01s\x01@\x02\x04self\x04\x07optionss\0\x05\x04\0\x1c\
[method]connection.start-tls\x01\x06\x01p}\x01@\x02\x04self\x04\x05bytes\x07\0\x05\
\x04\0\x17[method]connection.send\x01\x08\x01k\x07\x01j\x01\x09\x01s\x01@\x03\x04\
self\x04\x09max-bytesy\x0atimeout-msy\0\x0a\x04\0\x1a[method]connection.receive\x01\
\x0b\x01j\x01s\x01s\x01@\x01\x04names\0\x0c\x04\0\x06secret\x01\x0d\x01@\x01\x02\
msy\x01\0\x04\0\x05sleep\x01\x0e\x03\0\x20millrace:connector/outside@0.1.0\x05\x02\
\x04\08millrace:sdk/application-with-all-of-its-exports-removed\x04\0\x0b1\x01\0\
+application-with-all-of-its-exports-removed\x03\0\0\0G\x09producers\x01\x0cproc\
essed-by\x02\x0dwit-component\x070.262.0\x10wit-bindgen-rust\x060.63.0";
#[inline(never)]
#[doc(hidden)]
pub fn __link_custom_section_describing_imports() {
    wit_bindgen::rt::maybe_link_cabi_realloc();
}

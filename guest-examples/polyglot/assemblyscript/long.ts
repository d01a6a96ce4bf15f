// Keeps words of five letters or more. Implements sdk/wit/millrace.wit directly, without an SDK.

/** The header of a batch; the row index follows the rows. */
const HEADER_BYTES: u32 = 16;
const TIMESTAMPED: u32 = 1;
const LETTERS_MIN: u32 = 5;

// @ts-ignore: a decorator of AssemblyScript
@external("millrace:app/host@0.4.0", "emit")
declare function emit(node: u32, port: u32, batch: usize, length: u32): void;

/** The return area of every function: a result whose `ok` case holds at most a list. */
const outcome: usize = memory.data(20);

function done(): usize {
  memory.fill(outcome, 0, 20);
  return outcome;
}

function fail(message: string): usize {
  const text = String.UTF8.encode(message);
  // The message must stay valid until the caller has read it.
  const copy = heap.alloc(text.byteLength);
  memory.copy(copy, changetype<usize>(text), text.byteLength);
  store<u32>(outcome, 1);
  store<u32>(outcome, <u32>copy, 4);
  store<u32>(outcome, <u32>text.byteLength, 8);
  return outcome;
}

export function cabi_realloc(old: usize, oldLength: u32, alignment: u32, length: u32): usize {
  return old ? heap.realloc(old, length) : heap.alloc(length);
}

/** Filters in place: moves the kept rows to the front and writes the index after them. */
export function process(node: u32, port: u32, batch: usize, length: u32): usize {
  const timestampBytes: u32 = load<u32>(batch, 4) & TIMESTAMPED ? 8 : 0;
  const count = load<u32>(batch, 8);
  const index = load<u32>(batch, 12);
  const ends = heap.alloc(4 * count + 4);
  let kept: u32 = 0;
  let start = HEADER_BYTES;
  let written = HEADER_BYTES;
  for (let row: u32 = 0; row < count; row++) {
    const end = load<u32>(batch + index + 4 * row);
    if (end - start - timestampBytes >= LETTERS_MIN) {
      memory.copy(batch + written, batch + start, end - start);
      written += end - start;
      store<u32>(ends + 4 * kept, written);
      kept++;
    }
    start = end;
  }
  if (kept > 0) {
    store<u32>(batch, kept, 8);
    store<u32>(batch, written, 12);
    memory.copy(batch + written, ends, 4 * kept);
    emit(node, 0, batch, written + 4 * kept);
  }
  heap.free(ends);
  heap.free(batch);
  return done();
}

export function open(
  operators: usize, operatorCount: u32, args: usize, argCount: u32, subtask: u32, parallelism: u32, maxParallelism: u32,
  batchBytes: u32, recordBytesMax: u32, stateCacheBytes: u32,
): usize {
  return done();
}

export function poll(node: u32, split: usize, splitLength: u32, offset: usize, offsetLength: u32, maxBytes: u32): usize {
  return fail("this component has no sources");
}

export function timers(node: u32, clock: u32, watermark: i64, due: usize, dueLength: u32): usize {
  return fail("this component has no timers");
}

export function turn(node: u32, split: u32, watermark: i64): usize {
  return done();
}

export function watermark(node: u32, timestamp: i64): usize {
  return done();
}

export function preBarrier(): usize {
  return done();
}

export function flush(): usize {
  return done();
}

export function finish(node: u32): usize {
  return done();
}

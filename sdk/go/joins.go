// Joins of two keyed streams.

package millrace

import (
	"reflect"
	"time"
	"unsafe"
)

// Join pairs the records of both streams that have the same key, in the same window. Maps each pair to one record.
// Each pair gets its own copies of the records.
func Join[K, A, B, U any](first WindowedStream[K, A], second KeyedStream[K, B], f func(A, B) U) Stream[U] {
	readFirst, readSecond := copyingReader[A](), copyingReader[B]()
	return coGrouped(first, second, func(_ ended[K], ones, others []byte, c *Context[U]) {
		seconds := listOf(readSecond, others)
		for _, copyFirst := range listOf(readFirst, ones) {
			for _, copySecond := range seconds {
				c.Emit(f(copyFirst(), copySecond()))
			}
		}
	})
}

// copyingReader returns a reader whose result makes a new copy of the record each time that it is called.
func copyingReader[T any]() func(text []byte) func() T {
	read := readerOf[T]()
	clones := copier{root: codecOf(reflect.TypeFor[T]())}
	var clone T

	return func(text []byte) func() T {
		record := read(text)
		return func() T {
			clone = record
			if clones.detach(unsafe.Pointer(&clone)) {
				return clone
			}
			return read(text)
		}
	}
}

// CoGroup passes the records of both streams that have the same key, in the same window, to a function. Either list may
// be empty. The window is nil for [EndOfInput].
func CoGroup[K, A, B, U any](first WindowedStream[K, A], second KeyedStream[K, B], f func(key K, first []A, second []B, window *Window, c *Context[U])) Stream[U] {
	readFirst, readSecond := readerOf[A](), readerOf[B]()
	return coGrouped(first, second, func(window ended[K], ones, others []byte, c *Context[U]) {
		f(window.key, listOf(readFirst, ones), listOf(readSecond, others), window.window, c)
	})
}

// coGrouped adds a step whose function gets the JSON lists of both streams' records in a window.
func coGrouped[K, A, B, U any](first WindowedStream[K, A], second KeyedStream[K, B], f func(window ended[K], ones, others []byte, c *Context[U])) Stream[U] {
	if w := first.windows; w.trigger != nil || w.kind == countKind || w.gap != nil {
		refuse("the windows of a join cannot have a trigger, a count, or a gap that depends on the record")
	}
	if first.keyed.described["all"] != nil {
		refuse("a join needs keys on both sides: use KeyBy with a constant instead of WindowAll")
	}
	with := map[string]any{"with": second.in(first.keyed.plan)}
	return finish(first, "coGroup", with, newEmitter[U](first.keyed.plan), func(window ended[K], c *Context[U]) {
		// The core sends the first stream's records in place of a state.
		f(window, window.state, window.records, c)
	}, storedByJoin(first.keyed, second))
}

// Interval is how far the second record's timestamp may be after the first's. Both bounds are inclusive and may be
// negative.
type Interval struct {
	Earliest, Latest time.Duration
	// LateTo is the side output for late records of either stream; without one they are dropped.
	LateTo string
}

// IntervalJoin pairs the records of both streams that have the same key and close timestamps. Maps each pair to one
// record.
func IntervalJoin[K, A, B, U any](first KeyedStream[K, A], second KeyedStream[K, B], interval Interval, f func(A, B) U) Stream[U] {
	results := newOutlet[U](first.plan, 0)
	readFirst, readSecond, write := readerOf[A](), readerOf[B](), writerOf[U](results)
	call := each(first.plan, func(out, pair []byte) []byte {
		records := itemsOf(pair)
		one := readFirst(records.next())
		return write(out, f(one, readSecond(records.next())))
	})
	// Timestamps are whole milliseconds, so the lower bound is rounded up.
	fromMs := milliseconds(interval.Earliest)
	if interval.Earliest%time.Millisecond != 0 {
		fromMs++
	}
	more := map[string]any{"with": second.in(first.plan), "fromMs": fromMs, "toMs": milliseconds(interval.Latest)}
	if interval.LateTo != "" {
		more["late"] = interval.LateTo
	}
	return next[U](first.plan, "intervalJoin", first.described, call, results, more).checkedBy(storedByJoin(first, second))
}

func storedByJoin[K, A, B any](first KeyedStream[K, A], second KeyedStream[K, B]) storedTypes {
	keys := first.sharedWith(second.keying).check
	return storedTypes{keys: keys, records: recordCheck[A](first.records()), secondRecords: recordCheck[B](second.records())}
}

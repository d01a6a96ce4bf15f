// Streams, and the operators that need no keys.

package millrace

import (
	"maps"
	"reflect"
	"time"
)

// Environment is the entry point for building an application.
type Environment struct {
	// Parallelism is the default parallelism of operators.
	Parallelism int
	name        string
	plan        *plan
	operators   []map[string]any
}

func newEnvironment(parallelism int, functions *registry) *Environment {
	return &Environment{Parallelism: parallelism, plan: &plan{steps: []*step{}, functions: functions}, operators: []map[string]any{}}
}

// Name sets the name of the application.
func (e *Environment) Name(name string) { e.name = name }

// Stream is a stream of records: Flink's DataStream. Operators do not change it, so it can feed several of them.
type Stream[T any] struct {
	plan *plan
	step int
	// route is how the step's records reach each reader; nil if that is left to Millrace.
	route *route
}

// route describes a step that takes the settings of its reader, so that each reader needs its own.
type route struct {
	does string
	what map[string]any
}

// operator returns the step whose settings a method changes.
func (s Stream[T]) operator() *step {
	if s.route != nil {
		refuse("a partitioning step has no settings: set them on the operator before or after it")
	}
	return s.plan.steps[s.step]
}

// UID sets the ID by which later versions of the application find the operator's state. Unique in the application.
func (s Stream[T]) UID(uid string) Stream[T] {
	s.operator().UID = uid
	return s
}

// Name sets the operator's display name.
func (s Stream[T]) Name(name string) Stream[T] {
	s.operator().Name = name
	return s
}

// SetParallelism sets the number of the operator's subtasks.
func (s Stream[T]) SetParallelism(parallelism int) Stream[T] {
	if parallelism != 0 {
		positive(parallelism)
	}
	s.operator().Parallelism = parallelism
	return s
}

// Subtask describes the instance in which an operator runs.
type Subtask struct {
	// Index counts from 0.
	Index int `json:"subtask"`
	// Parallelism is the number of the operator's subtasks, and MaxParallelism the most that it can be given.
	Parallelism, MaxParallelism int
}

// Open sets a function that runs in each new instance of the operator, before its other functions: Flink's open. It may
// fill variables that those only read. An error fails the attempt.
func (s Stream[T]) Open(f func(Subtask) error) Stream[T] {
	operator := s.operator()
	for _, does := range []string{"union", "partition", "side"} {
		if operator.Does[does] != nil {
			refuse("Open needs an operator, but follows a %s: call it on the operator before or after that", does)
		}
	}
	if f == nil || operator.Open != nil || operator.Does == nil {
		refuse("Open needs a function, and can be called once per operator of this component")
	}
	number := s.plan.register(func(input []byte) []byte {
		failOn(f(readJSON[Subtask](input)), "Open")
		return null
	})
	operator.Open, s.plan.functions.hasOpen = &number, true
	return s
}

// records returns the outlet that the stream's records come from.
func (s Stream[T]) records() *outlet {
	if s.plan.steps[s.step].records == nil {
		refuse("the result of Write has no records: use the stream that was written")
	}
	return s.plan.steps[s.step].records
}

// in returns the stream's step, as the input of a step of this plan.
func (s Stream[T]) in(p *plan) int {
	if s.plan != p {
		refuse("the streams of an offered operator cannot be combined with others")
	}
	if records := s.records(); s.route != nil {
		return p.add(s.route.does, s.route.what, records)
	}
	return s.step
}

// reader returns the decoder for a function that gets the stream's records.
func (s Stream[T]) reader() func([]byte) T {
	s.records().demand(readAgain)
	return readerOf[T]()
}

// next adds a step whose records come from an outlet. The map more holds the step's kind-specific fields.
func next[U any](plan *plan, does string, of any, call function, records *outlet, more map[string]any) Stream[U] {
	what := map[string]any{"of": of}
	if call != nil {
		what["function"] = plan.register(call)
	}
	maps.Copy(what, more)
	return Stream[U]{plan: plan, step: plan.add(does, what, records)}
}

// Read adds a source and returns the stream of its records.
func Read[T any](env *Environment, source Source[T]) Stream[T] {
	what, records := source.plan(), &outlet{}
	if source.custom != nil {
		var call function
		call, records = source.custom(env.plan)
		what["function"] = env.plan.register(call)
	}
	return Stream[T]{plan: env.plan, step: env.plan.add("source", what, records)}
}

// Write writes the records to a sink. The result is only for setting the sink's name, UID and parallelism.
func (s Stream[T]) Write(sink Sink[T]) Stream[T] {
	// A filter may have put off the check of the type.
	s.records().demand(s.records().uses)
	if sink.records == Bytes && sink.key == "" && formatOf(reflect.TypeFor[T]()) == Bytes {
		s.records().demand(asBytes)
	}
	var call function
	if sink.custom != nil {
		call = sink.custom(s)
	}
	return next[T](s.plan, "sink", s.in(s.plan), call, nil, sink.plan())
}

// Map maps each record to one record.
func Map[T, U any](s Stream[T], f func(T) U) Stream[U] {
	return transformed(s, "map", func(results *passage[U]) func(T) {
		return func(record T) { results.send(f(record)) }
	})
}

// FlatMap maps each record to any number of records.
func FlatMap[T, U any](s Stream[T], f func(T) []U) Stream[U] {
	return transformed(s, "flatMap", func(results *passage[U]) func(T) {
		return func(record T) { results.sendAll(f(record)) }
	})
}

// transformed adds a step that makes new records. sendingTo returns its function for one chain.
func transformed[T, U any](s Stream[T], does string, sendingTo func(*passage[U]) func(T)) Stream[U] {
	results := newChainedOutlet[U](s.plan)
	number := s.chained(link[T]{transform: func(c *chain, at int) func(T) {
		return sendingTo(passageAfter(c, at, producerOf[U](results)))
	}})
	return next[U](s.plan, does, s.in(s.plan), nil, results, map[string]any{"function": number})
}

// Filter keeps the records for which the function returns true.
func (s Stream[T]) Filter(f func(T) bool) Stream[T] {
	number := s.chained(link[T]{observe: func(_ *chain, record T) bool { return f(record) }})
	return next[T](s.plan, "filter", s.in(s.plan), nil, s.records(), map[string]any{"function": number})
}

// Process maps each record to any number of records, with timestamps, side outputs and accumulators.
func Process[T, U any](s Stream[T], f func(record T, c *Context[U])) Stream[U] {
	o := &unkeyedOperator[U]{first: reading(s.reader(), f), emitter: newEmitter[U](s.plan)}
	return o.emitter.add("process", s.in(s.plan), o.call, nil)
}

// Union merges the records of all these streams.
func (s Stream[T]) Union(others ...Stream[T]) Stream[T] {
	of, all := []int{s.in(s.plan)}, &outlet{from: []*outlet{s.records()}}
	for _, other := range others {
		of, all.from = append(of, other.in(s.plan)), append(all.from, other.records())
	}
	return next[T](s.plan, "union", of, nil, all, nil)
}

func (s Stream[T]) partition(how string) Stream[T] {
	return next[T](s.plan, "partition", s.step, nil, s.records(), map[string]any{"how": how})
}

// Rebalance spreads the records evenly over the subtasks of the next operator.
func (s Stream[T]) Rebalance() Stream[T] { return s.partition("rebalance") }

// Rescale spreads the records of each subtask over a share of the next operator's subtasks.
func (s Stream[T]) Rescale() Stream[T] { return s.partition("rescale") }

// Broadcast sends every record to every subtask of the next operator.
func (s Stream[T]) Broadcast() Stream[T] { return s.partition("broadcast") }

// PartitionCustom sends each record to the subtask of the next operator that the function returns. Subtasks count from 0.
func (s Stream[T]) PartitionCustom(f func(record T, subtasks int) int) Stream[T] {
	read, current := s.reader(), &s.plan.functions.current
	call := each(s.plan, func(out, pair []byte) []byte {
		parts := itemsOf(pair)
		current.text = parts.next()
		subtasks := readInt(parts.next())
		subtask := f(read(current.text), subtasks)
		if subtask < 0 || subtask >= subtasks {
			refuse("the partitioner returned %d, but the subtasks are 0 to %d", subtask, subtasks-1)
		}
		return writeInt(out, subtask)
	})
	return Stream[T]{s.plan, s.step, &route{"partitionCustom", map[string]any{"of": s.step, "function": s.plan.register(call)}}}
}

// Timestamps assigns timestamps to the records, and generates watermarks. Timestamps may be up to outOfOrder behind the
// latest one.
func (s Stream[T]) Timestamps(f func(T) time.Time, outOfOrder time.Duration) Stream[T] {
	number := s.chained(link[T]{observe: func(c *chain, record T) bool {
		c.assignTime(f(record).UnixMilli())
		return true
	}})
	more := map[string]any{"function": number, "delayMs": milliseconds(outOfOrder)}
	return next[T](s.plan, "timestamps", s.in(s.plan), nil, s.records(), more)
}

// TimestampsAndWatermarks is like [Stream.Timestamps], but the records say how far event time has come. watermark gets
// each with its timestamp, and returns false if the record says nothing. A watermark never goes back.
func (s Stream[T]) TimestampsAndWatermarks(f func(T) time.Time, watermark func(record T, at time.Time) (time.Time, bool)) Stream[T] {
	read, current, timed := s.reader(), &s.plan.functions.current, s.Timestamps(f, 0)
	call := each(s.plan, func(out, pair []byte) []byte {
		parts := itemsOf(pair)
		current.text = parts.next()
		if reached, ok := watermark(read(current.text), time.UnixMilli(readInt64(parts.next()))); ok {
			return writeInt64(out, reached.UnixMilli())
		}
		return append(out, null...)
	})
	timed.operator().Does["timestamps"].(map[string]any)["watermark"] = s.plan.register(call)
	return timed
}

// SourceTimestamps is like [Stream.Timestamps], but records keep the timestamps that Kafka has given them.
func (s Stream[T]) SourceTimestamps(outOfOrder time.Duration) Stream[T] {
	return next[T](s.plan, "timestamps", s.in(s.plan), nil, s.records(), map[string]any{"delayMs": milliseconds(outOfOrder)})
}

// IdleAfter marks a source split as idle after this long without records, so that the watermark does not wait for it.
// Without splits, it marks the subtask as idle. Call IdleAfter on the result of Timestamps.
func (s Stream[T]) IdleAfter(span time.Duration) Stream[T] {
	what, ok := s.operator().Does["timestamps"].(map[string]any)
	if !ok {
		refuse("IdleAfter has to follow Timestamps")
	}
	what["idleMs"] = lengthMs(span)
	return s
}

// Via sends the records through an operator of another component of the bundle, perhaps in another language. The format
// defaults to JSON and must match the operator's format.
func Via[U, T any](s Stream[T], component, operator string, records ...Records) Stream[U] {
	more := map[string]any{"component": component, "function": operator, "records": crossing(records)}
	return next[U](s.plan, "via", s.in(s.plan), nil, &outlet{}, more)
}

// Operator offers an operator to the other components of a bundle, which send records through it by [Via]. build gets
// their records and returns the stream that is sent back. A component that offers operators cannot read sources.
// Records are sent as JSON, unless another format is given.
func Operator[T, U any](env *Environment, name string, build func(Stream[T]) Stream[U], records ...Records) {
	// Step 0 stands for the incoming records.
	inner := &plan{functions: env.plan.functions, steps: []*step{{records: &outlet{}, sides: sides{}}}}
	output := build(Stream[T]{plan: inner}).in(inner)
	offered := map[string]any{"name": name, "records": crossing(records), "steps": inner.steps[1:], "output": output}
	env.operators = append(env.operators, offered)
}

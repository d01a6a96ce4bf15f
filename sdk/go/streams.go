package millrace

import (
	"encoding/json"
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

func newEnvironment(parallelism int) *Environment {
	return &Environment{Parallelism: parallelism, plan: &plan{steps: []*step{}, functions: &registry{}}, operators: []map[string]any{}}
}

// Name sets the name of the application.
func (e *Environment) Name(name string) { e.name = name }

// Stream is a stream of records: Flink's DataStream. Operators do not change it, so it can feed several of them.
type Stream[T any] struct {
	plan *plan
	step int
}

// UID sets the ID by which later versions of the application find the operator's state. Unique in the application.
func (s Stream[T]) UID(uid string) Stream[T] {
	s.plan.steps[s.step].UID = uid
	return s
}

// Name sets the operator's display name.
func (s Stream[T]) Name(name string) Stream[T] {
	s.plan.steps[s.step].Name = name
	return s
}

// SetParallelism sets the number of the operator's subtasks.
func (s Stream[T]) SetParallelism(parallelism int) Stream[T] {
	s.plan.steps[s.step].Parallelism = parallelism
	return s
}

func next[U any](plan *plan, does string, of any, call function, more map[string]any) Stream[U] {
	what := map[string]any{"of": of}
	if call != nil {
		what["function"] = plan.register(call)
	}
	for name, value := range more {
		what[name] = value
	}
	return Stream[U]{plan, plan.add(does, what)}
}

// Read adds a source and returns the stream of its records.
func Read[T any](env *Environment, source Source[T]) Stream[T] {
	return Stream[T]{env.plan, env.plan.add("source", source.plan())}
}

// Write writes the records to a sink. The result is only for setting the sink's name, UID and parallelism.
func (s Stream[T]) Write(sink Sink[T]) Stream[T] {
	what := sink.plan()
	what["of"] = s.step
	return Stream[T]{s.plan, s.plan.add("sink", what)}
}

// Map maps each record to one record.
func Map[T, U any](s Stream[T], f func(T) U) Stream[U] {
	return next[U](s.plan, "map", s.step, each(f), nil)
}

// FlatMap maps each record to any number of records.
func FlatMap[T, U any](s Stream[T], f func(T) []U) Stream[U] {
	write := writerOf[U]()
	call := func(record T) json.RawMessage {
		out := []byte{'['}
		for _, result := range f(record) {
			out = write(separate(out), result)
		}
		return append(out, ']')
	}
	return next[U](s.plan, "flatMap", s.step, each(call), nil)
}

// Filter keeps the records for which the function returns true.
func (s Stream[T]) Filter(f func(T) bool) Stream[T] {
	return next[T](s.plan, "filter", s.step, each(f), nil)
}

// Process maps each record to any number of records, with timestamps, side outputs and accumulators.
func Process[T, U any](s Stream[T], f func(record T, c *Context[U])) Stream[U] {
	read := readerOf[T]()
	call := func(input []byte) []byte {
		c := newContext[U]()
		for records := itemsOf(input); ; {
			record := records.next()
			if record == nil {
				return c.reply()
			}
			parts := itemsOf(record)
			value := read(parts.next())
			c.begin(parts.next())
			f(value, &c)
		}
	}
	return next[U](s.plan, "process", s.step, call, nil)
}

// SideOutput returns a side output: the records emitted with this tag, and the late records sent to this tag.
func SideOutput[U, T any](s Stream[T], tag string) Stream[U] {
	return next[U](s.plan, "side", s.step, nil, map[string]any{"tag": tag})
}

// Union merges the records of all these streams.
func (s Stream[T]) Union(others ...Stream[T]) Stream[T] {
	of := []int{s.step}
	for _, other := range others {
		of = append(of, other.step)
	}
	return next[T](s.plan, "union", of, nil, nil)
}

// Timestamps assigns timestamps to the records, and generates watermarks. Timestamps may be up to outOfOrder behind the
// latest one.
func (s Stream[T]) Timestamps(f func(T) time.Time, outOfOrder time.Duration) Stream[T] {
	call := func(record T) int64 { return f(record).UnixMilli() }
	return next[T](s.plan, "timestamps", s.step, each(call), map[string]any{"delayMs": milliseconds(outOfOrder)})
}

// IdleAfter marks a source split as idle after this long without records, so that the watermark does not wait for it.
// Without splits, it marks the subtask as idle. Call IdleAfter on the result of Timestamps.
func (s Stream[T]) IdleAfter(span time.Duration) Stream[T] {
	what, ok := s.plan.steps[s.step].Does["timestamps"].(map[string]any)
	if !ok {
		panic("IdleAfter has to follow Timestamps")
	}
	what["idleMs"] = milliseconds(span)
	return s
}

// Via sends the records through an operator of another component of the bundle, perhaps in another language. The format
// defaults to JSON and must match the operator's format.
func Via[U, T any](s Stream[T], component, operator string, records ...Records) Stream[U] {
	more := map[string]any{"component": component, "function": operator, "records": crossing(records)}
	return next[U](s.plan, "via", s.step, nil, more)
}

// Operator offers an operator to the other components of a bundle, which send records through it by [Via]. build gets
// their records and returns the stream that is sent back. A component that offers operators cannot read sources.
// Records are sent as JSON, unless another format is given.
func Operator[T, U any](env *Environment, name string, build func(Stream[T]) Stream[U], records ...Records) {
	// Step 0 stands for the incoming records.
	inner := &plan{functions: env.plan.functions, steps: []*step{{}}}
	output := build(Stream[T]{inner, 0}).step
	offered := map[string]any{"name": name, "records": crossing(records), "steps": inner.steps[1:], "output": output}
	env.operators = append(env.operators, offered)
}

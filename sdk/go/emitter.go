// The outputs of a step whose function has a context.

package millrace

import (
	"fmt"
	"os"
	"reflect"
)

// emitter holds what the contexts of one step share.
type emitter[U any] struct {
	plan     *plan
	records  *outlet
	producer producer[U]
	sides    sides
	// passages leads into each list of steps that has followed the function. The plan limits their number.
	passages  map[string]*passage[U]
	hasWarned bool
}

func newEmitter[U any](p *plan) *emitter[U] {
	records := newChainedOutlet[U](p)
	return &emitter[U]{plan: p, records: records, producer: producerOf[U](records)}
}

// add adds the emitter's step.
func (e *emitter[U]) add(does string, of any, call function, more map[string]any) Stream[U] {
	s := next[U](e.plan, does, of, call, e.records, more)
	s.operator().StartsChain = true
	e.sides, e.passages = s.operator().sides, map[string]*passage[U]{}
	return s
}

// context returns the context for one call.
func (e *emitter[U]) context(call *chainCall) Context[U] {
	results := e.passages[string(call.steps)]
	if results == nil {
		results = passageAfter(newChain(e.plan.functions, call.steps), beforeChain, e.producer)
		e.passages[string(call.steps)] = results
	}

	results.chain.begin(call.checks)
	return Context[U]{emitter: e, results: results}
}

// reportLateUse reports a record or a timer that a context got after its call had ended.
func (e *emitter[U]) reportLateUse() {
	const problem = "a context was used after its function had returned, which loses the record or timer; " +
		"use the context of the current record, and emit buffered records in an end-of-input hook"
	if e.plan.functions.edition >= edition2027 {
		refuse(problem)
	}

	if !e.hasWarned {
		e.hasWarned = true
		fmt.Fprintln(os.Stderr, "warning: "+problem)
	}
}

// sides are the side outputs of a step that the application reads, by their tags.
type sides map[string]side

type side struct {
	records *outlet
	write   func(out []byte, record any) []byte
}

func (s sides) write(out []byte, tag string, record any) []byte {
	if known, ok := s[tag]; ok {
		return known.write(out, record)
	}
	return append(out, escaped(writeJSON(nil, record))...)
}

// SideOutput returns a side output: the records emitted with this tag, and the late records sent to this tag.
func SideOutput[U, T any](s Stream[T], tag string) Stream[U] {
	s.records()
	known := s.plan.steps[s.step].sides
	if _, ok := known[tag]; !ok {
		known[tag] = newSide[U](s.plan, tag)
		known[tag].records.hasForeign = s.plan.steps[s.step].late == tag
	}
	return next[U](s.plan, "side", s.step, nil, known[tag].records, map[string]any{"tag": tag})
}

func newSide[U any](p *plan, tag string) side {
	records := newOutlet[U](p, 0)
	write := writerOf[U](records)
	return side{records, func(out []byte, record any) []byte {
		if typed, ok := record.(U); ok {
			return write(out, typed)
		}
		if record == nil {
			return append(out, null...)
		}
		if records.mustComeBack() || records.has(asBytes) {
			refuse("the side output %q is read as %v, but got the type %T", tag, records.of, record)
		}
		return records.write(out, reflect.ValueOf(record))
	}}
}

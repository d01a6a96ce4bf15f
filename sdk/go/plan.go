// The result of a builder: steps for the core (sdk/core/src/plan.rs), and the functions that they refer to.

package millrace

import (
	"math"
	"time"
)

// function handles many records in one call. sdk/core/src/functions.rs describes its inputs and outputs.
type function func(input []byte) []byte

type registered struct {
	// A function has either a call or a link.
	call  function
	link  anyLink
	added stack
	// sharing checks the records of a link.
	sharing *check
	// isCheck is set for a function that reads stored state, and runs none of the application's.
	isCheck bool
}

// edition2027 makes fewer copies, and turns a warning about lost records into an error.
const edition2027 = 2027

// registry holds an application's functions, and what they share.
type registry struct {
	all     []registered
	isExact bool
	edition int
	// isTest is set if checks may fail a call. The core says so with each call of a chain.
	isTest bool
	// caches has the keys and decoded states of each keyed operator, by the number that the core has given it.
	caches map[int]any
	// failed is the failure of a chain's step in the current call.
	failed error
	// current is what a failure would show.
	current subject
	// request replaces the component's services in a test.
	request func([]byte) ([]byte, error)
	// hasOpen is set if the functions of two subtasks may differ.
	hasOpen bool
}

// allowsSharing reports whether values of a type may do without copies. What a marshaller leaves out has to be lost
// every time, and not only when a value happens to be encoded.
func (r *registry) allowsSharing(parts codecs) bool {
	return r.edition >= edition2027 && r.isExact && !parts.have(generalForm) && !parts.dropFields()
}

type step struct {
	Does        map[string]any `json:"does"`
	UID         string         `json:"uid,omitempty"`
	Name        string         `json:"name,omitempty"`
	Parallelism int            `json:"parallelism,omitempty"`
	Check       *int           `json:"check,omitempty"`
	Open        *int           `json:"open,omitempty"`
	StartsChain bool           `json:"startsChain,omitempty"`
	HasEnd      bool           `json:"hasEnd,omitempty"`

	// records is nil for a sink.
	records *outlet
	sides   sides
	// late is the tag under which the step passes on late records.
	late string
}

// plan is the steps of an application, or of an operator that it offers.
type plan struct {
	steps     []*step
	functions *registry
}

func (p *plan) register(call function) int {
	p.functions.all = append(p.functions.all, registered{call: call, added: callers()})
	return len(p.functions.all) - 1
}

func (p *plan) add(does string, what map[string]any, records *outlet) int {
	late, _ := what["late"].(string)
	p.steps = append(p.steps, &step{Does: map[string]any{does: what}, records: records, sides: sides{}, late: late})
	return len(p.steps) - 1
}

// each returns a function for a list of records. call appends the result for one of them.
func each(p *plan, call func(out, record []byte) []byte) function {
	current := &p.functions.current
	return func(input []byte) []byte {
		out := append(make([]byte, 0, len(input)), '[')
		for records := itemsOf(input); ; {
			record := records.next()
			if record == nil {
				return append(out, ']')
			}
			current.text = record
			out = call(separate(out), record)
		}
	}
}

// milliseconds rounds down, also below zero, as UnixMilli does for a time.
func milliseconds(span time.Duration) int64 {
	if span%time.Millisecond < 0 {
		return span.Milliseconds() - 1
	}
	return span.Milliseconds()
}

// lengthMs converts a span of time that must not be negative.
func lengthMs(span time.Duration) int64 {
	if span.Milliseconds() < 0 {
		refuse("a duration is negative: %v", span)
	}
	return span.Milliseconds()
}

// ttlMs converts a time to live. It returns nil if there is none.
func ttlMs(ttl time.Duration) any {
	if ttl <= 0 {
		return nil
	}
	return max(milliseconds(ttl), 1)
}

// positive returns a number of records or subtasks, if it is one.
func positive(count int) int {
	if count < 1 || int64(count) > math.MaxUint32 {
		refuse("a count has to be from 1 to %d, but is %d", uint32(math.MaxUint32), count)
	}
	return count
}

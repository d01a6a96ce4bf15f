package millrace

import "time"

// function handles many records in one call. sdk/core/src/functions.rs describes its inputs and outputs.
type function func(input []byte) []byte

type registry struct{ all []function }

type step struct {
	Does        map[string]any `json:"does"`
	UID         string         `json:"uid,omitempty"`
	Name        string         `json:"name,omitempty"`
	Parallelism int            `json:"parallelism,omitempty"`
}

// plan is the result of a builder: steps for the core, which refer to the functions by their numbers.
type plan struct {
	steps     []*step
	functions *registry
}

func (p *plan) register(call function) int {
	p.functions.all = append(p.functions.all, call)
	return len(p.functions.all) - 1
}

func (p *plan) add(does string, what map[string]any) int {
	p.steps = append(p.steps, &step{Does: map[string]any{does: what}})
	return len(p.steps) - 1
}

// each wraps a function of one record so that it handles a list of records.
func each[T, U any](call func(T) U) function {
	read, write := readerOf[T](), writerOf[U]()
	return func(input []byte) []byte {
		out := append(make([]byte, 0, len(input)), '[')
		for records := itemsOf(input); ; {
			record := records.next()
			if record == nil {
				return append(out, ']')
			}
			out = write(separate(out), call(read(record)))
		}
	}
}

func milliseconds(span time.Duration) int64 { return span.Milliseconds() }

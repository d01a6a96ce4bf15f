// Checks, before an upgrade or a restore, that the application can read what an operator has stored.

package millrace

import (
	"encoding/json"
	"reflect"
)

// itemCheck returns a stored item as it would be stored now, if it is a key. It panics if the item cannot be read.
type itemCheck func(text []byte) []byte

// storedTypes has the checks of an operator's parts; nil for those that it lacks.
type storedTypes struct {
	keys, state, records, secondRecords, triggerState itemCheck
	named                                             declaredStates
}

// checkedBy gives the stream's step its check.
func (s Stream[T]) checkedBy(types storedTypes) Stream[T] {
	current := &s.plan.functions.current
	number := s.plan.register(func(input []byte) []byte {
		var asked struct {
			Part, Name string
			Items      []json.RawMessage
		}
		if err := json.Unmarshal(input, &asked); err != nil {
			panic(err)
		}
		check, out := types.of(asked.Part, asked.Name), []byte{'['}
		for _, item := range asked.Items {
			*current = subject{"stored value", item}
			out = append(separate(out), check(item)...)
		}
		if asked.Part != "keys" && asked.Part != "entryKeys" {
			return null
		}
		return append(out, ']')
	})
	s.plan.functions.all[number].isCheck = true
	s.plan.steps[s.step].Check = &number
	return s
}

func (t storedTypes) of(part, name string) itemCheck {
	checks := map[string]itemCheck{"keys": t.keys, "state": t.state, "records": t.records, "secondRecords": t.secondRecords, "triggerState": t.triggerState}
	if at := t.named.find(name); at >= 0 {
		checks["entryKeys"], checks["entryValues"] = t.named[at].keys, t.named[at].values
	}
	if check := checks[part]; check != nil {
		return check
	}
	return func(text []byte) []byte {
		if part == "state" && !isNull(text) {
			refuse("the stored windows hold folded results, but ProcessWindow needs the individual records")
		}
		return text
	}
}

// valueCheck returns the check of states or records. isOwn says that the application has written them from a type, so
// that a field which this one lacks has been removed or renamed.
func valueCheck[T any](isOwn bool) itemCheck {
	read := readerOf[T]()
	return func(text []byte) []byte {
		if read(text); isOwn {
			refuseLosses(text, reflect.TypeFor[T]())
		}
		return text
	}
}

func recordCheck[T any](records *outlet) itemCheck {
	return valueCheck[T](records.isWrittenAs(reflect.TypeFor[T]()))
}

// keyCheck returns the check of keys. The core compares what it returns with what was stored.
func keyCheck[K any](p *plan) itemCheck {
	read, write := readerOf[K](), keyWriter[K](p)
	if !p.functions.isExact && !isReversible(reflect.TypeFor[K](), map[reflect.Type]bool{}) {
		return func(text []byte) []byte { return text }
	}
	return func(text []byte) []byte { return write(nil, read(text)) }
}

// isReversible reports whether reading and writing keeps the JSON of a type. Only exact values make sure of that.
func isReversible(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return true
	}
	seen[t] = true
	switch s, kind := shapeOf(t), t.Kind(); {
	case kind == reflect.Pointer:
		return isReversible(t.Elem(), seen)
	case kind == reflect.Interface:
		return false
	case s.writesItself(true) || s.unmarshals:
		return s.writesItself(true) && s.unmarshals
	case kind == reflect.Slice || kind == reflect.Array || kind == reflect.Map:
		return isReversible(t.Elem(), seen)
	default:
		for _, f := range s.fields {
			if !f.isSkipped && !isReversible(f.Type, seen) {
				return false
			}
		}
		return true
	}
}

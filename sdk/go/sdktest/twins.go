// Turns a few functions into both a pipeline and a plain loop, which have to give the same rows.

package main

import (
	"time"

	"millrace"
)

type program struct {
	name     string
	pipeline func(millrace.Stream[event]) millrace.Stream[string]
	loop     func([]event) []string
}

func allPrograms(env *millrace.Environment, _ *millrace.Args) error {
	events := read[event](env, "events").Timestamps(func(e event) time.Time { return e.At }, 7*24*time.Hour)
	for _, p := range programs {
		write(p.pipeline(events), p.name)
	}
	return nil
}

// mapped passes a value from one function to the next.
func mapped[T any](name string, f func(event) T) program {
	return program{name, func(s millrace.Stream[event]) millrace.Stream[string] {
		return millrace.Map(millrace.Map(s, f), func(value T) string { return show(value) })
	}, func(events []event) (rows []string) {
		for _, e := range events {
			rows = append(rows, show(f(e)))
		}
		return rows
	}}
}

func showFolded[K, S any](f millrace.Folded[K, S]) string { return show(f.Key, f.State) }

// folded emits the state of a key after every event.
func folded[K, S any](name string, key func(event) K, add func(S, event) S) program {
	return program{name, func(s millrace.Stream[event]) millrace.Stream[string] {
		return millrace.Map(millrace.Fold(millrace.KeyBy(s, key), add), showFolded)
	}, func(events []event) (rows []string) {
		states := map[string]S{}
		for _, e := range events {
			text := show(key(e))
			states[text] = add(states[text], e)
			rows = append(rows, show(key(e), states[text]))
		}
		return rows
	}}
}

// daily emits the state of a key for each day.
func daily[K, S any](name string, key func(event) K, add func(S, event) S) program {
	const day = 24 * time.Hour
	return program{name, func(s millrace.Stream[event]) millrace.Stream[string] {
		days := millrace.FoldWindow(millrace.KeyBy(s, key).Window(millrace.Tumbling(day)), add)
		// The results also cross as ordinary records.
		return millrace.Map(millrace.Map(days, func(f millrace.Folded[K, S]) millrace.Folded[K, S] { return f }), showFolded)
	}, func(events []event) (rows []string) {
		states := map[string]millrace.Folded[K, S]{}
		for _, e := range events {
			text := show(key(e), e.At.Truncate(day))
			states[text] = millrace.Folded[K, S]{Key: key(e), State: add(states[text].State, e)}
		}
		for _, state := range states {
			rows = append(rows, showFolded(state))
		}
		return rows
	}}
}

// processed has a state for each user, which may be nil.
func processed[S, U any](name string, step func(state *S, e event, emit func(U)) *S) program {
	return program{name, func(s millrace.Stream[event]) millrace.Stream[string] {
		return millrace.Map(millrace.ProcessKeyed(millrace.KeyBy(s, byUser), millrace.KeyedFunction[string, event, S, U]{
			Record: func(e event, c *millrace.KeyedContext[string, S, U]) { c.State = step(c.State, e, c.Emit) },
		}), func(value U) string { return show(value) })
	}, func(events []event) (rows []string) {
		states := map[string]*S{}
		for _, e := range events {
			states[e.User] = step(states[e.User], e, func(value U) { rows = append(rows, show(value)) })
		}
		return rows
	}}
}

// entriesMax is the size at which tabled clears its map.
const entriesMax = 3

// tabled updates an entry of each user's map state, and emits the whole map.
func tabled[K comparable, V any](name string, key func(event) K, add func(V, event) V) program {
	table := millrace.MapState[K, V]{Name: "table"}
	return program{name, func(s millrace.Stream[event]) millrace.Stream[string] {
		return millrace.ProcessKeyed(millrace.KeyBy(s, byUser), millrace.KeyedFunction[string, event, struct{}, string]{
			States: []millrace.State{table},
			Record: func(e event, c *millrace.KeyedContext[string, struct{}, string]) {
				wasEmpty := table.IsEmpty(c)
				value, wasThere := table.Get(c, key(e))
				table.Put(c, key(e), add(value, e))
				all := map[K]V{}
				for key, value := range table.All(c) {
					all[key] = value
				}
				if c.Emit(show(wasEmpty, wasThere, all)); len(all) == entriesMax {
					table.Clear(c)
				}
			},
		})
	}, func(events []event) (rows []string) {
		tables := map[string]map[K]V{}
		for _, e := range events {
			wasEmpty, all := len(tables[e.User]) == 0, made(tables[e.User])
			value, wasThere := all[key(e)]
			all[key(e)], tables[e.User] = add(value, e), all
			if rows = append(rows, show(wasEmpty, wasThere, all)); len(all) == entriesMax {
				clear(all)
			}
		}
		return rows
	}}
}

func made[K comparable, V any](m map[K]V) map[K]V {
	if m == nil {
		return map[K]V{}
	}
	return m
}

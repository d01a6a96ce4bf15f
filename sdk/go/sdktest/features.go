// Programs for the operators that people bring from Flink, each with a plain loop.

package main

import (
	"cmp"
	"slices"
	"time"

	"millrace"
)

type eventStream = millrace.Stream[event]

func status(e event) int { return e.Status }

func addStatus(sum int, e event) int { return sum + e.Status }

func shownAll[T any](s millrace.Stream[T]) millrace.Stream[string] {
	return millrace.Map(s, func(value T) string { return show(value) })
}

func grouped[K comparable](events []event, key func(event) K) map[K][]event {
	groups := map[K][]event{}
	for _, e := range events {
		groups[key(e)] = append(groups[key(e)], e)
	}
	return groups
}

func compareStatus(one, other event) int { return cmp.Compare(one.Status, other.Status) }

func compareTimes(one, other event) int { return one.At.Compare(other.At) }

// running gives a row after each event of a user, for the events so far.
func running(row func(sofar []event) []string) func([]event) []string {
	return func(events []event) (rows []string) {
		for _, own := range grouped(events, byUser) {
			for at := range own {
				rows = append(rows, row(own[:at+1])...)
			}
		}
		return rows
	}
}

// inDays gives a row for each key and window of this many days. A window starts every day.
func inDays(days int, key func(event) string, row func([]event) string) func([]event) []string {
	const day = 24 * time.Hour
	return func(events []event) (rows []string) {
		windows := map[string][]event{}
		for _, e := range events {
			for back := range days {
				name := show(key(e), e.At.Truncate(day).AddDate(0, 0, -back))
				windows[name] = append(windows[name], e)
			}
		}
		for _, window := range windows {
			rows = append(rows, row(window))
		}
		return rows
	}
}

func sumOfStatuses(events []event) (sum int) {
	for _, e := range events {
		sum += e.Status
	}
	return sum
}

func sums[K any](w millrace.WindowedStream[K, event]) millrace.Stream[string] {
	return millrace.Map(millrace.FoldWindow(w, addStatus), func(f millrace.Folded[K, int]) string { return show(f.State) })
}

func gapOf(e event) time.Duration { return time.Duration(1+e.ID%12) * time.Hour }

func sessionSums(events []event) (rows []string) {
	for _, own := range grouped(events, byUser) {
		slices.SortFunc(own, compareTimes)
		first, end := 0, int64(0)
		for at, e := range own {
			end = max(end, e.At.Add(gapOf(e)).UnixMilli())
			if at+1 == len(own) || own[at+1].At.UnixMilli() > end {
				rows, first = append(rows, show(sumOfStatuses(own[first:at+1]))), at+1
			}
		}
	}
	return rows
}

// atSecondError fires and purges at every second error.
var atSecondError = millrace.CustomTrigger(millrace.TriggerFunction[event, []int]{
	Record: func(e event, c *millrace.TriggerContext[[]int]) millrace.TriggerResult {
		switch {
		case e.Status < 400:
		case c.State == nil:
			c.State = &[]int{e.Status}
		default:
			c.State = nil
			return millrace.FireAndPurge
		}
		return millrace.Continue
	},
})

func sumsAtSecondErrors(events []event) (rows []string) {
	for _, own := range grouped(events, byUser) {
		first, errors := 0, 0
		for at, e := range own {
			if e.Status >= 400 {
				if errors++; errors%2 == 0 {
					rows, first = append(rows, show(sumOfStatuses(own[first:at+1]))), at+1
				}
			}
		}
	}
	return rows
}

func lastStatuses(state millrace.OperatorState[int]) program {
	return program{state.Name, func(s eventStream) millrace.Stream[string] {
		return millrace.ProcessWithStates(s, func(e event, c *lineContext) {
			state.Append(c, e.Status)
			if all := state.Get(c); len(all) == 7 {
				state.Clear(c)
				c.Emit(show(all, state.IsEmpty(c)))
			}
		}, state)
	}, func(events []event) (rows []string) {
		for ; len(events) >= 7; events = events[7:] {
			var all []int
			for _, e := range events[:7] {
				all = append(all, e.Status)
			}
			rows = append(rows, show(all, true))
		}
		return rows
	}}
}

var featurePrograms = []program{
	{"min by", func(s eventStream) millrace.Stream[string] {
		return shownAll(millrace.MinBy(millrace.KeyBy(s, byUser), status))
	}, running(func(sofar []event) []string { return []string{show(slices.MinFunc(sofar, compareStatus))} })},
	{"max by", func(s eventStream) millrace.Stream[string] {
		return shownAll(millrace.MaxBy(millrace.KeyBy(s, byUser), status))
	}, running(func(sofar []event) []string { return []string{show(slices.MaxFunc(sofar, compareStatus))} })},
	{"daily min by", func(s eventStream) millrace.Stream[string] {
		return shownAll(millrace.MinByWindow(millrace.KeyBy(s, byUser).Window(millrace.Tumbling(24*time.Hour)), status))
	}, inDays(1, byUser, func(window []event) string { return show(slices.MinFunc(window, compareStatus)) })},
	{"sliding max by", func(s eventStream) millrace.Stream[string] {
		windows := millrace.KeyBy(s, byUser).Window(millrace.Sliding(48*time.Hour, 24*time.Hour))
		return shownAll(millrace.MaxByWindow(windows, func(e event) int64 { return e.At.UnixNano() }))
	}, inDays(2, byUser, func(window []event) string { return show(slices.MaxFunc(window, compareTimes)) })},
	{"all keys", func(s eventStream) millrace.Stream[string] {
		return sums(s.WindowAll(millrace.Tumbling(24 * time.Hour)))
	}, inDays(1, func(event) string { return "" }, func(window []event) string { return show(sumOfStatuses(window)) })},
	{"sliding counts", func(s eventStream) millrace.Stream[string] {
		return sums(millrace.KeyBy(s, byUser).Window(millrace.SlidingCountWindows(5, 2)))
	}, running(func(sofar []event) []string {
		return []string{show(sumOfStatuses(sofar[max(0, len(sofar)-5):]))}[len(sofar)%2:]
	})},
	{"own gaps", func(s eventStream) millrace.Stream[string] {
		return sums(millrace.KeyBy(s, byUser).Window(millrace.SessionBy(gapOf)))
	}, sessionSums},
	{"own trigger", func(s eventStream) millrace.Stream[string] {
		return sums(millrace.KeyBy(s, byUser).Window(millrace.EndOfInput().Trigger(atSecondError)))
	}, sumsAtSecondErrors},
	lastStatuses(millrace.OperatorState[int]{Name: "operator state"}),
	lastStatuses(millrace.OperatorState[int]{Name: "union state", Union: true}),
	{"opened", func(s eventStream) millrace.Stream[string] {
		var opened millrace.Subtask
		spread := s.PartitionCustom(func(_ event, subtasks int) int { return subtasks - 1 })
		return millrace.Map(spread, func(event) string { return show(opened.Parallelism - opened.Index) }).Open(func(subtask millrace.Subtask) error {
			opened = subtask
			return nil
		})
	}, func(events []event) []string { return slices.Repeat([]string{show(1)}, len(events)) }},
}

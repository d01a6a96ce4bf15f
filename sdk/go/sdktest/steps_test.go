// Subtasks, and applications that a test drives one step at a time.

package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"millrace"
	"millrace/millracetest"
)

// withSubtask appends to each line the subtask that gets it.
func withSubtask(s lines) lines {
	index := -1
	return millrace.Map(s, func(line string) string { return fmt.Sprint(line, " ", index) }).Open(func(subtask millrace.Subtask) error {
		index = subtask.Index
		return nil
	})
}

func TestRecordsReachTheSubtaskOfTheirKeyOrPartitioner(t *testing.T) {
	options, words := millracetest.Options{Parallelism: 3, Sinks: []string{"rows"}}, strings.Fields(strings.Repeat("a bb ccc dddd e f g h ", 5))
	rows := must(runLines(func(s lines) {
		write(withSubtask(s.PartitionCustom(func(line string, subtasks int) int { return len(line) % subtasks })), "rows")
	}, options, words[:4]...))
	expectRows(t, "partitioned", rows, []string{"a 1", "bb 2", "ccc 0", "dddd 1"})

	rows = must(runLines(func(s lines) {
		keyed := millrace.KeyBySelf(s.Rebalance()).Stream()
		write(withSubtask(keyed).Union(withSubtask(keyed)), "rows")
	}, options, words...))
	if slices.Sort(rows); len(rows) != 2*len(words) || len(slices.Compact(rows)) != 8 {
		t.Errorf("a key has reached several subtasks: %q", rows)
	}
	toSink := func(s lines) { millrace.KeyBySelf(s).Write(millrace.WriteLines("out")).Name("rows") }
	expectRows(t, "sink", must(runLines(toSink, options, words...)), words)
	if plan := must(millrace.NewApplication(ofLines(toSink)).Build([]byte("{}"))); !strings.Contains(string(plan), `"byKey"`) {
		t.Errorf("the sink ignores its keys: %s", plan)
	}
}

func TestAnErrorOfOpenFailsTheRun(t *testing.T) {
	_, err := runLines(func(s lines) {
		write(millrace.Map(s, strings.Clone).Open(func(millrace.Subtask) error { return errors.New("no table") }), "rows")
	}, millracetest.Options{}, "a")
	expectError(t, err, "Open failed: no table")
}

func started(t *testing.T, pipeline func(lines)) *millracetest.Stepper {
	s := must(millracetest.Start(ofLines(pipeline), millracetest.Options{Sinks: []string{"rows"}}))
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func text(lines ...string) millracetest.Input { return millracetest.Input{Text: lines} }

func expectNew(t *testing.T, step millracetest.Step, expected ...string) {
	t.Helper()
	expectRows(t, "new rows", step.Rows["rows"], expected)
}

func TestAStepShowsRowsStateAndTimers(t *testing.T) {
	at := time.Date(2024, 5, 1, 0, 0, 0, 0, berlin)
	type context = millrace.KeyedContext[string, time.Time, string]
	s := started(t, func(s lines) {
		write(millrace.ProcessKeyed(millrace.KeyBySelf(s), millrace.KeyedFunction[string, string, time.Time, string]{
			Record: func(line string, c *context) {
				timestamp, _ := c.Timestamp()
				c.State = &at
				items.Put(c, "length", len(line))
				c.SetTimer(timestamp+10, millrace.EventTime)
				c.SetTimer(c.Now.UnixMilli()+500, millrace.ProcessingTime)
			},
			Timer:  func(c *context, clock millrace.Clock) { c.Emit(fmt.Sprint(c.Key, " ", clock)) },
			States: []millrace.State{items},
		}).UID("remind"), "rows")
	})
	step := must(s.PushAt("lines", text("tea"), 5))
	var found []string
	for _, entry := range step.State {
		if entry.Name == "state" && must(millrace.ReadStored[time.Time](entry.Value)) == at {
			entry.Value = []byte("the time")
		}
		found = append(found, fmt.Sprintf("%s %s %s %s %s", entry.UID, entry.Name, entry.Key, entry.Entry, entry.Value))
	}
	for _, timer := range step.Timers {
		found = append(found, fmt.Sprintf("%s %s %s %d", timer.UID, timer.Key, timer.Clock, timer.Time))
	}
	expectRows(t, "held", found, []string{
		`remind state "tea" null the time`, `remind items "tea" "length" 3`, `remind "tea" event 15`, `remind "tea" processing 500`,
	})
	expectNew(t, must(s.Watermark(14)))
	expectNew(t, must(s.Watermark(15)), "tea event")
	expectNew(t, must(s.Clock(500)), "tea processing")
	expectNew(t, must(s.End()))
}

func TestAFailedStepEndsTheApplication(t *testing.T) {
	s := started(t, func(s lines) { write(millrace.Map(s, func(line string) string { return line[2:] }), "rows") })
	_, err := s.Push("lines", text("a"))
	expectError(t, err, "slice bounds out of range")
	_, err = s.End()
	expectError(t, err, "has ended")
}

// microseconds reads a time from a line, which may end with an exclamation mark.
func microseconds(line string) time.Time {
	return time.UnixMicro(must(strconv.ParseInt(strings.TrimSuffix(line, "!"), 10, 64)))
}

func showLines[K any](_ K, records []string, window *millrace.Window, c *lineContext) {
	c.Emit(fmt.Sprint(window.Start, records))
}

func TestRecordsSetTheWatermarkAndTimesBefore1970AreFloored(t *testing.T) {
	s := started(t, func(s lines) {
		timed := s.TimestampsAndWatermarks(microseconds, func(line string, at time.Time) (time.Time, bool) { return at, strings.HasSuffix(line, "!") })
		write(millrace.ProcessWindow(timed.WindowAll(millrace.Tumbling(time.Second)), showLines), "rows")
	})
	expectNew(t, must(s.Push("lines", text("-1000001", "-1", "999999", "5000000"))))
	expectNew(t, must(s.Push("lines", text("0!"))), "-2000 [-1000001]", "-1000 [-1]")
	expectNew(t, must(s.End()), "0 [999999 0!]", "5000 [5000000]")
}

func TestAnIntervalWithFractionsOfMillisecondsJoinsOnlyWhatIsWithin(t *testing.T) {
	joined := func(earliest, latest time.Duration) []string {
		return must(runLines(func(s lines) {
			keyed := millrace.KeyBy(s.Timestamps(microseconds, time.Second), all)
			write(millrace.IntervalJoin(keyed, keyed, millrace.Interval{Earliest: earliest, Latest: latest}, both), "rows")
		}, millracetest.Options{Sinks: []string{"rows"}}, "0", "1000"))
	}
	expectRows(t, "later", joined(500*time.Microsecond, 1500*time.Microsecond), []string{"0 1000"})
	expectRows(t, "earlier", joined(-1500*time.Microsecond, -500*time.Microsecond), []string{"1000 0"})
}

func TestATriggerHasTimersAndMergesItsStates(t *testing.T) {
	type context = millrace.TriggerContext[int]
	trigger := millrace.CustomTrigger(millrace.TriggerFunction[string, int]{
		Record: func(_ string, c *context) millrace.TriggerResult {
			if c.State == nil {
				c.State = new(int)
			}
			c.SetTimer(c.Window.End-1, millrace.EventTime)
			if *c.State++; *c.State == 3 {
				c.SetTimer(c.Now.UnixMilli()+100, millrace.ProcessingTime)
			}
			return millrace.Continue
		},
		Timer: func(*context, millrace.Clock) millrace.TriggerResult { return millrace.Fire },
		Merge: func(counts []int, c *context) {
			c.State = new(int)
			for _, count := range counts {
				*c.State += count
			}
		},
		Clear: func(c *context) { c.DeleteTimer(c.Window.End-1, millrace.EventTime) },
	})
	s := started(t, func(s lines) {
		sessions := millrace.KeyBy(s, all).Window(millrace.Session(10 * time.Millisecond).Trigger(trigger))
		write(millrace.Map(millrace.FoldWindow(sessions, func(count int, _ string) int { return count + 1 }), showState), "rows")
	})
	for _, at := range []int64{0, 16, 8} {
		expectNew(t, must(s.PushAt("lines", text("a"), at)))
	}
	expectNew(t, must(s.Clock(100)), "3")
	expectNew(t, must(s.Watermark(24)))
	expectNew(t, must(s.Watermark(25)), "3")
}

func TestAChangeThatALaterRecordUndoesRenewsTheTimeToLive(t *testing.T) {
	s := started(t, func(s lines) {
		write(millrace.ProcessKeyed(millrace.KeyBy(s, all), millrace.KeyedFunction[string, string, int, string]{
			TTL: time.Second,
			Record: func(line string, c *millrace.KeyedContext[string, int, string]) {
				if c.State == nil {
					c.State = new(int)
					c.Emit("new")
				}
				*c.State += must(strconv.Atoi(line))
			},
		}), "rows")
	})
	expectNew(t, must(s.Push("lines", text("5"))), "new")
	must(s.Clock(900))
	must(s.Push("lines", text("1", "-1")))
	must(s.Clock(1500))
	expectNew(t, must(s.Push("lines", text("0"))))
}

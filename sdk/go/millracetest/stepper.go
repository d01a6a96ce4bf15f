// Runs an application one step at a time.

package millracetest

import (
	"encoding/json"
	"errors"

	"millrace"
)

// Step is what an application has done in a step, and what it holds afterwards.
type Step struct {
	// Rows has the new rows of the sinks in [Options.Sinks].
	Rows   map[string][]string `json:"sinks"`
	State  []Entry
	Timers []Timer
}

// Entry is a value in the state of an operator. [millrace.ReadStored] reads its JSON.
type Entry struct {
	// UID is that of the operator, and Name that of the state.
	UID, Name string
	// Entry is the key in a map or the position in a list, and otherwise null.
	Key, Entry, Value json.RawMessage
}

// Timer is a timer that is set.
type Timer struct {
	UID   string
	Key   json.RawMessage
	Clock millrace.Clock
	// Time is in milliseconds since 1970.
	Time int64
}

// Stepper is a running application that gets its records and times from the test. After an error it has ended.
type Stepper struct {
	// harness is nil once the application has ended.
	harness *harness
	reply   replier
}

// Start starts an application that waits for steps. Its functions always run in the test's process. Call Close in the end.
func Start(build millrace.Builder, options Options) (*Stepper, error) {
	if len(options.Inputs) > 0 || options.Built != nil && *options.Built {
		return nil, errors.New("Start takes neither Inputs nor Built: give records to Push, or use Run")
	}
	options.Built = new(bool)
	h := &harness{}
	s := &Stepper{h, h.running(build)}
	if err := h.start(); err != nil {
		return nil, err
	}
	_, err := s.step(struct {
		Options
		Stepwise bool `json:"stepwise"`
	}{options.completed(), true})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// Push gives records to the source of this name.
func (s *Stepper) Push(source string, records Input) (Step, error) {
	return s.push(source, records, nil)
}

// PushAt is Push for records with a timestamp, in milliseconds since 1970.
func (s *Stepper) PushAt(source string, records Input, timestamp int64) (Step, error) {
	return s.push(source, records, &timestamp)
}

func (s *Stepper) push(source string, records Input, timestamp *int64) (Step, error) {
	return s.step(map[string]any{"push": map[string]any{"source": source, "input": records, "timestamp": timestamp}})
}

// Watermark advances event time, in milliseconds since 1970.
func (s *Stepper) Watermark(at int64) (Step, error) { return s.step(map[string]int64{"watermark": at}) }

// Clock sets processing time, which starts at 0.
func (s *Stepper) Clock(at int64) (Step, error) { return s.step(map[string]int64{"clock": at}) }

// End ends all input.
func (s *Stepper) End() (Step, error) { return s.step("end") }

// Close stops the application, unless it has ended.
func (s *Stepper) Close() error {
	h := s.harness
	if s.harness = nil; h == nil {
		return nil
	}
	return h.stop()
}

func (s *Stepper) step(told any) (Step, error) {
	if s.harness == nil {
		return Step{}, errors.New("the application has ended: an earlier step failed, or Close was called")
	}
	done, err := s.harness.serve(told, s.reply)
	if err != nil {
		err = errors.Join(err, s.Close())
	}
	return done, err
}

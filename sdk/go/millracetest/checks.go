// Checks that custom sources and sinks survive failures.

package millracetest

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"millrace"
)

// SinkCheck describes a test of a sink.
type SinkCheck[T any] struct {
	// Records are what is written: at least four.
	Records []T
	// Output returns the records that readers of the target see, in any order.
	Output func() ([]T, error)
	// Reset empties the target, including its uncommitted transactions.
	Reset func() error
	// AtLeastOnce allows duplicates.
	AtLeastOnce bool
	// Secrets are the values of the secrets, by their names.
	Secrets map[string]string
}

// CheckSink runs a sink many times. It kills the sink before and after each call, and restores it from its last
// checkpoint. The error says after which failure the target had other records than those written.
func CheckSink[T any](open func(*millrace.ConnectorContext) (millrace.SinkWriter[T], error), test SinkCheck[T]) error {
	if test.Output == nil || test.Reset == nil {
		return errors.New("a SinkCheck needs the functions Output and Reset")
	}
	build := func(env *millrace.Environment, _ *millrace.Args) error {
		millrace.Read(env, millrace.ReadJSON[T]()).Write(millrace.CustomSink(open, millrace.SinkOptions{}))
		return nil
	}
	output := func() ([]byte, error) {
		records, err := test.Output()
		if err != nil {
			return nil, fmt.Errorf("Output failed: %w", err)
		}
		return json.Marshal(listed(records))
	}
	what := map[string]any{"records": listed(test.Records), "atLeastOnce": test.AtLeastOnce}
	return check(build, map[string]any{"sink": what}, test.Secrets, test.Reset, output)
}

// SourceCheck describes a test of a source.
type SourceCheck[T any] struct {
	// Expected are the records of all splits, in any order. A few are enough.
	Expected []T
	// Reset refills the source. Only one that drops records once they are checkpointed needs it.
	Reset func() error
	// AtLeastOnce allows duplicates.
	AtLeastOnce bool
	// Secrets are the values of the secrets, by their names.
	Secrets map[string]string
}

// CheckSource runs a source many times. It kills the source before and after each call, and restores it from its last
// checkpoint. The error says after which failure it gave other records than those expected.
func CheckSource[T any](open func(*millrace.ConnectorContext) (millrace.SourceReader[T], error), test SourceCheck[T]) error {
	expected, err := asPolled(test.Expected)
	if err != nil {
		return err
	}
	what := map[string]any{"expected": expected, "atLeastOnce": test.AtLeastOnce}
	return check(reading(open), map[string]any{"source": what}, test.Secrets, test.Reset, nil)
}

func reading[T any](open func(*millrace.ConnectorContext) (millrace.SourceReader[T], error)) millrace.Builder {
	return func(env *millrace.Environment, _ *millrace.Args) error {
		millrace.Read(env, millrace.CustomSource(open, millrace.SourceOptions{}))
		return nil
	}
}

// listReader returns all its records in one poll.
type listReader[T any] struct {
	millrace.BaseSourceReader
	records []T
}

func (r listReader[T]) Poll(string, string) (millrace.Polled[T], error) {
	return millrace.Polled[T]{Records: r.records}, nil
}

// asPolled returns records as a source writes them, which is not always as encoding/json does: bytes are in tags.
func asPolled[T any](records []T) (json.RawMessage, error) {
	app := millrace.NewApplication(reading(func(*millrace.ConnectorContext) (millrace.SourceReader[T], error) {
		return listReader[T]{records: records}, nil
	}))
	if _, err := app.Build([]byte("{}")); err != nil {
		return nil, err
	}
	if _, err := app.Call(0, []byte(`["open",{}]`)); err != nil {
		return nil, err
	}
	reply, err := app.Call(0, []byte(`["poll","",""]`))
	if err != nil {
		return nil, err
	}
	var polled struct{ Records json.RawMessage }
	err = json.Unmarshal(reply, &polled)
	return polled.Records, err
}

// listed returns records that encoding/json writes as a list, even if they are nil or bytes.
func listed[T any](records []T) []*T {
	list := make([]*T, len(records))
	for at := range records {
		list[at] = &records[at]
	}
	return list
}

// check serves a check of the connector that is the builder's only function.
func check(build millrace.Builder, what any, secrets map[string]string, reset func() error, output func() ([]byte, error)) error {
	app, h, known := millrace.NewApplication(build), &harness{}, map[string]string{}
	if _, err := app.Build([]byte("{}")); err != nil {
		return err
	}
	maps.Copy(known, secrets)
	_, err := h.run(map[string]any{"check": what, "secrets": known, "sinks": []string{}}, func(asked question) ([]byte, error) {
		number, input, err := asked.call()
		if err != nil {
			return nil, err
		}
		var verb [1]string
		if err := json.Unmarshal([]byte(input), &verb); err != nil {
			return nil, err
		}
		switch verb[0] {
		case "output":
			return output()
		case "reset":
			if reset != nil {
				if err := reset(); err != nil {
					return nil, fmt.Errorf("Reset failed: %w", err)
				}
			}
			return []byte("null"), nil
		case "open":
			app.AnswerRequests(h.newInstance())
		}
		return app.Call(number, []byte(input))
	})
	return err
}

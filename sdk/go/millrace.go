// Package millrace is the Millrace SDK for Go: write stream operators in Go, run them as WebAssembly.
//
// An application is a program whose main function passes a [Builder] to [Main]. The README has an example.
package millrace

import (
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"slices"
)

// timerBatches is the optional part of sdk/core/PROTOCOL.md that this SDK implements.
const timerBatches = "timerBatches"

// Builder describes an application. It runs once for the graph and again in every instance, with the same arguments.
// Neither the builder nor the operators' functions may keep anything in variables: an instance may be discarded at any
// time. Use state for data that must last.
type Builder func(env *Environment, args *Args) error

// described is the builder that a component's main function has passed to Main.
var described Builder

// Main registers the application's builder. Call it in the main function. Outside of WebAssembly it prints how to build
// the application, and exits.
func Main(build Builder) {
	if runtime.GOOS != "wasip1" {
		fmt.Fprintln(os.Stderr, "This is a Millrace application: use `millrace build` to bundle it for a cluster.")
		os.Exit(2)
	}
	described = build
}

// Application runs a builder and the functions that it registers. Its inputs and outputs are JSON.
type Application struct {
	build     Builder
	functions *registry
	// zoneWrites is the count of testZones when the application was created.
	zoneWrites int64
}

// NewApplication returns an application for tests that run it themselves.
func NewApplication(build Builder) *Application {
	return &Application{build, &registry{caches: map[int]any{}}, testZones.writes.Load()}
}

// HasOpen reports whether an operator has a function from [Stream.Open], so that a test needs an application for each
// instance.
func (a *Application) HasOpen() bool { return a.functions.hasOpen }

// ReadStored reads a key or a state as Millrace stores it, for tests that look at state.
func ReadStored[T any](text []byte) (value T, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%v", cause)
		}
	}()
	return readerOf[T]()(text), nil
}

// AnswerRequests sets the function that answers the requests of named states and connectors, for tests that run the
// application themselves.
func (a *Application) AnswerRequests(answer func(request []byte) ([]byte, error)) {
	a.functions.request = answer
}

// Build runs the builder and returns the application's plan.
func (a *Application) Build(context []byte) (plan []byte, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = failure(cause, nil, &subject{})
		}
	}()
	var told struct {
		Args           map[string][]*string
		Parallelism    int
		HasExactValues bool
		Edition        int
		Offers         []string
	}
	if err := json.Unmarshal(context, &told); err != nil {
		return nil, err
	}
	functions := &registry{isExact: told.HasExactValues, edition: told.Edition, request: a.functions.request, caches: a.functions.caches}
	functions.isTest = !isInComponent
	env, args := newEnvironment(told.Parallelism, functions), &Args{given: told.Args, asked: map[string]bool{}}
	if err := a.build(env, args); err != nil {
		return nil, err
	}
	functions.all = append(functions.all, registered{call: chainFunction(functions)})
	// A test builds again for each instance. Stored times may have the *Location of an earlier builder by then.
	if a.functions.all == nil || functions.hasOpen || testZones.writes.Load() == a.zoneWrites {
		a.functions = functions
	}
	// Without a name, the job gets the default one.
	var name *string
	if env.name != "" {
		name = &env.name
	}
	fields := map[string]any{
		"name": name, "args": args.names(), "steps": env.plan.steps, "operators": env.operators,
		"hasExactValues": told.HasExactValues, "chain": len(functions.all) - 1,
	}
	if slices.Contains(told.Offers, timerBatches) {
		fields["takes"] = []string{timerBatches}
	}
	return json.Marshal(fields)
}

// Call calls a function of the plan with many records.
func (a *Application) Call(number int, input []byte) (output []byte, err error) {
	called := a.functions.all[number]
	a.functions.current, a.functions.failed = subject{what: "record"}, nil
	defer func() {
		if cause := recover(); a.functions.failed != nil {
			output, err = nil, a.functions.failed
		} else if cause != nil && called.isCheck {
			err = fmt.Errorf("%v. Keep the stored type, or give the new one an UnmarshalJSON that reads the old form.%v", cause, &a.functions.current)
		} else if cause != nil {
			err = failure(cause, called.added, &a.functions.current)
		}
	}()
	return called.call(input), nil
}

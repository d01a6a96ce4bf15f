// Package millrace is the Millrace SDK for Go: write stream operators in Go, run them as WebAssembly.
//
// An application is a program whose main function passes a [Builder] to [Main]. The README has an example.
package millrace

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
)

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
	functions []function
}

// NewApplication returns an application for tests that run it themselves.
func NewApplication(build Builder) *Application { return &Application{build: build} }

// Build runs the builder and returns the application's plan.
func (a *Application) Build(context []byte) (plan []byte, err error) {
	defer recovered(&err)
	var told struct {
		Args        map[string][]*string
		Parallelism int
	}
	if err := json.Unmarshal(context, &told); err != nil {
		return nil, err
	}
	env, args := newEnvironment(told.Parallelism), &Args{given: told.Args, asked: map[string]bool{}}
	if err := a.build(env, args); err != nil {
		return nil, err
	}
	a.functions = env.plan.functions.all
	return json.Marshal(map[string]any{
		"name": env.name, "args": args.names(), "steps": env.plan.steps, "operators": env.operators,
	})
}

// Call calls a function of the plan with many records.
func (a *Application) Call(number int, input []byte) (output []byte, err error) {
	defer recovered(&err)
	return a.functions[number](input), nil
}

// recovered turns a panic into an error with the panic's message and the stack frames of the application.
func recovered(err *error) {
	cause := recover()
	if cause == nil {
		return
	}
	var wrong argumentError
	if failure, ok := cause.(error); ok && errors.As(failure, &wrong) {
		*err = wrong
		return
	}
	var text strings.Builder
	fmt.Fprintf(&text, "panic: %v", cause)
	// The stack begins with runtime.Callers and this function.
	callers := make([]uintptr, 64)
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers)])
	for {
		frame, more := frames.Next()
		if isOwn := !strings.HasPrefix(frame.Function, "runtime.") && !strings.HasPrefix(frame.Function, "millrace."); isOwn {
			fmt.Fprintf(&text, "\n    at %s (%s:%d)", frame.Function, frame.File, frame.Line)
		}
		if !more {
			break
		}
	}
	*err = errors.New(text.String())
}

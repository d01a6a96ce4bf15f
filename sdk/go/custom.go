// What the application's own sources and sinks share. sdk/wit/connector/connector.wit has the semantics.

package millrace

import (
	"encoding/json"
	"reflect"
	"unicode/utf8"

	"millrace/internal/component"
)

// ConnectorContext describes the instance in which a [SourceReader] or a [SinkWriter] runs. It may be kept.
type ConnectorContext struct {
	// Subtask counts from 0, and Parallelism is the number of subtasks.
	Subtask, Parallelism int
	// Attempt rises with each start of the subtask, so a target can fence earlier attempts.
	Attempt int
	// Checkpointed says whether the job takes periodic checkpoints.
	Checkpointed bool

	request func([]byte) ([]byte, error)
}

// Secret returns the current value of a secret that the connector's options list.
func (c *ConnectorContext) Secret(name string) (value string, err error) {
	answer, err := c.Request(writeJSON(nil, map[string]string{"secret": name}))
	if err == nil {
		err = json.Unmarshal(answer, &value)
	}
	return value, err
}

// Request sends a request in JSON to the services, and returns their answer. It is meant for package millracenet.
func (c *ConnectorContext) Request(request []byte) ([]byte, error) {
	if c.request != nil {
		return c.request(request)
	}
	return component.Request(request)
}

// customFormat returns the format in which the host carries the records of a type.
func customFormat[T any]() Records {
	switch t := reflect.TypeFor[T](); {
	case t == reflect.TypeFor[string]():
		return Text
	case t.Kind() == reflect.Slice && formatOf(t) == Bytes:
		return Bytes
	}
	return JSON
}

func customConnector[T any](secrets []string) connector {
	options := map[string]any{}
	if len(secrets) > 0 {
		options["secrets"] = secrets
	}
	return connector{name: "guest", records: customFormat[T](), options: options}
}

// customFunction returns the function of a connector. It opens the connector, and passes all other verbs to call.
func customFunction[C any](p *plan, open func(*ConnectorContext) (C, error), call func(opened C, verb string, arguments *items) []byte) function {
	if open == nil {
		refuse("a custom source or sink needs a function that opens it, but got nil")
	}
	var opened C
	return func(input []byte) []byte {
		arguments := itemsOf(input)
		verb := readString(arguments.next())
		if verb != "open" {
			return call(opened, verb, &arguments)
		}
		context := readJSON[ConnectorContext](arguments.next())
		context.request = p.functions.request
		var err error
		opened, err = open(&context)
		failOn(err, "opening the connector")
		if any(opened) == nil {
			refuse("the function that opens the connector returned nil: return the connector, or an error")
		}
		return null
	}
}

// subjectOf reads the split or the transaction of a call, which a failure would show.
func subjectOf(p *plan, what string, arguments *items) string {
	p.functions.current = subject{what, arguments.next()}
	return readString(p.functions.current.text)
}

// failOn fails the call if the application has returned an error.
func failOn(err error, what string) {
	if err != nil {
		refuse("%s failed: %v", what, err)
	}
}

// writeExactly appends a text that the connector will get back, and that JSON therefore must not repair.
func writeExactly(out []byte, what, text string) []byte {
	if !utf8.ValidString(text) {
		refuse("%s is not UTF-8: %.100q; encode it, for example in base64", what, text)
	}
	return writeJSON(out, text)
}

func writeAllExactly(what string, texts []string) []byte {
	out := []byte{'['}
	for _, text := range texts {
		out = writeExactly(separate(out), what, text)
	}
	return append(out, ']')
}

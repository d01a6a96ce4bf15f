// Sources, sinks and look-ups of the host.

package millrace

import (
	"maps"
	"reflect"
	"slices"
)

// Records is the format of a connector's records, or of records sent between components.
type Records string

// The record formats. MessagePack is used only between components, and CSV and Bytes only by connectors.
const (
	Text        Records = "text"
	JSON        Records = "json"
	CSV         Records = "csv"
	Bytes       Records = "bytes"
	MessagePack Records = "msgpack"
)

// crossing returns the format of records sent between components: JSON, unless another one is given.
func crossing(records []Records) Records {
	if len(records) == 0 {
		return JSON
	}
	return oneOf(records[0], JSON, Text, MessagePack)
}

// oneOf returns a value, if it is among those allowed.
func oneOf[T ~string](given T, allowed ...T) T {
	if !slices.Contains(allowed, given) {
		refuse("%q is not supported here: use one of %q", given, allowed)
	}
	return given
}

type connector struct {
	name    string
	records Records
	options map[string]any
	// key is the format of the keys of whole Kafka records. Then records is that of their values.
	key Records
}

func (c connector) plan() map[string]any {
	options := c.options
	if options == nil {
		options = map[string]any{}
	}
	var records any = oneOf(c.records, Text, JSON, CSV, Bytes)
	if c.key != "" {
		records = map[string]any{"kafka": map[string]any{"key": c.key, "value": c.records}}
	}
	return map[string]any{"connector": c.name, "records": records, "options": options}
}

// Source is a connector that reads records.
type Source[T any] struct {
	connector
	// custom returns the function of a custom source, and the outlet of its records. It is nil for those of the host.
	custom func(*plan) (function, *outlet)
}

// Sink is a connector that writes records.
type Sink[T any] struct {
	connector
	// custom returns the function of a custom sink. It is nil for those of the host.
	custom func(Stream[T]) function
}

// NativeSource returns a source of the host by its name. docs/connect/connectors.md lists the options.
func NativeSource[T any](name string, records Records, options map[string]any) Source[T] {
	if t := reflect.TypeFor[T](); records == Bytes && formatOf(t) != Bytes {
		refuse("records of the format Bytes are []byte, not %v", t)
	}
	return Source[T]{connector: connector{name: name, records: records, options: options}}
}

// NativeSink returns a sink of the host by its name. docs/connect/connectors.md lists the options.
func NativeSink[T any](name string, records Records, options map[string]any) Sink[T] {
	return Sink[T]{connector: connector{name: name, records: records, options: options}}
}

// ReadLines reads files of the host: each line is a record. Paths may be folders and globs.
func ReadLines(paths ...string) Source[string] {
	return NativeSource[string]("file", Text, map[string]any{"paths": paths, "format": "lines"})
}

// ReadJSON reads files of the host: each line is a JSON value. Paths may be folders and globs.
func ReadJSON[T any](paths ...string) Source[T] {
	return NativeSource[T]("file", JSON, map[string]any{"paths": paths, "format": "json-lines"})
}

// ReadCSV reads files of the host: each row is a map with these columns. The first row of a file names its columns.
// Paths may be folders and globs.
func ReadCSV(columns []string, paths ...string) Source[map[string]string] {
	options := map[string]any{"paths": paths, "format": "csv", "columns": columns}
	return NativeSource[map[string]string]("file", CSV, options)
}

// WriteLines writes each record as a line to files in this folder.
func WriteLines(folder string) Sink[string] {
	return NativeSink[string]("file", Text, map[string]any{"path": folder})
}

// WriteJSON writes each record as a line of JSON to files in this folder.
func WriteJSON[T any](folder string) Sink[T] {
	return NativeSink[T]("file", JSON, map[string]any{"path": folder, "suffix": ".jsonl"})
}

// WriteCSV writes each record, a list of fields, as a row of CSV to files in this folder.
func WriteCSV(folder string) Sink[[]string] {
	return NativeSink[[]string]("file", CSV, map[string]any{"path": folder, "suffix": ".csv"})
}

// Answer is the answer of a service for a record.
type Answer[T any] struct {
	// Input is the record, read from the JSON that a sink would write for it.
	Input T `json:"input"`
	// Status is the HTTP status. An error status does not fail the application.
	Status int    `json:"status"`
	Body   string `json:"body"`
}

// Lookup looks up each record in an HTTP service, many at a time: Flink's AsyncDataStream. In the URL, {} stands for a
// record that is a string, and {name} for a field of any other. docs/connect/connectors.md lists the options of http-lookup.
func Lookup[T any](s Stream[T], url string, options map[string]any) Stream[Answer[T]] {
	all, records := map[string]any{"url": url}, JSON
	maps.Copy(all, options)
	if reflect.TypeFor[T]().Kind() == reflect.String {
		records = Text
	}
	// An answer contains its record, so a step that reads the answers also reads the records.
	answers := &outlet{from: []*outlet{s.records()}}
	return next[Answer[T]](s.plan, "lookup", s.in(s.plan), nil, answers, map[string]any{"records": records, "options": all})
}

package millrace

// Records is the format of a connector's records, or of records sent between components.
type Records string

// The record formats: text, JSON, CSV and MessagePack. MessagePack is used only between components.
const (
	Text        Records = "text"
	JSON        Records = "json"
	CSV         Records = "csv"
	MessagePack Records = "msgpack"
)

// crossing returns the format of records sent between components: JSON, unless another one is given.
func crossing(records []Records) Records {
	if len(records) == 0 {
		return JSON
	}
	return records[0]
}

type connector struct {
	name    string
	records Records
	options map[string]any
}

func (c connector) plan() map[string]any {
	options := c.options
	if options == nil {
		options = map[string]any{}
	}
	return map[string]any{"connector": c.name, "records": c.records, "options": options}
}

// Source is a connector that reads records.
type Source[T any] struct{ connector }

// Sink is a connector that writes records.
type Sink[T any] struct{ connector }

// NativeSource returns a source of the host by its name. docs/connectors.md lists the options.
func NativeSource[T any](name string, records Records, options map[string]any) Source[T] {
	return Source[T]{connector{name, records, options}}
}

// NativeSink returns a sink of the host by its name. docs/connectors.md lists the options.
func NativeSink[T any](name string, records Records, options map[string]any) Sink[T] {
	return Sink[T]{connector{name, records, options}}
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

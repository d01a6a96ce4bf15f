// Custom sources and sinks under the test kit, and look-ups in tables.

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"millrace"
	"millrace/millracetest"
)

type item struct {
	ID int `json:"id"`
}

var fiveItems = []item{{1}, {2}, {3}, {4}, {5}}

// fileWriter stages a file for each transaction, and renames it.
type fileWriter struct {
	millrace.BaseSinkWriter
	folder string
}

func (w fileWriter) staged(transaction string) string {
	return filepath.Join(w.folder, transaction+".staged")
}

func appendTo(path string, text []byte) error {
	before, _ := os.ReadFile(path)
	return os.WriteFile(path, append(before, text...), 0o600)
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (w fileWriter) Write(transaction string, records []item) (err error) {
	for _, record := range records {
		err = errors.Join(err, appendTo(w.staged(transaction), append(must(json.Marshal(record)), '\n')))
	}
	return err
}

func (w fileWriter) Prepare(transaction string) (string, error) { return w.staged(transaction), nil }

func (w fileWriter) Commit(_, staged string) error {
	return unlessMissing(os.Rename(staged, staged+".done"))
}

func (w fileWriter) Recover() (transactions []string, _ error) {
	for _, path := range must(filepath.Glob(w.staged("*"))) {
		transactions = append(transactions, strings.TrimSuffix(filepath.Base(path), ".staged"))
	}
	return transactions, nil
}

func (w fileWriter) Abort(transaction string) error {
	return unlessMissing(os.Remove(w.staged(transaction)))
}

// appendingWriter appends again when a commit is repeated.
type appendingWriter struct{ fileWriter }

func (w appendingWriter) Commit(_, staged string) error {
	text, _ := os.ReadFile(staged)
	return appendTo(staged+".done", text)
}

func checkFiles(folder string, writer millrace.SinkWriter[item]) error {
	open := func(*millrace.ConnectorContext) (millrace.SinkWriter[item], error) { return writer, nil }
	return millracetest.CheckSink(open, millracetest.SinkCheck[item]{
		Records: fiveItems,
		Reset:   func() error { return errors.Join(os.RemoveAll(folder), os.Mkdir(folder, 0o700)) },
		Output: func() (records []item, err error) {
			for _, path := range must(filepath.Glob(filepath.Join(folder, "*.done"))) {
				for line := range strings.Lines(string(must(os.ReadFile(path)))) {
					records = append(records, item{})
					err = errors.Join(err, json.Unmarshal([]byte(line), &records[len(records)-1]))
				}
			}
			return records, err
		},
	})
}

func TestKitPassesASinkThatRenamesAndFailsOneThatAppendsAgain(t *testing.T) {
	writer := fileWriter{folder: t.TempDir()}
	if err := checkFiles(writer.folder, writer); err != nil {
		t.Error(err)
	}
	expectError(t, checkFiles(writer.folder, appendingWriter{writer}), "are repeated")
}

// polling is a source with one split.
type polling[T any] struct {
	millrace.BaseSourceReader
	poll func(offset string) (millrace.Polled[T], error)
}

func (p polling[T]) Poll(_, offset string) (millrace.Polled[T], error) { return p.poll(offset) }

func (p polling[T]) open(*millrace.ConnectorContext) (millrace.SourceReader[T], error) { return p, nil }

func oneOf[T any](records []T, at int) (millrace.Polled[T], error) {
	if at >= len(records) {
		return millrace.Polled[T]{Status: millrace.Finished}, nil
	}
	return millrace.Polled[T]{Records: records[at : at+1], Offset: strconv.Itoa(at + 1)}, nil
}

func checkList[T any](records ...T) error {
	source := polling[T]{poll: func(offset string) (millrace.Polled[T], error) {
		return oneOf(records, must(strconv.Atoi("0"+offset)))
	}}
	return millracetest.CheckSource(source.open, millracetest.SourceCheck[T]{Expected: records})
}

func TestKitPassesASourceThatResumesAndFailsOneThatIgnoresItsOffset(t *testing.T) {
	if err := errors.Join(checkList(fiveItems...), checkList("a", "<é>\n"), checkList([]byte{0xff}, []byte{})); err != nil {
		t.Error(err)
	}
	forgetful := func(*millrace.ConnectorContext) (millrace.SourceReader[item], error) {
		at := -1
		return polling[item]{poll: func(string) (millrace.Polled[item], error) { at++; return oneOf(fiveItems, at) }}, nil
	}
	expectError(t, millracetest.CheckSource(forgetful, millracetest.SourceCheck[item]{Expected: fiveItems}), "are repeated")
}

func TestAPollIsCompletedOrRefused(t *testing.T) {
	type polled = millrace.Polled[int]
	for _, c := range []struct {
		polled   polled
		err      error
		expected string
	}{
		{polled{}, nil, `{"records":[],"offset":"7","status":"idle"}`},
		{polled{Wait: time.Second}, nil, `"status":"idle","waitMs":1000}`},
		{polled{Offset: "8"}, nil, `{"records":[],"offset":"8","status":"more"}`},
		{polled{Records: []int{1}}, nil, "records without an Offset"},
		{polled{Offset: "\xff"}, nil, "the Offset of Poll is not UTF-8"},
		{polled{Status: "done"}, nil, `"done" is not supported here`},
		{polled{}, errors.New("no luck"), "Poll failed: no luck\n    in the step added at "},
		{polled{}, errors.New("no luck"), `The split: "a"`},
	} {
		source := polling[int]{poll: func(string) (polled, error) { return c.polled, c.err }}
		app := millrace.NewApplication(func(env *millrace.Environment, _ *millrace.Args) error {
			millrace.Read(env, millrace.CustomSource(source.open, millrace.SourceOptions{}))
			return nil
		})
		must(app.Build([]byte("{}")))
		must(app.Call(0, []byte(`["open",{}]`)))
		reply, err := app.Call(0, []byte(`["poll","a","7"]`))
		if found := fmt.Sprint(string(reply), err); !strings.Contains(found, c.expected) {
			t.Errorf("%+v gave %s, expected %s", c.polled, found, c.expected)
		}
	}
}

func TestRunReplacesCustomConnectorsAndTables(t *testing.T) {
	type product struct{ Name string }
	closed := errors.New("a run must not open a connector")
	source := func(*millrace.ConnectorContext) (millrace.SourceReader[item], error) { return nil, closed }
	sink := func(*millrace.ConnectorContext) (millrace.SinkWriter[string], error) { return nil, closed }
	rows := run(t, func(env *millrace.Environment, _ *millrace.Args) error {
		read := millrace.Read(env, millrace.CustomSource(source, millrace.SourceOptions{Bounded: true})).Name("items")
		found := millrace.LookupPostgres[product](read, "postgres://app@db.invalid/shop", "products", []string{"id"}, nil)
		texts := millrace.Map(found.Name("products"), func(f millrace.Found[item, product]) string { return fmt.Sprint(f) })
		texts.Write(millrace.CustomSink(sink, millrace.SinkOptions{Secrets: []string{"pw"}})).Name("rows")
		return nil
	}, millracetest.Options{
		Inputs: map[string]millracetest.Input{"items": {JSON: []any{item{1}, item{2}}}},
		Tables: map[string][]any{"products": {map[string]any{"id": 1, "name": "tea"}, map[string]any{"id": 3, "name": "jam"}}},
		Sinks:  []string{"rows"}, Built: &no,
	})
	expectRows(t, "rows", rows["rows"], []string{"{{1} [{tea}]}", "{{2} []}"})
}

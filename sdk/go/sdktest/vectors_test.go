// Runs the applications of sdk/vectors.

package main

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"testing"

	"millrace"
	"millrace/millracetest"
)

var yes, no, one = true, false, 1

type vector struct {
	Args   []string
	Inputs map[string]struct {
		Text  []string
		JSON  []json.RawMessage
		Bytes [][]byte
		Kafka []struct {
			Key, Value any
			Headers    [][2]string
		}
	}
	Runs    []millracetest.Options
	Rows    map[string][]string
	Lookups map[string]map[string][2]any
	Looked  []string
}

func readVector(name string) (v vector) {
	if err := json.Unmarshal(must(os.ReadFile("../../vectors/"+name+".json")), &v); err != nil {
		panic(err)
	}
	v.Args = append(v.Args, "--case", name)
	return v
}

func (v vector) inputs() map[string]millracetest.Input {
	inputs := map[string]millracetest.Input{}
	for name, given := range v.Inputs {
		input := millracetest.Input{Text: given.Text, Bytes: given.Bytes}
		for _, value := range given.JSON {
			input.JSON = append(input.JSON, value)
		}
		for _, r := range given.Kafka {
			record := millracetest.KafkaRecord{Key: r.Key, Value: r.Value}
			for _, header := range r.Headers {
				record.Headers = append(record.Headers, millrace.KafkaHeader{Name: header[0], Value: []byte(header[1])})
			}
			input.Kafka = append(input.Kafka, record)
		}
		inputs[name] = input
	}
	return inputs
}

func run(t *testing.T, build millrace.Builder, options millracetest.Options) map[string][]string {
	t.Helper()
	rows, err := millracetest.Run(build, options)
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

func expectRows(t *testing.T, what string, found, expected []string) {
	t.Helper()
	if found, expected = slices.Sorted(slices.Values(found)), slices.Sorted(slices.Values(expected)); !slices.Equal(found, expected) {
		at := 0
		for at < min(len(found), len(expected)) && found[at] == expected[at] {
			at++
		}
		t.Errorf("%s: got %d rows, expected %d; they differ at\n%.1000q, expected\n%.1000q",
			what, len(found), len(expected), found[at:min(at+1, len(found))], expected[at:min(at+1, len(expected))])
	}
}

func (v vector) check(t *testing.T, options millracetest.Options) {
	t.Helper()
	options.Args, options.Inputs, options.Sinks = v.Args, v.inputs(), slices.Collect(maps.Keys(v.Rows))
	rows := run(t, tests, options)
	for at, row := range rows["records"] {
		var fields map[string]json.RawMessage
		if err := json.Unmarshal([]byte(row), &fields); err != nil {
			t.Fatal(err)
		}
		rows["records"][at] = string(must(json.Marshal(fields)))
	}
	for sink, expected := range v.Rows {
		expectRows(t, sink, rows[sink], expected)
	}
}

func TestRowsAreThoseOfEveryLanguage(t *testing.T) {
	for _, v := range []vector{readVector("application"), readVector("operators")} {
		for _, options := range v.Runs {
			options.Built = &no
			v.check(t, options)
		}
		v.check(t, millracetest.Options{Built: &no, HasExactValues: &no})
	}
}

func TestBuiltRowsAreThoseOfEveryLanguage(t *testing.T) {
	readVector("application").check(t, millracetest.Options{Built: &yes, HasExactValues: &no})
	readVector("operators").check(t, millracetest.Options{Built: &yes, DiscardInstances: &one, Batch: 1})
}

func TestLookUpsGetTheAnswersThatTheTestStates(t *testing.T) {
	v := readVector("operators")
	responses := map[string]millracetest.Response{}
	for item, response := range v.Lookups["looked"] {
		responses[item] = millracetest.Response{Status: int(response[0].(float64)), Body: response[1].(string)}
	}
	rows := run(t, tests, millracetest.Options{
		Args: append(v.Args, "--lookups"), Inputs: v.inputs(), Sinks: []string{"looked"}, Built: &no,
		Lookups: map[string]map[string]millracetest.Response{"looked": responses},
	})
	expectRows(t, "looked", rows["looked"], v.Looked)
}

// Answers the calls of SQL: see sdk/core/PROTOCOL.md. The SQL runtime checks the results against the declared type.

package millrace

import (
	"fmt"
	"reflect"
	"strconv"
)

// ScalarFunction offers a function to SQL, which declares it by CREATE FUNCTION … AS 'component.name'. f has one
// parameter for each argument, and returns a value, or a value and an error. It must be deterministic.
//
// A parameter that may be NULL is a pointer, a slice or a map. A decimal is a string or a type with UnmarshalText; a
// date or a timestamp is a string or a time.Time; a row is a struct.
func ScalarFunction(env *Environment, name string, f any) {
	function := reflect.ValueOf(f)
	if function.Kind() != reflect.Func || function.Type().IsVariadic() || !returnsOneValue(function.Type()) {
		refuse("the SQL function %s is a %T; it must be a func with fixed parameters that returns T or (T, error)", name, f)
	}

	current := &env.plan.functions.current
	number := env.plan.register(func(input []byte) []byte {
		reply, err := answerSQL(function, input, current)
		if err != nil {
			refuse("the SQL function %s: %v", name, err)
		}
		return reply
	})
	env.operators = append(env.operators, map[string]any{"name": name, "sqlFunction": number})
}

// TableFunction is like [ScalarFunction], for RETURNS TABLE(…). f returns a slice with a struct for each row.
func TableFunction(env *Environment, name string, f any) {
	ScalarFunction(env, name, f)
	if result := reflect.TypeOf(f).Out(0); result.Kind() != reflect.Slice {
		refuse("the table function %s returns %v; it must return a slice of rows", name, result)
	}
}

func returnsOneValue(t reflect.Type) bool {
	failure := reflect.TypeFor[error]()
	return t.NumOut() == 1 && t.Out(0) != failure || t.NumOut() == 2 && t.Out(1) == failure
}

// readSQLBatch returns the arguments of all calls, the number of calls, and the number of arguments in each.
func readSQLBatch(input []byte) (values items, count, width int, err error) {
	for fields := fieldsOf(input); fields.hasNext(); {
		switch name, value := fields.next(), fields.next(); string(name) {
		case `"arguments"`:
			values = itemsOf(value)
		case `"count"`:
			count, err = strconv.Atoi(string(value))
		case `"types"`:
			width = len(allItems(value))
		}
	}
	return values, count, width, err
}

// answerSQL returns a line for each call of a batch. It keeps the call's arguments in current, for a failure to show.
func answerSQL(function reflect.Value, input []byte, current *subject) ([]byte, error) {
	values, count, width, err := readSQLBatch(input)
	if err != nil {
		return nil, err
	}
	if parameters := function.Type().NumIn(); parameters != width {
		return nil, fmt.Errorf("the number of parameters is %d in Go, but %d in CREATE FUNCTION", parameters, width)
	}

	// A call copies its arguments, so all calls can use the same variables.
	arguments := make([]reflect.Value, width)
	for at := range arguments {
		arguments[at] = reflect.New(function.Type().In(at)).Elem()
	}

	texts := make([][]byte, width)
	out := make([]byte, 0, len(input))
	current.what = "arguments"
	for call := 0; call < count; call++ {
		shown := append(current.text[:0], '[')
		for at := range texts {
			texts[at] = values.next()
			shown = append(separate(shown), texts[at]...)
		}
		current.text = append(shown, ']')

		result, err := callSQL(function, texts, arguments)
		if err != nil {
			return nil, err
		}

		if call > 0 {
			out = append(out, '\n')
		}
		if out, err = writeSQL(out, result, 0); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func callSQL(function reflect.Value, texts [][]byte, arguments []reflect.Value) (result reflect.Value, err error) {
	for at, text := range texts {
		arguments[at].SetZero()
		if err := readSQL(text, arguments[at]); err != nil {
			return result, fmt.Errorf("argument %d: %w", at+1, err)
		}
	}
	results := function.Call(arguments)
	if len(results) == 2 {
		err, _ = results[1].Interface().(error)
	}
	return results[0], err
}

// Answers the calls of SQL: see docs/sql/user-functions.md. The SQL runtime checks the results against the declared type.

package millrace

import (
	"fmt"
	"reflect"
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
	answer := func(request string) string {
		response, err := answerSQL(function, []byte(request))
		if err != nil {
			refuse("the SQL function %s: %v", name, err)
		}
		return string(response)
	}
	Operator(env, name, func(s Stream[string]) Stream[string] { return Map(s, answer).Name("SQL function " + name) }, Text)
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

func answerSQL(function reflect.Value, request []byte) ([]byte, error) {
	parts := itemsOf(request)
	out := append(append([]byte{'['}, parts.next()...), ",["...)
	for _, call := range allItems(parts.next()) {
		result, err := callSQL(function, allItems(call))
		if err != nil {
			return nil, err
		}
		if out, err = writeSQL(separate(out), result, 0); err != nil {
			return nil, err
		}
	}
	return append(out, "]]"...), nil
}

func callSQL(function reflect.Value, texts [][]byte) (result reflect.Value, err error) {
	arguments := make([]reflect.Value, function.Type().NumIn())
	if len(texts) != len(arguments) {
		return result, fmt.Errorf("the number of parameters is %d in Go, but %d in CREATE FUNCTION", len(arguments), len(texts))
	}
	for at, text := range texts {
		arguments[at] = reflect.New(function.Type().In(at)).Elem()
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

// The applications of the SDK's tests, which also run as the built component. --case selects one.
package main

import "millrace"

func main() { millrace.Main(tests) }

func tests(env *millrace.Environment, args *millrace.Args) error {
	cases := map[string]millrace.Builder{"application": words, "operators": operators, "programs": allPrograms, "runtime": runtimeChecks}
	return cases[args.Get("case")](env, args)
}

func write(lines millrace.Stream[string], name string) {
	lines.Write(millrace.WriteLines("out")).Name(name)
}

func read[T any](env *millrace.Environment, name string) millrace.Stream[T] {
	return millrace.Read(env, millrace.ReadJSON[T](name)).Name(name)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

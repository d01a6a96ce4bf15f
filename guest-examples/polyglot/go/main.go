// Finds the family of a word by removing its suffix.
package main

import (
	"strings"

	"millrace"
)

// word is the record that the Rust application receives.
type word struct {
	Family string `json:"family"`
	Word   string `json:"word"`
}

func main() {
	millrace.Main(func(env *millrace.Environment, _ *millrace.Args) error {
		millrace.Operator(env, "family", func(words millrace.Stream[string]) millrace.Stream[word] {
			return millrace.Map(words, func(text string) word { return word{family(text), text} })
		})
		return nil
	})
}

func family(word string) string {
	for _, ending := range []string{"ing", "ed", "es", "s"} {
		if stem, ok := strings.CutSuffix(word, ending); ok && len(stem) >= 3 {
			return stem
		}
	}
	return word
}

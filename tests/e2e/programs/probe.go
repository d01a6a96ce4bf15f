// A WASI program for tests. Its first argument chooses what it does, and a record that contains "bad" triggers a fault.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"time"
)

var hoard [][]byte

// misbehave returns whether the line should still be answered.
func misbehave(fault, line string) bool {
	switch fault {
	case "exit":
		fmt.Fprintln(os.Stderr, "cannot handle", line)
		os.Exit(7)
	case "fatal":
		fmt.Println("no such function")
		os.Exit(255)
	case "quit":
		fmt.Fprintln(os.Stderr, "giving up")
		os.Exit(0)
	case "extra":
		fmt.Println("{}")
	case "malformed":
		fmt.Print("debug: ")
	case "flood":
		for block := make([]byte, 1<<16); ; {
			os.Stdout.Write(block)
		}
	case "hoard":
		for {
			hoard = append(hoard, make([]byte, 8<<20))
		}
	}
	return fault != "missing"
}

func answer(mode, line string, seen int) string {
	var call struct {
		Key     any
		State   int
		Records []any
		Window  struct{ Start int }
	}
	json.Unmarshal([]byte(line), &call)

	var emit []any
	switch mode {
	case "upper":
		return strings.ToUpper(line)
	case "copy":
		return line
	case "pad":
		return line + strings.Repeat(" ", 100_000)
	case "number":
		return fmt.Sprint(seen)
	case "system":
		return describeSystem(line)
	case "echo":
		emit = call.Records
	case "window":
		emit = []any{fmt.Sprint(call.Key, ",", call.Window.Start, ",", len(call.Records))}
	case "count":
		for range call.Records {
			call.State++
			emit = append(emit, map[string]any{"k": call.Key, "n": call.State})
		}
	}
	text, _ := json.Marshal(map[string]any{"state": call.State, "emit": emit})
	return string(text)
}

func describeSystem(path string) string {
	time.Sleep(time.Millisecond)
	content, _ := os.ReadFile(path)
	entries, _ := os.ReadDir("/data")
	zone, _ := time.LoadLocation("Asia/Tokyo")
	return fmt.Sprintf("%q %d %v %v %v", content, len(entries), zone, os.Environ(), os.WriteFile(path, nil, 0o600) != nil)
}

func main() {
	mode, fault, _ := strings.Cut(os.Args[1], "-")
	lines, output := bufio.NewScanner(os.Stdin), bufio.NewWriter(os.Stdout)
	defer output.Flush()

	for seen := 1; lines.Scan(); seen++ {
		line := lines.Text()
		if fault == "leak" && seen > 1 {
			os.Exit(3)
		}
		if strings.Contains(line, "bad") && !misbehave(fault, line) {
			continue
		}
		fmt.Fprintln(output, answer(mode, line, seen))
		if fault != "unflushed" {
			output.Flush()
		}
		if fault == "single" {
			return
		}
	}
}

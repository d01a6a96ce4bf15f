// A WASI program for tests. It expands $NAME and $1 in each line, needs the variable KEY, and fails on "bad".
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"
	"strings"
)

func lookUp(name string) string {
	if name == "1" {
		return os.Args[1]
	}
	return os.Getenv(name)
}

func main() {
	if os.Getenv("KEY") == "" {
		log.Fatal("KEY is not set, in ", os.Getenv("REGION"), os.Args[1:])
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		line := os.Expand(lines.Text(), lookUp)
		if strings.Contains(line, "bad") {
			log.Fatalf("%s\n%q", line, line)
		}
		fmt.Println(line)
	}
}

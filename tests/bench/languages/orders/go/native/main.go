// Runs the plain loop as a native program. Usage: native INPUT OUTPUT
package main

import (
	"bufio"
	"encoding/json"
	"log"
	"os"

	"orders/plain"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	source, err := os.Open(os.Args[1])
	check(err)
	target, err := os.Create(os.Args[2])
	check(err)
	lines, buffer, feed := bufio.NewScanner(source), bufio.NewWriter(target), plain.Loop()
	rows := json.NewEncoder(buffer)
	for lines.Scan() {
		var order plain.Order
		check(json.Unmarshal(lines.Bytes(), &order))
		for _, row := range feed(order) {
			check(rows.Encode(row))
		}
	}
	check(lines.Err())
	check(buffer.Flush())
}

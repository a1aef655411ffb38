package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
)

// main increments each key that it reads, and prints the outcome.
func main() {
	for keys := bufio.NewScanner(os.Stdin); keys.Scan(); {
		outcome, err := increment(context.Background(), keys.Text())
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("outcome:", outcome)
	}
}

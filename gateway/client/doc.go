// Package client is a minimal RESP2 and RESP3 client. The command line, the console, import checks, the benchmark and
// the tests use it. It parses replies with reply.Read.
//
// Ordinary clients convert replies to Go values and lose what a byte-exact comparison needs: whether a nil was "$-1",
// "*-1" or "_", whether a number arrived as ":", "," or a bulk string, and whether a hash arrived as a map or a flat
// array. A Value keeps the type byte of every element. Format renders it as indented text that is readable in a golden
// file and that differs whenever the wire bytes differ in meaning.
package client

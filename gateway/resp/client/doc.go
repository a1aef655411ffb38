// Package client is a minimal RESP2 and RESP3 client. The CLI, the console, import checks, the benchmark and the tests
// use it. It parses replies with reply.Read.
//
// Ordinary clients convert replies to Go values, which loses details that a byte-exact comparison needs: whether a nil
// was "$-1", "*-1" or "_", whether a number arrived as ":", "," or a bulk string, and whether a hash arrived as a map
// or a flat array. A Value keeps the type byte of every element. Value.Format preserves these distinctions in indented
// text that is suitable for golden files.
package client

// Package enginetest runs engine commands in tests without a server. A Harness has a single engine that serves all
// slots and a clock that the test controls. It records keyspace events and returns replies as short strings:
//
//	h := enginetest.New(t, str.Commands)
//	h.Expect("SET k v", "+OK")
//	h.Expect("GET k", "$1 v")
//
// A reply is its RESP encoding with each line break replaced by a space and the last one removed.
package enginetest

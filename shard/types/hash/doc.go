// Package hash implements the hash commands.
//
// A hash with few, short fields is a listpack of fields and values in insertion order, stored in its key's record. Once
// it exceeds the configured limits, it is permanently converted to a keyspace.Dict. The Hash type gives commands one
// view of both encodings. All changes go through its methods, which record undo information, so handlers do not need to
// know about transactions.
//
// Fields can expire. The first expiry changes a listpack from pairs to triples; see keyspace.TripleWidth. No command
// sees a field that has expired, whether or not it has been removed yet; see expiry.go.
package hash

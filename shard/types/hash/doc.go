// Package hash implements the hash commands.
//
// A hash with few, short fields is a listpack of fields and values in insertion order, stored in its key's record. Once
// it exceeds the configured limits, it is permanently converted to a keyspace.Dict. The Hash type gives commands one
// view of both encodings. All changes go through its Set and Delete methods, which record undo information, so handlers
// do not need to know about transactions.
package hash

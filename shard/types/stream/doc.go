// Package stream implements streams and their commands.
//
// A Stream consists of its entries and its consumer groups. The entries are stored in nodes, which are arena records.
// There is no separate compact encoding. For snapshots and the change log, a stream is a sequence of named parts: its
// state, and each entry, group, consumer and pending entry. Every change to a part goes through a method of Stream,
// which reports it to the keyspace first.
//
// XREAD and XREADGROUP are implemented in package programs, using steps that this package provides.
package stream

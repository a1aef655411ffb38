// Package hash holds the commands on hashes.
//
// While it has few and short fields, a hash is a listpack of fields and values, in
// the order in which they came, in the record of its key. Once it has outgrown
// Redis's limits it is a keyspace.Dict for good. A Hash is how a command sees either
// of them: its methods Set and Delete make all changes, which record how they are
// undone, so the handlers never think of sagas.
package hash

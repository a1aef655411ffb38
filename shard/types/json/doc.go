// Package json implements the commands of RedisJSON that have one key, and the steps of those that have several.
//
// A document is stored in its key's record, in the form of package jsondoc. A command builds the changed document in
// scratch memory, and stores it only after every match of its path has succeeded, so a command that fails changes
// nothing. Undo and the log treat a document like a small collection.
//
// Most commands reply in two ways. For a JSONPath they give one result for each match, which is null if the match has
// the wrong type. For a legacy path they give a single result, and an error if there is no suitable match.
package json

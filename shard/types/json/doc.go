// Package json implements the commands of RedisJSON that have one key, and the steps of those that have several.
//
// A small document is stored in its key's record, and undo and the log treat it like a small collection. A large one
// is an object whose parts are pages. Package jsondoc has both forms. A command builds the changed document beside the
// stored one, and stores it only after every match of its path has succeeded, so a command that fails changes nothing.
//
// Most commands reply in two ways. For a JSONPath they give one result for each match, which is null if the match has
// the wrong type. For a legacy path they give a single result, and an error if there is no suitable match.
package json

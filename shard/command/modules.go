package command

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/reply"
)

// ModuleSpec describes a module of Redis whose commands are built into Troupe. Clients look for it in MODULE LIST.
type ModuleSpec struct {
	Name      string
	Version   int  // as Redis 8.8 reports it
	UpperCase bool // COMMAND and errors show the names of its commands in upper case
}

// The modules.
var (
	VectorSetModule  = &ModuleSpec{Name: "vectorset", Version: 1, UpperCase: true}
	JSONModule       = &ModuleSpec{Name: "ReJSON", Version: 80800}
	BloomModule      = &ModuleSpec{Name: "bf", Version: 80800}
	TimeSeriesModule = &ModuleSpec{Name: "timeseries", Version: 80800}
	SearchModule     = &ModuleSpec{Name: "search", Version: 80800, UpperCase: true}
)

// Modules returns all modules.
func Modules() []*ModuleSpec {
	return []*ModuleSpec{VectorSetModule, JSONModule, BloomModule, TimeSeriesModule, SearchModule}
}

// searchPrefixes holds what precedes the dot in the names of the search module's commands.
var searchPrefixes = []string{"ft", "_ft", "search"}

// InSearchModule reports whether a command would belong to the search module, of which Troupe has only a part. The
// name is case-insensitive.
func InSearchModule(name []byte) bool {
	prefix, _, dotted := bytes.Cut(name[:min(len(name), maxName)], []byte{'.'})
	return dotted && slices.Contains(searchPrefixes, string(bytes.ToLower(prefix)))
}

// unknownCommand returns Redis's error for an unknown command, which clients recognize by its beginning. If Redis does
// know the command, it appends the reason.
func unknownCommand(args [][]byte) reply.Error {
	err := reply.UnknownCommand(args)
	if !InSearchModule(args[0]) {
		return err
	}
	if len(args) == 1 { // Otherwise the error already ends with a space.
		err += " "
	}
	return err + "(Troupe does not support this search command)"
}

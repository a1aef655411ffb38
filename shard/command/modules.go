package command

import (
	"bytes"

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
)

// Modules returns all modules.
func Modules() []*ModuleSpec {
	return []*ModuleSpec{VectorSetModule, JSONModule, BloomModule, TimeSeriesModule}
}

// missingModules maps the command prefixes of the other modules that ship with Redis 8 to what those provide.
var missingModules = map[string]string{"ft": "search", "_ft": "search", "search": "search"}

// MissingModule returns the feature, such as "search", to which a command belongs if it is in one of the
// modules that ship with Redis 8 and that Troupe lacks. Otherwise it returns "". The name is case-insensitive.
func MissingModule(name []byte) string {
	prefix, _, dotted := bytes.Cut(name[:min(len(name), maxName)], []byte{'.'})
	if !dotted {
		return ""
	}
	return missingModules[string(bytes.ToLower(prefix))]
}

// unknownCommand returns Redis's error for an unknown command, which clients recognize by its beginning. If Redis does
// know the command, it appends the reason.
func unknownCommand(args [][]byte) reply.Error {
	err := reply.UnknownCommand(args)
	feature := MissingModule(args[0])
	if feature == "" {
		return err
	}
	if len(args) == 1 { // Otherwise the error already ends with a space.
		err += " "
	}
	return err + reply.Error("(Troupe does not support "+feature+", and cannot load modules)")
}

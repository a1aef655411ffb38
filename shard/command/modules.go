package command

import (
	"bytes"

	"github.com/troupedb/troupe/shard/reply"
)

// missingModules maps the command prefixes of the modules that ship with Redis 8 to what those modules provide.
var missingModules = map[string]string{
	"bf": "Bloom filters", "cf": "cuckoo filters", "cms": "count-min sketches", "ft": "search", "_ft": "search",
	"json": "JSON documents", "search": "search", "tdigest": "t-digests", "timeseries": "time series",
	"topk": "top-k lists", "ts": "time series",
}

// MissingModule returns the feature, such as "JSON documents", to which a command belongs if it is in one of the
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

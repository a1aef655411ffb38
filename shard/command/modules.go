package command

import (
	"bytes"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/reply"
)

// ModuleSpec describes a module of Redis whose commands are built into Troupe. Clients look for it in MODULE LIST.
type ModuleSpec struct {
	Name       string
	Version    int      // as Redis 8.8 reports it
	Categories Category // the ACL categories that it adds
	UpperCase  bool     // COMMAND and errors show the names of its commands in upper case
	// Unfinished hides the module unless EnablePreview has been called. Clients take one known command to mean that the
	// whole module is there.
	Unfinished bool
}

// The modules.
var (
	VectorSetModule = &ModuleSpec{Name: "vectorset", Version: 1, UpperCase: true}
	JSONModule      = &ModuleSpec{Name: "ReJSON", Version: 80800, Categories: CatJSON, Unfinished: true}
	BloomModule     = &ModuleSpec{
		Name: "bf", Version: 80800, Categories: CatBloom | CatCuckoo | CatCMS | CatTopK | CatTDigest, Unfinished: true,
	}

	modules = []*ModuleSpec{VectorSetModule, JSONModule, BloomModule}
)

var preview atomic.Bool

// EnablePreview reveals the unfinished modules in the whole process. It must be called before any node starts.
func EnablePreview() { preview.Store(true) }

// IsHidden reports whether m's commands, categories and RDB formats must be treated as unknown. m may be nil.
func (m *ModuleSpec) IsHidden() bool { return m != nil && m.Unfinished && !preview.Load() }

// Modules returns the modules that are not hidden.
func Modules() (visible []*ModuleSpec) {
	for _, m := range modules {
		if !m.IsHidden() {
			visible = append(visible, m)
		}
	}
	return visible
}

// hiddenCategories returns the categories of the hidden modules.
func hiddenCategories() (hidden Category) {
	for _, m := range modules {
		if m.IsHidden() {
			hidden |= m.Categories
		}
	}
	return hidden
}

// missingModules maps the command prefixes of the modules that ship with Redis 8 to what those modules provide.
var missingModules = map[string]string{
	"bf": "Bloom filters", "cf": "cuckoo filters", "cms": "count-min sketches", "ft": "search", "_ft": "search",
	"json": "JSON documents", "search": "search", "tdigest": "t-digests", "timeseries": "time series",
	"topk": "top-k lists", "ts": "time series",
}

// previewModules maps the prefixes that are missing only while their module is hidden to that module.
var previewModules = map[string]*ModuleSpec{
	"json": JSONModule,
	"bf":   BloomModule, "cf": BloomModule, "cms": BloomModule, "tdigest": BloomModule, "topk": BloomModule,
}

// MissingModule returns the feature, such as "JSON documents", to which a command belongs if it is in one of the
// modules that ship with Redis 8 and that Troupe lacks. Otherwise it returns "". The name is case-insensitive.
func MissingModule(name []byte) string {
	prefix, _, dotted := bytes.Cut(name[:min(len(name), maxName)], []byte{'.'})
	if !dotted {
		return ""
	}
	lower := string(bytes.ToLower(prefix))
	if m := previewModules[lower]; m != nil && !m.IsHidden() {
		return ""
	}
	return missingModules[lower]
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

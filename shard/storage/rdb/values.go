package rdb

import (
	"fmt"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types"
)

// format is a codec.Format and the data type that it encodes.
type format struct {
	*codec.Format
	kind     keyspace.Kind
	typeName string
}

// formatTable is indexed by codec.Format.Type.
type formatTable [256]format

// redisFormats and valkeyFormats hold the formats that can occur in the output of each server.
var (
	redisFormats  = newFormatTable(func(version int) bool { return version < codec.FirstValkey })
	valkeyFormats = newFormatTable(func(version int) bool {
		return version <= codec.LastShared || version >= codec.FirstValkey
	})
)

func newFormatTable(include func(version int) bool) *formatTable {
	var table formatTable
	for kind, t := range types.All() {
		for _, f := range t.RDB.Formats {
			if !include(f.Version) {
				continue
			}
			if table[f.Type].Format != nil {
				panic(fmt.Sprintf("rdb: value type %d is declared twice", f.Type))
			}
			table[f.Type] = format{&f, kind, t.Name}
		}
	}
	return &table
}

// formatsOf returns the formats for a file or payload of the given version.
func formatsOf(version int) *formatTable {
	if version >= codec.FirstValkey {
		return valkeyFormats
	}
	return redisFormats
}

// versionOf returns the version in which a value of the given type is written.
func versionOf(rdbType byte) int {
	if f := redisFormats[rdbType].Format; f != nil {
		return max(Version, f.Version)
	}
	return Version
}

// read reads a value of the given type. empty reports whether it is a collection with no elements.
func (t *formatTable) read(d *codec.Decoder, rdbType byte) (empty bool) {
	switch f := &t[rdbType]; {
	case f.Format != nil:
		return d.Value(f.kind, f.typeName, f.Format)
	case rdbType == typeOldModule || rdbType == codec.TypeModule:
		d.FailModule(d.Length())
	default:
		d.Fail("unknown value type %d", rdbType)
	}
	return false
}

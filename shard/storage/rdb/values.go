package rdb

import (
	"fmt"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types"
	"github.com/troupedb/troupe/shard/types/datatype"
)

// format is a codec.Format and the data type that it encodes.
type format struct {
	*codec.Format
	kind     keyspace.Kind
	dataType *datatype.Descriptor
}

// formatTable holds a set of formats.
type formatTable struct {
	byType   [256]format
	byModule map[string]format // those whose type is codec.TypeModule
}

// redisFormats and valkeyFormats hold the formats that can occur in the output of each server.
var (
	redisFormats  = newFormatTable(func(version int) bool { return version < codec.FirstValkey })
	valkeyFormats = newFormatTable(func(version int) bool {
		return version <= codec.LastShared || version >= codec.FirstValkey
	})
)

func newFormatTable(include func(version int) bool) *formatTable {
	table := &formatTable{byModule: map[string]format{}}
	for kind, t := range types.All() {
		for _, f := range t.RDB.Formats {
			switch {
			case !include(f.Version):
			case table.byType[f.Type].Format != nil || table.byModule[f.Module].Format != nil:
				panic(fmt.Sprintf("rdb: value type %d of a %s is declared twice", f.Type, t.Name))
			case f.Type == codec.TypeModule:
				table.byModule[f.Module] = format{&f, kind, t}
			default:
				table.byType[f.Type] = format{&f, kind, t}
			}
		}
	}
	return table
}

// formatsOf returns the formats for a file or payload of the given version.
func formatsOf(version int) *formatTable {
	if version >= codec.FirstValkey {
		return valkeyFormats
	}
	return redisFormats
}

// find returns the format of a data type that has the given RDB type, or nil if the table lacks it.
func (t *formatTable) find(dataType *datatype.Descriptor, rdbType byte) *codec.Format {
	if rdbType == codec.TypeModule {
		return t.byModule[dataType.RDB.Formats[0].Module].Format
	}
	return t.byType[rdbType].Format
}

// versionOf returns the version in which an encoded value is written. value begins with its type.
func versionOf(value []byte) int {
	f := redisFormats.byType[value[0]]
	if value[0] == codec.TypeModule {
		f = redisFormats.byModule[codec.ModuleName(codec.NewPayloadDecoder(value[1:], 0, false).Length())]
	}
	if f.Format == nil {
		return Version
	}
	return max(Version, f.Version)
}

// read reads a value of the given type. empty reports whether it is a collection with no elements.
func (t *formatTable) read(d *codec.Decoder, rdbType byte) (empty bool) {
	f := t.byType[rdbType]
	switch {
	case rdbType == typeOldModule || rdbType == codec.TypeModule:
		id := d.Length()
		f, d.ModuleVersion = t.byModule[codec.ModuleName(id)], codec.ModuleVersion(id)
		if rdbType == typeOldModule || f.Format == nil {
			d.FailModule(id)
			return false
		}
	case f.Format == nil:
		d.Fail("unknown value type %d", rdbType)
		return false
	}
	return d.Value(f.kind, f.dataType.Name, f.Format)
}

package rdb

import (
	"slices"

	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// skipModuleData reads the data that a module stores outside of keys, and records the module's name. Modules write such
// data even if they were never used, so it must not prevent the keys from loading.
func (r *reader) skipModuleData() {
	name := codec.ModuleName(r.Length())
	if !slices.Contains(r.SkippedModules, name) && len(r.SkippedModules) < maxProperties {
		r.SkippedModules = append(r.SkippedModules, name)
	}
	for r.Err() == nil {
		switch tag := r.Length(); tag {
		case codec.ModuleEnd:
			return
		case codec.ModuleSigned, codec.ModuleUnsigned:
			r.Length()
		case codec.ModuleFloat:
			r.Decoder.Bytes(4)
		case codec.ModuleDouble:
			r.Decoder.Bytes(8)
		case codec.ModuleString:
			r.Text()
		default:
			r.Fail("the data of the module %s contains an item with unknown tag %d", name, tag)
		}
	}
}

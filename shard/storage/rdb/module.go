package rdb

import "slices"

// moduleName extracts the name from a module ID, which consists of nine 6-bit characters followed by a version.
func moduleName(id uint64) string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	var name [9]byte
	for i := range name {
		name[i] = letters[id>>(58-6*i)&63]
	}
	return string(name[:])
}

// The tags that precede each item of a module's data.
const (
	moduleEnd = iota
	moduleSigned
	moduleUnsigned
	moduleFloat
	moduleDouble
	moduleString
)

// skipModuleData reads the data that a module stores outside of keys, and records the module's name. Modules write such
// data even if they were never used, so it must not prevent the keys from loading.
func (r *reader) skipModuleData() {
	name := moduleName(r.Length())
	if !slices.Contains(r.SkippedModules, name) && len(r.SkippedModules) < maxProperties {
		r.SkippedModules = append(r.SkippedModules, name)
	}
	for r.Err() == nil {
		switch tag := r.Length(); tag {
		case moduleEnd:
			return
		case moduleSigned, moduleUnsigned:
			r.Length()
		case moduleFloat:
			r.Decoder.Bytes(4)
		case moduleDouble:
			r.Decoder.Bytes(8)
		case moduleString:
			r.Text()
		default:
			r.Fail("the data of the module %s contains an item with unknown tag %d", name, tag)
		}
	}
}

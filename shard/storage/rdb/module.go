package rdb

import (
	"bytes"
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
	var text []byte // the previous item, if that is a string that could be a name
	for r.Err() == nil {
		tag := r.Length()
		if len(text) > 0 && tag != codec.ModuleDouble { // A string with a score is a word of a dictionary.
			r.noteModuleString(name, text)
		}
		text = text[:0]
		switch tag {
		case codec.ModuleEnd:
			return
		case codec.ModuleSigned, codec.ModuleUnsigned:
			r.Length()
		case codec.ModuleFloat:
			r.Decoder.Bytes(4)
		case codec.ModuleDouble:
			r.Decoder.Bytes(8)
		case codec.ModuleString:
			whole := r.Text()
			text = append(text, whole[:min(len(whole), maxModuleStringBytes)]...)
		default:
			r.Fail("the data of the module %s contains an item with unknown tag %d", name, tag)
		}
	}
}

// These limit the ModuleStrings of one module.
const (
	maxModuleStrings     = 100_000
	maxModuleStringBytes = 4 << 20
)

// ModuleStrings holds the distinct strings in the data that a module stores outside of keys, without a final zero byte.
// They include the names of whatever that data describes, which can thus be found without knowing its format.
type ModuleStrings struct {
	Set         map[string]struct{}
	IsTruncated bool

	bytes int
}

// modulesWithNames lists the modules for which Summary.ModuleStrings has an element.
var modulesWithNames = []string{SearchModuleData, DictionaryModuleData}

func (r *reader) noteModuleString(module string, text []byte) {
	if !slices.Contains(modulesWithNames, module) {
		return
	}
	if r.ModuleStrings == nil {
		r.ModuleStrings = map[string]ModuleStrings{}
	}
	found := r.ModuleStrings[module]
	found.add(bytes.TrimSuffix(text, []byte{0}))
	r.ModuleStrings[module] = found
}

func (m *ModuleStrings) add(text []byte) {
	if m.Set == nil {
		m.Set = map[string]struct{}{}
	}
	switch _, isKnown := m.Set[string(text)]; {
	case isKnown:
	case len(m.Set) == maxModuleStrings || m.bytes+len(text) > maxModuleStringBytes:
		m.IsTruncated = true
	default:
		m.Set[string(text)], m.bytes = struct{}{}, m.bytes+len(text)
	}
}

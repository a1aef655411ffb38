package catalog

import (
	"crypto/sha1"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"

	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// applySettings applies either all of the settings or none. The proposer has already validated their values.
func (s *State) applySettings(e []*troupev1.CatalogSetting) Result {
	created, valueLens := map[string]bool{}, map[string]int{} // valueLens maps each name to the length of its value
	for _, v := range s.settings {
		valueLens[v.name] = len(v.value)
	}
	for _, v := range e {
		name := string(v.GetName())
		valueLens[name] = len(v.GetValue())
		switch {
		case name == "":
			return refuse(Malformed)
		case len(name) > MaxSettingName || len(v.GetValue()) > MaxSettingValue && name != UsersSetting ||
			len(v.GetValue()) > MaxUsersBytes:
			return refuse(TooLarge)
		}
		if _, ok := s.findSetting(name); !ok {
			created[name] = true
		}
	}
	delete(valueLens, UsersSetting)
	size := 0
	for name, length := range valueLens { // Iteration order does not affect the result.
		size += len(name) + length
	}
	if len(s.settings)+len(created) > MaxSettings || size > MaxSettingBytes {
		return refuse(TooManySettings)
	}
	r := unchanged()
	for _, v := range e {
		value := setting{string(v.GetName()), string(v.GetValue())}
		i, ok := s.findSetting(value.name)
		switch {
		case !ok:
			s.settings = slices.Insert(s.settings, i, value)
		case s.settings[i] == value:
			continue
		}
		s.settings[i] = value
		r = changed()
		s.settingsEpoch = s.epoch + 1
	}
	return r
}

// removeSettings removes those of the named settings that have a value, and their chosen values that no member names.
func (s *State) removeSettings(names [][]byte) Result {
	r := unchanged()
	for _, name := range names {
		if s.forgetUnnamed(string(name)) {
			r = changed()
		}
		if i, ok := s.findSetting(string(name)); ok {
			s.settings, s.settingsEpoch, r = slices.Delete(s.settings, i, i+1), s.epoch+1, changed()
		}
	}
	if len(s.settings) == 0 {
		s.settings = nil // This matches a state that was restored from a snapshot.
	}
	return r
}

// digest hashes a setting, so that an entry can refer to a large value without containing it.
func digest(name, value []byte) []byte {
	h := sha256.New()
	for _, part := range [][]byte{[]byte("troupe setting"), name, value} {
		h.Write(binary.AppendUvarint(nil, uint64(len(part))))
		h.Write(part)
	}
	return h.Sum(nil)
}

// applyScriptLoad adds a script to the script cache.
func (s *State) applyScriptLoad(e *troupev1.CatalogScriptLoad) Result {
	if len(e.GetBody()) > MaxScript {
		return refuse(TooLarge)
	}
	sum := sha1.Sum(e.GetBody())
	sha := hex.EncodeToString(sum[:])
	i, ok := s.findScript(sha)
	if ok {
		return unchanged()
	}
	size := len(e.GetBody())
	for _, v := range s.scripts {
		size += len(v.body)
	}
	if len(s.scripts) >= MaxScripts || size > MaxScriptBytes {
		return refuse(TooManyScripts)
	}
	s.scripts = slices.Insert(s.scripts, i, script{sha, string(e.GetBody())})
	s.scriptsEpoch = s.epoch + 1
	return changed()
}

// applyScriptFlush empties the script cache. It counts as a change even if the cache is empty, because nodes must also
// drop their local scripts.
func (s *State) applyScriptFlush() Result {
	s.scripts = nil
	s.scriptsEpoch, s.flushEpoch = s.epoch+1, s.epoch+1
	return changed()
}

package catalog

import (
	"crypto/sha1"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"

	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// set sets all settings of the entry, or none. The proposer has checked their values.
func (s *State) applySettings(e []*troupev1.CatalogSetting) Result {
	created, next := map[string]bool{}, map[string]int{} // the lengths
	for _, v := range s.settings {
		next[v.name] = len(v.value)
	}
	for _, v := range e {
		name := string(v.GetName())
		next[name] = len(v.GetValue())
		switch {
		case name == "":
			return refuse(Malformed)
		case len(name) > MaxSettingName || len(v.GetValue()) > MaxSettingValue && name != UsersSetting || len(v.GetValue()) > MaxUsersBytes:
			return refuse(TooLarge)
		}
		if _, ok := s.findSetting(name); !ok {
			created[name] = true
		}
	}
	delete(next, UsersSetting)
	size := 0
	for name, length := range next { // the order is not seen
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

// digest returns the form in which a node that joins shows a setting's value to others.
func digest(node string, name, value []byte) []byte {
	h := sha256.New()
	for _, part := range [][]byte{[]byte("troupe setting"), []byte(node), name, value} {
		h.Write(binary.AppendUvarint(nil, uint64(len(part))))
		h.Write(part)
	}
	return h.Sum(nil)
}

// loadScript adds a script to the library.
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

// flushScripts empties the library. That is a change even if it is empty, as nodes have to drop scripts of their own.
func (s *State) applyScriptFlush() Result {
	s.scripts = nil
	s.scriptsEpoch, s.flushEpoch = s.epoch+1, s.epoch+1
	return changed()
}

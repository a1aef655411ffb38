package timeseries

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/keyspace"
)

// For snapshots and the change log, a series is a sequence of named parts; see keyspace.OrderedObject. The first byte
// of a name tells what the part is. Numbers in names are big-endian, so that they sort.
const (
	invalidPart  = iota
	settingsPart // always present
	labelsPart   // present if there are any
	sourcePart   // present if there is one
	rulePart     // followed by the rule's number
	chunkPart    // followed by the chunk's first timestamp

	numberedNameBytes = 1 + 8
)

var settingsName, labelsName, sourceName = []byte{settingsPart}, []byte{labelsPart}, []byte{sourcePart}

func appendPartName(dst []byte, part byte, number int64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, part), uint64(number))
}

// partName returns the name of a numbered part, which is valid until the next call.
func (s *Series) partName(part byte, number int64) []byte {
	return appendPartName(s.nameScratch[:0], part, number)
}

func parsePartName(name []byte) (part byte, number int64) {
	switch {
	case len(name) == 1 && name[0] < rulePart:
		return name[0], 0
	case len(name) == numberedNameBytes && name[0] >= rulePart && name[1] < 0x80:
		return name[0], int64(binary.BigEndian.Uint64(name[1:]))
	}
	return invalidPart, 0
}

// Part implements keyspace.OrderedObject.
func (s *Series) Part(name []byte) (val []byte, ok bool) {
	switch part, number := parsePartName(name); part {
	case settingsPart:
		return s.settings.append(nil), true
	case labelsPart:
		return appendLabels(nil, s.Labels()), len(s.Labels()) > 0
	case sourcePart:
		return s.source, s.source != nil
	case rulePart:
		if i, ok := s.ruleIndex(number); ok {
			return s.rules[i].append(nil), true
		}
	case chunkPart:
		if c, ok := s.chunks.Get(number); ok {
			return appendChunk(nil, c), true
		}
	}
	return nil, false
}

// Parts implements keyspace.OrderedObject.
func (s *Series) Parts(from []byte, f func(name, val []byte) bool) {
	visit := func(name []byte) bool {
		if bytes.Compare(name, from) < 0 {
			return true
		}
		val, ok := s.Part(name)
		return !ok || f(name, val)
	}
	if !visit(settingsName) || !visit(labelsName) || !visit(sourceName) {
		return
	}
	for _, r := range s.rules {
		if !visit(s.partName(rulePart, r.number)) {
			return
		}
	}
	var first int64
	if part, number := parsePartName(from); part == chunkPart {
		first = number
	}
	var val []byte
	s.chunks.Ascend(first, func(time int64, c *gorilla.Chunk) bool {
		name := s.partName(chunkPart, time)
		val = appendChunk(val[:0], c)
		return bytes.Compare(name, from) < 0 || f(name, val)
	})
}

// Put implements keyspace.NamedObject.
func (s *Series) Put(name, val []byte) bool {
	switch part, number := parsePartName(name); part {
	case settingsPart:
		if decoded, ok := decodeSettings(val); ok {
			s.setSettings(decoded)
			return true
		}
	case labelsPart:
		if labels, ok := decodeLabels(val); ok {
			s.setLabels(labels)
			return true
		}
	case sourcePart:
		s.setSource(copyKey(val))
		return true
	case rulePart:
		// A batch of changes can add rules before it drops others.
		if r, ok := decodeRule(number, val); ok && len(s.rules) <= 2*MaxRules && number < math.MaxInt64/2 {
			s.putRule(r)
			return true
		}
	case chunkPart:
		if c, ok := decodeChunk(number, val); ok {
			s.putChunk(c)
			return true
		}
	}
	return false
}

// Drop implements keyspace.NamedObject.
func (s *Series) Drop(name []byte) {
	switch part, number := parsePartName(name); part {
	case labelsPart:
		s.setLabels(nil)
	case sourcePart:
		s.setSource(nil)
	case rulePart:
		s.dropRule(number)
	case chunkPart:
		s.dropChunk(number)
	}
}

// Splice implements keyspace.SplicedObject. It accepts only the splices that a series reports, and their inverses.
func (s *Series) Splice(name []byte, splice keyspace.Splice) bool {
	switch part, number := parsePartName(name); part {
	case rulePart:
		i, ok := s.ruleIndex(number)
		return ok && s.spliceRule(s.rules[i], splice)
	case chunkPart:
		c, ok := s.chunks.Get(number)
		return ok && s.spliceChunk(c, splice)
	}
	return false
}

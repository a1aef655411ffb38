package timeseries

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"
)

// settings holds the options of a series, other than its labels.
type settings struct {
	retention int64 // how far a sample may lie before the last one; 0 means no limit
	// With keepLast, a new sample is ignored if neither its time nor its value differs by more from the last one.
	ignoreTime  int64
	ignoreValue float64
	chunkSize   int32 // bytes
	duplicates  duplicatePolicy
	// uncompressed affects only the number of samples in a chunk and the format of RDB files.
	uncompressed bool
}

// The range of CHUNK_SIZE, in bytes.
const MinChunkSize, MaxChunkSize = 48, 1 << 20

func (s settings) valid() bool {
	return s.retention >= 0 && s.ignoreTime >= 0 && s.ignoreValue >= 0 && s.duplicates <= keepSum &&
		MinChunkSize <= s.chunkSize && s.chunkSize <= MaxChunkSize
}

const settingsBytes = 3*8 + 4 + 2

func (s settings) append(dst []byte) []byte {
	dst = appendFloat(appendInt(appendInt(dst, s.retention), s.ignoreTime), s.ignoreValue)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(s.chunkSize))
	return append(dst, byte(s.duplicates), flag(s.uncompressed))
}

func decodeSettings(val []byte) (s settings, ok bool) {
	if len(val) != settingsBytes {
		return s, false
	}
	in := fields(val)
	s = settings{in.int(), in.int(), in.float(), in.int32(), duplicatePolicy(in.byte()), in.byte() != 0}
	return s, s.valid()
}

func (s *Series) setSettings(changed settings) {
	s.ks.WillSetPart(s, settingsName)
	s.settings = changed
}

// duplicatePolicy decides what happens to a sample whose timestamp exists. The numbers are those of RDB files.
type duplicatePolicy uint8

const (
	followConfig duplicatePolicy = iota // ts-duplicate-policy applies
	refuse
	keepLast
	keepFirst
	keepMin
	keepMax
	keepSum
)

// DuplicatePolicies holds the names of the policies.
var DuplicatePolicies = []string{"block", "last", "first", "min", "max", "sum"}

// duplicatePolicyNamed ignores case, and returns followConfig for an unknown name.
func duplicatePolicyNamed(name string) duplicatePolicy {
	i := slices.IndexFunc(DuplicatePolicies, func(known string) bool { return strings.EqualFold(known, name) })
	return refuse + duplicatePolicy(i)
}

// resolve returns the value to store when a new sample has the timestamp of an existing sample. ok is false if the
// policy rejects the new sample. If exactly one value is NaN, FIRST and LAST keep the number, and the other policies
// reject the sample.
func (p duplicatePolicy) resolve(old, added float64) (value float64, ok bool) {
	switch oneIsNaN := math.IsNaN(old) != math.IsNaN(added); {
	case p == refuse, oneIsNaN && p != keepFirst && p != keepLast:
		return 0, false
	case math.IsNaN(old):
		return added, true
	case math.IsNaN(added), p == keepFirst, p == keepMin && old < added, p == keepMax && old > added:
		return old, true
	case p == keepSum:
		return old + added, true
	}
	return added, true
}

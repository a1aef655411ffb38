package listpack

import "encoding/binary"

// minUnportable is the size in bytes of the smallest entry, without its trailer, that is not portable.
const minUnportable = 1<<14 - 1

// isUnportable reports whether servers disagree on the trailer that stores the length enc.
func isUnportable(enc int) bool { return enc == minUnportable || enc == 1<<21-1 || enc == 1<<28-1 }

// PortableLen reports whether an entry with a string of n bytes is portable; see Portable.
func PortableLen(n int) bool { return !isUnportable(maxOverhead + n) }

// Portable reports whether every release of Redis and Valkey can read the given encoded entries.
//
// The format has two layouts, which differ for entries of exactly 2^14-1, 2^21-1 and 2^28-1 bytes. Up to Redis 8.6 and
// Valkey 9.0, the trailer of such an entry starts with a superfluous zero. Redis 8.8, Valkey 9.1 and this package leave
// it out. A server that is given the other layout misses the start of the next entry, and may crash.
func Portable(entries []byte) bool {
	for ; len(entries) > minUnportable; entries = entries[SizeAt(entries):] {
		if isUnportable(encodedLen(entries)) {
			return false
		}
	}
	return true
}

// FromOldLayout converts a pack from the older of the two layouts; see Portable. b may be malformed, so the caller must
// check the result with Valid.
func FromOldLayout(b []byte) []byte {
	if len(b) <= headerLen || int(binary.LittleEndian.Uint32(b)) != len(b) {
		return b
	}
	out, rest := append([]byte(nil), b[:headerLen]...), b[headerLen:]
	for len(rest) > minUnportable {
		enc := encodedLen(rest)
		size := enc + backLen(enc)
		if enc == 0 || size >= len(rest) {
			break
		}
		if isUnportable(enc) && rest[enc] == 0 {
			size++
			out = append(append(out, rest[:enc]...), rest[enc+1]^0x80)
			out = append(out, rest[enc+2:size]...)
		} else {
			out = append(out, rest[:size]...)
		}
		rest = rest[size:]
	}
	out = append(out, rest...)
	binary.LittleEndian.PutUint32(out, uint32(len(out)))
	return out
}

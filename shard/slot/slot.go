package slot

import (
	"bytes"
	"encoding/binary"

	"github.com/troupedb/troupe/actors/topology"
)

// Count is the number of slots.
const Count = 16384

const polynomial = 0x1021 // CRC-16/XMODEM

// crcTables[k][b] is the CRC of byte b followed by k zero bytes, which allows processing 8 bytes at a time.
var crcTables = makeTables()

func makeTables() (t [8][256]uint16) {
	for b := range 256 {
		crc := uint16(b) << 8
		for range 8 {
			carry := crc & 0x8000
			crc <<= 1
			if carry != 0 {
				crc ^= polynomial
			}
		}
		t[0][b] = crc
	}
	for k := 1; k < len(t); k++ {
		for b := range 256 {
			prev := t[k-1][b]
			t[k][b] = prev<<8 ^ t[0][prev>>8]
		}
	}
	return t
}

func crc16(key []byte) uint16 {
	var crc uint16
	t := &crcTables
	for len(key) >= 8 {
		crc ^= uint16(key[0])<<8 | uint16(key[1])
		crc = t[7][crc>>8] ^ t[6][crc&0xFF] ^ t[5][key[2]] ^ t[4][key[3]] ^
			t[3][key[4]] ^ t[2][key[5]] ^ t[1][key[6]] ^ t[0][key[7]]
		key = key[8:]
	}
	if len(key) >= 4 {
		crc ^= uint16(key[0])<<8 | uint16(key[1])
		crc = t[3][crc>>8] ^ t[2][crc&0xFF] ^ t[1][key[2]] ^ t[0][key[3]]
		key = key[4:]
	}
	for _, b := range key {
		crc = crc<<8 ^ t[0][byte(crc>>8)^b]
	}
	return crc
}

// Of returns the slot of key in Redis Cluster, which has no key patterns. If there is any text between the first '{'
// and the first '}' after it, only that text is hashed. Use In or Under to find a key that Troupe stores.
func Of(key []byte) uint16 { return Under(nil, key) }

// In returns the slot of key in a cluster with the given mapping.
func In(slots *topology.Slots, key []byte) uint16 { return Under(slots.KeyPatterns(), key) }

// ShardIn returns the shard that holds key in a cluster with the given mapping.
func ShardIn(slots *topology.Slots, key []byte) int { return slots.Shard(In(slots, key)) }

// Under returns the slot of key under the given key patterns, which may be nil.
func Under(patterns *topology.KeyPatterns, key []byte) uint16 {
	if open := indexOfBrace(key); open >= 0 {
		if tag := tagAt(key, open); tag != nil {
			return crc16(tag) & (Count - 1)
		}
	}
	if patterns != nil {
		if n := patterns.Match(key); n > 0 {
			key = key[:n]
		}
	}
	return crc16(key) & (Count - 1)
}

// Applies reports whether adding or removing p can change the slot of key, because the key matches p and has no hash
// tag. It returns false if p is nil.
func Applies(p *topology.KeyPattern, key []byte) bool {
	if p == nil || p.Match(key) == 0 {
		return false
	}
	open := bytes.IndexByte(key, '{')
	return open < 0 || tagAt(key, open) == nil
}

// tagAt returns the hash tag of a key whose first '{' is at index open, or nil if it has none.
func tagAt(key []byte, open int) []byte {
	if n := bytes.IndexByte(key[open+1:], '}'); n > 0 {
		return key[open+1 : open+1+n]
	}
	return nil
}

// indexOfBrace returns the index of the first '{' in key, or -1. It rules that out with a few word operations for the
// most common keys, for which a call of bytes.IndexByte would cost half as much as the CRC.
func indexOfBrace(key []byte) int {
	if n := len(key); n >= 8 && n <= 24 &&
		braces(key)|braces(key[n/2-4:])|braces(key[n-8:]) == 0 { // These three words cover the key.
		return -1
	}
	return bytes.IndexByte(key, '{')
}

// braces returns 0 if none of the first eight bytes of b is '{'.
func braces(b []byte) uint64 {
	const ones = 0x0101010101010101
	x := binary.LittleEndian.Uint64(b) ^ '{'*ones
	return (x - ones) &^ x & (0x80 * ones)
}

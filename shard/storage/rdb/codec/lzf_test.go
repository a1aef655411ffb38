package codec

import (
	"bytes"
	"encoding/binary"
	"hash/crc64"
	"math/bits"
	"testing"

	"pgregory.net/rapid"
)

func TestChecksum(t *testing.T) {
	if got := Checksum(0, []byte("123456789")); got != 0xe9c6d914c4b8d9ca {
		t.Errorf("wrong checksum: %x", got)
	}
	long := bytes.Repeat([]byte("0123456789"), 1000)
	if whole, parts := Checksum(0, long), Checksum(Checksum(0, long[:17]), long[17:]); whole != parts {
		t.Errorf("checksum is %x in one call and %x in two", whole, parts)
	}
}

func TestChecksumMatchesStandardLibrary(t *testing.T) {
	table := crc64.MakeTable(polynomial)
	rapid.Check(t, func(t *rapid.T) {
		crc, b := rapid.Uint64().Draw(t, "crc"), rapid.SliceOfN(rapid.Byte(), 8, 100).Draw(t, "bytes")
		if got, want := Checksum(crc, b), ^crc64.Update(^crc, table, b); got != want {
			t.Fatalf("got %x, want %x", got, want)
		}
	})
}

// compressBytewise is the model of a new compressor. It compares one byte at a time.
func compressBytewise(src []byte) (dst []byte) {
	hashBits := min(max(minHashBits, bits.Len(uint(len(src)))), maxHashBits)
	last, literal := map[uint32]int{}, 0
	for i := 0; i+hashedBytes <= len(src); i++ {
		hash := binary.LittleEndian.Uint32(src[i:]) * 2654435761 >> (32 - hashBits)
		from, found := last[hash]
		last[hash] = i
		n := 0
		for found && i-from <= maxDistance && n < min(maxMatch, len(src)-i) && src[from+n] == src[i+n] {
			n++
		}
		if n >= hashedBytes {
			dst = appendMatch(appendLiteral(dst, src[literal:i]), i-from-1, n)
			i, literal = i+n-1, i+n
		}
	}
	if dst = appendLiteral(dst, src[literal:]); len(dst) > len(src)-minSavings {
		return nil
	}
	return dst
}

// TestResetEncoderMatchesModel verifies that the reply to DUMP does not depend on earlier values.
func TestResetEncoderMatchesModel(t *testing.T) {
	var e Encoder
	rapid.Check(t, func(t *rapid.T) {
		var src []byte
		for range rapid.IntRange(1, 30).Draw(t, "parts") {
			part := rapid.SliceOfN(rapid.ByteMax(5), 1, 40).Draw(t, "part")
			src = append(src, bytes.Repeat(part, rapid.SampledFrom([]int{1, 1, 1, 2, 300}).Draw(t, "times"))...)
		}
		e.Reset()
		if got, want := e.lzf.append(nil, src, minSavings), compressBytewise(src); !bytes.Equal(got, want) {
			t.Fatalf("got %x, want %x", got, want)
		}
	})
}

func TestCompressionRoundTrip(t *testing.T) {
	c := new(compressor)
	rapid.Check(t, func(t *rapid.T) {
		var text []byte
		for range rapid.IntRange(0, 50).Draw(t, "pieces") {
			if n := len(text); n > 0 && rapid.Bool().Draw(t, "repeat") {
				from := rapid.IntRange(0, n-1).Draw(t, "from")
				text = append(text, text[from:min(n, from+rapid.IntRange(1, 9000).Draw(t, "n"))]...)
				continue
			}
			text = append(text, rapid.SliceOfN(rapid.Byte(), 0, 100).Draw(t, "new")...)
		}
		compressed := c.append([]byte("head"), text, 0)
		if compressed == nil {
			return
		}
		if len(compressed) > len(text)+4 {
			t.Fatalf("compression grew %d bytes to %d", len(text), len(compressed)-4)
		}
		got, ok := decompress([]byte("head"), compressed[4:], len(text))
		if !ok || !bytes.Equal(got[4:], text) {
			t.Fatalf("%q decompressed to %q, ok %v", text, got, ok)
		}
		if _, ok := decompress(nil, compressed[4:], len(text)+1); ok {
			t.Fatal("decompress accepted a wrong length")
		}
	})
	if compressed := c.append(nil, bytes.Repeat([]byte("a"), 10000), 0); len(compressed) > 200 {
		t.Errorf("10000 identical bytes compressed to %d bytes", len(compressed))
	}
}

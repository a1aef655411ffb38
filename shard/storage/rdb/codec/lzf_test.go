package codec

import (
	"bytes"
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

package peer

import (
	"encoding/binary"
	"errors"
	"math"
	"testing"

	"pgregory.net/rapid"
)

func TestFrameRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var stream []byte
		var want []frame
		for range rapid.IntRange(1, 5).Draw(t, "frames") {
			f := frame{
				frameKind(rapid.IntRange(int(kindHello), int(kindEnd)-1).Draw(t, "kind")), rapid.Uint64().Draw(t, "id"),
				rapid.SliceOfN(rapid.Byte(), 0, 300).Draw(t, "content"),
			}
			out, start := beginFrame(stream, f.kind, f.id)
			stream = append(out, f.content...)
			finishFrame(stream, start)
			want = append(want, f)
		}
		rest := stream
		for _, w := range want {
			for cut := range len(encode(w.kind, w.id, w.content)) {
				if _, n, err := parseFrame(rest[:cut], MaxFrame); n != 0 || err != nil {
					t.Fatalf("%d bytes of %x: consumed %d, %v", cut, rest, n, err)
				}
			}
			f, n, err := parseFrame(rest, MaxFrame)
			if err != nil || f.kind != w.kind || f.id != w.id || string(f.content) != string(w.content) {
				t.Fatalf("got %v, %d, %v; want %v", f, n, err, w)
			}
			rest = rest[n:]
		}
		if len(rest) > 0 {
			t.Fatalf("%x was not consumed", rest)
		}
	})
}

func TestMalformedFrames(t *testing.T) {
	long := append([]byte{0, 0, 0, 0, byte(kindReply)}, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1)
	finishFrame(long, 0)
	for name, c := range map[string]struct {
		in    []byte
		limit int
		want  error
	}{
		"empty":        {binary.LittleEndian.AppendUint32(nil, 0), MaxFrame, errFrame},
		"one byte":     {append(binary.LittleEndian.AppendUint32(nil, 1), 1), MaxFrame, errFrame},
		"kind 0":       {encode(0, 1, nil), MaxFrame, errFrame},
		"unknown kind": {encode(kindEnd, 1, nil), MaxFrame, errFrame},
		"kind 255":     {encode(255, 1, nil), MaxFrame, errFrame},
		"ID too long":  {long, MaxFrame, errFrame},
		"truncated ID": {append(binary.LittleEndian.AppendUint32(nil, 2), byte(kindReply), 128),
			MaxFrame, errFrame},
		"over the limit":                  {encode(kindReply, 1, make([]byte, 99)), 100, errTooLarge},
		"announced length over the limit": {binary.LittleEndian.AppendUint32(nil, MaxFrame+1), MaxFrame, errTooLarge},
		"maximum announced length": {binary.LittleEndian.AppendUint32(nil, math.MaxUint32), MaxFrame,
			errTooLarge},
		"at the limit":             {encode(kindReply, 1, make([]byte, 98)), 100, nil},
		"announced but incomplete": {binary.LittleEndian.AppendUint32(nil, MaxFrame), MaxFrame, nil},
	} {
		if _, _, err := parseFrame(c.in, c.limit); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func FuzzParseFrame(f *testing.F) {
	f.Add([]byte{})
	f.Add(encode(kindRequest, 300, []byte("content")))
	f.Fuzz(func(t *testing.T, in []byte) {
		f, n, err := parseFrame(in, MaxFrame)
		if err != nil || n == 0 {
			return
		}
		if n > len(in) || len(f.content) > n {
			t.Fatalf("consumed %d of %d bytes", n, len(in))
		}
		reparsed, m, err := parseFrame(encode(f.kind, f.id, f.content), MaxFrame)
		if err != nil || m == 0 || reparsed.kind != f.kind || reparsed.id != f.id ||
			string(reparsed.content) != string(f.content) {
			t.Fatalf("%v round-trips as %v, %v", f, reparsed, err)
		}
	})
}

package peer

import (
	"bytes"
	"testing"
)

func TestSplitFrameIsReassembled(t *testing.T) {
	content := bytes.Repeat([]byte("0123456789"), 10)
	for _, size := range []int{1, 7, 103, 1000} {
		before := encode(kindReply, 1, []byte("earlier"))
		out, start := beginFrame(before, kindReply, 300)
		in := splitFrame(append(out, content...), start, size)[len(before):]
		var collected partBuffer
		var got []frame
		for len(in) > 0 {
			part, n, err := parseFrame(in, size+minFrame)
			if err != nil || n == 0 || part.kind != kindPart {
				t.Fatalf("parts of %d bytes: %v, %d, %v", size, part, n, err)
			}
			if err := collected.add(&part, func(f *frame) error { got = append(got, *f); return nil }); err != nil {
				t.Fatal(err)
			}
			in = in[n:]
		}
		if len(got) != 1 || got[0].kind != kindReply || got[0].id != 300 || !bytes.Equal(got[0].content, content) {
			t.Errorf("parts of %d bytes: got %v", size, got)
		}
	}
}

package troupev1

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"testing"

	"google.golang.org/protobuf/proto"
)

func fullEnvelope() *Envelope {
	return &Envelope{ClusterId: "c", FromId: "f", FromIncarnation: 1 << 60, FromAddress: "h:1", Epoch: 3, Kind: 4,
		Sequence: 5, Correlation: 6, Reply: true, Wait: 7, Error: "e", Payload: []byte{0, 255}}
}

func TestEnvelopeRoundTrip(t *testing.T) {
	b, err := proto.Marshal(fullEnvelope())
	if err != nil || len(b) != fullEnvelope().Size() {
		t.Fatalf("marshalled %d bytes, %v; Size() = %d", len(b), err, fullEnvelope().Size())
	}
	got := &Envelope{}
	if err := proto.Unmarshal(b, got); err != nil || !proto.Equal(got, fullEnvelope()) {
		t.Errorf("%v, %v", got, err)
	}
}

func TestEnvelopeFrames(t *testing.T) {
	var buf bytes.Buffer
	if err := fullEnvelope().WriteFrame(&buf); err != nil {
		t.Fatal(err)
	}
	frame, size := buf.Bytes(), int64(fullEnvelope().Size())
	read := func(b []byte, limit int64) (*Envelope, error) {
		return ReadEnvelope(bufio.NewReader(bytes.NewReader(b)), limit)
	}
	if got, err := read(frame, size); err != nil || !proto.Equal(got, fullEnvelope()) {
		t.Errorf("%v, %v", got, err)
	}
	if _, err := read(frame, size-1); !errors.Is(err, ErrBadFrame) {
		t.Errorf("frame above the limit: %v", err)
	}
	for cut := 1; cut < len(frame); cut++ {
		if _, err := read(frame[:cut], size); err != io.ErrUnexpectedEOF {
			t.Errorf("first %d bytes: %v", cut, err)
		}
	}
}

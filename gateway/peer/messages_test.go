package peer

import (
	"errors"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// Messages that arrive late over a broken connection are dropped. Each incarnation has its own sequence.
func TestLateMessagesAreDropped(t *testing.T) {
	const topic Topic = 'T'
	var got []string
	n := &Network{listeners: map[Topic]Listener{}}
	n.messages.received = map[topology.MemberNumber]*messageSequence{}
	n.Listen(topic, func(_ topology.MemberNumber, content []byte, _ func([]byte)) error {
		if got = append(got, string(content)); string(content) == "bad" {
			return errFrame
		}
		return nil
	})
	open := func(incarnation uint64) *inboundConn {
		return &inboundConn{net: n, from: 1, messages: n.sequenceOf(&hello{number: 1, incarnation: incarnation})}
	}
	old, current := open(1), open(1)
	deliver := func(s *inboundConn, number uint64, text string) error {
		return s.handleMessage(&frame{
			kind: kindMessage, id: number, content: append([]byte{byte(topic)}, text...),
		})
	}
	for _, err := range []error{
		deliver(old, 1, "a"), deliver(current, 3, "c"), deliver(old, 2, "late"), deliver(old, 3, "twice"),
		deliver(current, 4, "d"), deliver(open(2), 1, "new"),
	} {
		if err != nil {
			t.Error(err)
		}
	}
	if want := []string{"a", "c", "d", "new"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if err := deliver(current, 9, "bad"); !errors.Is(err, errFrame) {
		t.Errorf("malformed message: got %v, want errFrame", err)
	}
	if current.handleMessage(&frame{kind: kindMessage, id: 99}) == nil ||
		current.handleMessage(&frame{kind: kindMessage, id: 100, content: []byte{'?'}}) == nil {
		t.Error("a message with a missing or unknown topic was accepted")
	}
}

package peer

import (
	"errors"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// Messages that a broken connection delivers late are dropped. Each loop and each incarnation has its own sequence.
func TestLateMessagesAreDropped(t *testing.T) {
	const topic Topic = 'T'
	var got []string
	n := &Network{listeners: map[Topic]Listener{}, messages: messageState{received: map[topology.MemberNumber]*lanes{}}}
	n.Listen(topic, func(_ topology.MemberNumber, content []byte, _ func([]byte)) error {
		if got = append(got, string(content)); string(content) == "bad" {
			return errFrame
		}
		return nil
	})
	open := func(incarnation uint64) *inboundConn {
		return &inboundConn{net: n, from: 1, lanes: n.lanesOf(&hello{number: 1, incarnation: incarnation})}
	}
	old, now := open(1), open(1)
	say := func(s *inboundConn, lane, number uint64, text string) error {
		return s.handleMessage(&frame{
			kind: kindMessage, id: number<<laneBits | lane, content: append([]byte{byte(topic)}, text...),
		})
	}
	for _, err := range []error{
		say(old, 1, 1, "a"), say(now, 1, 3, "c"), say(old, 1, 2, "late"), say(old, 1, 3, "twice"),
		say(old, 2, 1, "other"), say(now, 1, 4, "d"), say(open(2), 1, 1, "new"),
	} {
		if err != nil {
			t.Error(err)
		}
	}
	if want := []string{"a", "c", "other", "d", "new"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if err := say(now, 1, 9, "bad"); !errors.Is(err, errFrame) {
		t.Errorf("malformed message: got %v, want errFrame", err)
	}
	if now.handleMessage(&frame{kind: kindMessage, id: 99 << laneBits}) == nil ||
		now.handleMessage(&frame{kind: kindMessage, id: 100 << laneBits, content: []byte{'?'}}) == nil {
		t.Error("a message with a missing or unknown topic was accepted")
	}
}

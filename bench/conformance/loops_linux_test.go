package conformance

import (
	"bytes"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// TestConnectionsUseDifferentLoops checks that the connections of a case are spread over all event loops of the node.
// Otherwise the cases would not test how the loops interact.
func TestConnectionsUseDifferentLoops(t *testing.T) {
	s := &session{addr: target.Start(t, configurations[0].troupe).Addr, resp: 3, clients: map[int]*client.Conn{}}
	defer s.close()
	if err := s.reset(); err != nil {
		t.Fatal(err)
	}
	for n := range target.Loops() {
		if _, err := s.client(n + 1); err != nil {
			t.Fatal(err)
		}
	}
	v, err := s.control.Do(replyTimeout, "INFO", "threads")
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Count(v.Text, []byte("io_thread_")) != target.Loops() || bytes.Contains(v.Text, []byte("clients=0")) {
		t.Errorf("want %d event loops that all have a client, got:\n%s", target.Loops(), v.Text)
	}
}

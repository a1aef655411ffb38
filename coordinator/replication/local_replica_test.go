package replication

import (
	"bytes"
	"net"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// A long response that the socket accepts in parts arrives intact, even while acknowledgements are being sent.
func TestLongResponse(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	here, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	there, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer there.Close()
	p, l := newPair(t, 1), newLink(NewTestNetwork(t, true).NewWriter(here))
	defer l.fail(errClosed)
	if err := p.primary.opts.Network.Adopt(here, l); err != nil {
		t.Fatal(err)
	}
	c := newLocalReplica(topology.Replica{}, there, p.replica)
	defer c.drop()
	go func() {
		for c.acknowledge() == nil {
		}
	}()
	response := bytes.Repeat([]byte{'x'}, maxTail)
	go c.respond(response)
	select {
	case got := <-l.responses:
		if !bytes.Equal(got, response) {
			t.Error("acknowledgements were interleaved with the response")
		}
	case <-l.done:
		t.Error(l.cause())
	}
}

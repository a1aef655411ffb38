package peer

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
)

// TestPrefetchedRequestsAreReparsed covers requests that were parsed together but could not run because the output was
// full. They must be parsed again later.
func TestPrefetchedRequestsAreReparsed(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		nodes, _ := startCluster(t, 2, options{portable: portable})
		n, to := nodes[0], topology.MemberNumber(2)
		value := strings.Repeat("v", eventloop.SoftOutputLimit/4)
		if o := n.do(to, "SET", keyInShard(1, 1), value); o.content != "+OK" {
			t.Fatal(o)
		}
		get, rec := n.request(5, "GET", keyInShard(1, 1)), newRecorder(t)
		const count = 100
		n.onLoop(func() {
			for i := range count {
				if !n.loop.Forward(to, get, n.conn, rec, uint64(i)) {
					t.Error("the request was not sent")
				}
			}
		})
		for i := range count {
			if o := rec.next(); o.kind != "replied" || o.ticket != uint64(i) || !strings.HasSuffix(o.content, value) {
				t.Fatalf("%d: %s with %d bytes for ticket %d", i, o.kind, len(o.content), o.ticket)
			}
		}
	})
}

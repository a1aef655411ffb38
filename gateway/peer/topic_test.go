package peer

import (
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// While the log does not commit, as on a full disk, only the queries of ungated topics are answered.
func TestUngatedQueryDoesNotWaitForLog(t *testing.T) {
	const gated, ungated Topic = 'A', 'D'
	eachDriver(t, func(t *testing.T, portable bool) {
		respond := func(_ topology.MemberNumber, _ []byte, response func([]byte)) error {
			response(nil)
			return nil
		}
		log := changelog.New()
		log.AddReader(func(*changelog.Reader, []byte, uint64) {}) // never acknowledges
		nodes, _ := startCluster(t, 2, options{
			portable: portable, gateLog: log,
			topics: map[Topic]Listener{gated: respond}, ungated: map[Topic]Listener{ungated: respond},
		})
		log.Shard(0).LogMoveFinished(1)
		var gatedAnswered, ungatedAnswered atomic.Bool
		nodes[0].net.StartQuery(2, gated, nil, nil, func(_ []byte, ok bool) { gatedAnswered.Store(ok) })
		nodes[0].net.StartQuery(2, ungated, nil, nil, func(_ []byte, ok bool) { ungatedAnswered.Store(ok) })
		await(t, "the response to the ungated query", ungatedAnswered.Load)
		if gatedAnswered.Load() {
			t.Error("the gated query was answered before the log committed")
		}
	})
}

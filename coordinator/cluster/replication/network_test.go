package replication_test

import (
	"testing"

	"github.com/troupedb/troupe/coordinator/cluster/replication"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/peer"
)

//nolint:gochecknoinits // The internal tests need this network, but importing it there would be a cycle.
func init() {
	replication.NewTestTLSClient = eventloop.TLSClient
	replication.NewTestNetwork = func(t testing.TB, portable bool) replication.Network {
		return peer.NewReplicationLoop(func(h eventloop.Handler) eventloop.Driver {
			d, err := eventloop.New(eventloop.Options{Loops: 1, Portable: portable}, h, func() int { return 0 })
			if err != nil {
				t.Fatal(err)
			}
			return d
		})
	}
}

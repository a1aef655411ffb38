package shard_test

import (
	"testing"
	"time"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Proto.Actor's default supervisor stops an actor after ten failures in ten seconds. A shard must keep serving instead:
// its node still holds the lease, so a stopped shard would never fail over.
func TestShardSurvivesRepeatedPanics(t *testing.T) {
	t.Parallel()
	n := newLimitedNode(t, 1, keyspace.NoEviction, 0, nil)
	defer n.close()
	n.do("SET", "k", "v")
	for i := range 30 {
		responded := make(chan struct{})
		n.shards[0].TestingSend(func(*engine.Engine) { panic("injected panic") })
		n.shards[0].Ping(func() { close(responded) })
		select {
		case <-responded:
		case <-time.After(20 * time.Second):
			t.Fatalf("the shard did not respond after %d panics", i+1)
		}
	}
	if got := n.do("STRLEN", "k"); got != ":1" {
		t.Errorf("STRLEN k = %s, want :1", got)
	}
}

package peer

import (
	"testing"

	"github.com/troupedb/troupe/shard/wire"
)

func TestOrderedRequestsFollowTheirBurst(t *testing.T) {
	first, second := wire.Burst{Client: 1, Number: 1}, wire.Burst{Client: 1, Number: 2}
	other := wire.Burst{Client: 2, Number: 1}
	var bs bursts
	expect := func(when string, id wire.Burst, ordered, want bool) {
		t.Helper()
		if got := bs.admit(&wire.Request{Burst: id, Ordered: ordered}, 0); got != want {
			t.Errorf("%s: admitted = %t for a request with Ordered = %t", when, got, ordered)
		}
	}
	expect("at first", first, true, true)
	b := bs.track(first, 0)
	b.posted++
	expect("behind a waiting request", first, false, true)
	expect("behind a waiting request", first, true, false)
	b.posted--
	expect("behind a deferred request", first, true, false)
	expect("behind a deferred request", first, false, true)
	expect("for another client", other, true, true)
	expect("in the next burst", second, true, true)
	bs.markReturned(second, 0)
	bs.sweep(2 * burstIdleTimeout.Milliseconds())
	expect("long after a refusal", second, true, false)
}

// Short-lived clients whose calls are refused cannot fill the memory, and their ordered requests are still deferred.
func TestReturnedBurstsAreLimited(t *testing.T) {
	var bs bursts
	for client := range uint64(2 * maxBursts) {
		bs.markReturned(wire.Burst{Client: client, Number: 1}, 0)
	}
	if len(bs.byClient) > maxBursts {
		t.Errorf("%d bursts are remembered", len(bs.byClient))
	}
	if bs.admit(&wire.Request{Burst: wire.Burst{Client: 0, Number: 1}, Ordered: true}, 1) {
		t.Error("an ordered request of a forgotten burst was admitted")
	}
	if !bs.admit(&wire.Request{Burst: wire.Burst{Client: 0, Number: 2}}, 1) {
		t.Error("the first request of a new burst was deferred")
	}
}

package dispatch

import (
	"testing"
	"time"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// idleHost is a node without shards or a log.
type idleHost struct{ Host }

func (idleHost) Respond(*engine.SagaResponse) {}
func (idleHost) Log() *changelog.Log          { return nil }

func TestReleaseNeedsTicksAndTime(t *testing.T) {
	for _, c := range []struct {
		name     string
		ticks    int
		interval time.Duration
		released bool
	}{
		{"a silent coordinator", releaseTicks, 100 * time.Millisecond, true},
		{"a burst of ticks", 10 * releaseTicks, time.Microsecond, false},
		{"a pause of this node", 2, time.Minute, false},
	} {
		d := New(idleHost{})
		d.Handle(&engine.SagaRequest{Kind: engine.RequestRun, Saga: 1, Attempt: 1, Round: 1})
		for i := range c.ticks {
			d.Tick(0, func() time.Duration { return time.Hour + time.Duration(i)*c.interval })
		}
		if released := d.Live() == 0; released != c.released {
			t.Errorf("%s: released = %t, want %t", c.name, released, c.released)
		}
	}
}

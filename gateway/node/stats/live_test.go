package stats

import (
	"errors"
	"testing"
	"time"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
)

var unrestricted = Viewer{User: acl.Node, Keys: acl.Node.Selectors, Channels: acl.Node.Selectors}

// TestLiveViewIsBounded checks that a view counts the lines that it drops, samples while the rate is high, and does not
// allocate memory for the lines that it does not keep.
func TestLiveViewIsBounded(t *testing.T) {
	var tap LiveTap
	v, err := tap.Open(unrestricted, LiveOptions{Words: [][]byte{[]byte("PIN")}, MaxLines: 10 * MaxLiveLines})
	if err != nil {
		t.Fatal(err)
	}
	info, args, now := &command.Info{Spec: &command.Spec{}}, [][]byte{[]byte("Ping")}, v.taken
	offer := func() { tap.Command("client", 0, info, args) }
	second := func(commands int) (lines int, dropped, ratio int64) {
		for range commands {
			offer()
		}
		now = now.Add(time.Second)
		kept, dropped, ratio := v.Take(now)
		return len(kept), dropped, ratio
	}
	const busy = 4*maxLiveRate - 1
	if lines, dropped, ratio := second(busy); lines != MaxLiveLines || dropped != busy-MaxLiveLines || ratio != 1 {
		t.Errorf("the first busy second has %d lines, %d dropped, and the ratio %d", lines, dropped, ratio)
	}
	if _, dropped, ratio := second(busy / 2); ratio != 4 || dropped > maxLiveRate {
		t.Errorf("the next second has %d dropped lines and the ratio %d, want a sample of 1 in 4", dropped, ratio)
	}
	second(0)
	if lines, dropped, ratio := second(3); lines != 3 || dropped != 0 || ratio != 1 {
		t.Errorf("a quiet second has %d lines, %d dropped, and the ratio %d", lines, dropped, ratio)
	}
	for range MaxLiveLines {
		offer()
	}
	if n := testing.AllocsPerRun(100, offer); n != 0 {
		t.Errorf("a dropped line costs %v allocations", n)
	}
}

func TestLiveViewsAreLimited(t *testing.T) {
	var tap LiveTap
	for range maxLiveViews {
		if _, err := tap.Open(unrestricted, LiveOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := tap.Open(unrestricted, LiveOptions{}); !errors.Is(err, ErrTooManyLiveViews) {
		t.Errorf("got %v, want ErrTooManyLiveViews", err)
	}
	for _, v := range tap.list() {
		v.Close()
	}
	if tap.Active() {
		t.Error("the tap is active without views")
	}
}

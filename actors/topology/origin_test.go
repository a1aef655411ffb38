package topology

import "testing"

func TestHasValidOrigin(t *testing.T) {
	const epoch = 5
	base := Base{Log: 3, Position: 100}
	for _, c := range []struct {
		name        string
		origin      Origin
		since, move uint64
		valid       bool
	}{
		{"emptied", Origin{Kind: OriginEmpty}, epoch, 0, true},
		{"empty with earlier data", Origin{Kind: OriginEmpty}, 4, 0, false},
		{"empty with imported data", Origin{Kind: OriginEmpty}, epoch, 7, false},
		{"restarted after a move", Origin{Kind: OriginRetained}, 4, 7, true},
		{"retained without earlier data", Origin{Kind: OriginRetained}, epoch, 0, false},
		{"retained with a previous primary", Origin{Kind: OriginRetained, From: 3}, 4, 0, false},
		{"moved", Origin{Kind: OriginMoved}, epoch, 7, true},
		{"moved without a move", Origin{Kind: OriginMoved}, epoch, 0, false},
		{"switched over", Origin{Kind: OriginSwitchedOver, From: 3, Base: base}, epoch, 7, true},
		{"switched over without a base", Origin{Kind: OriginSwitchedOver, From: 3}, epoch, 7, false},
		{"switched over with a cut", Origin{Kind: OriginSwitchedOver, From: 3, Base: base, Cut: 9}, epoch, 7, false},
		{"switched over, and never opened", Origin{Kind: OriginSwitchedOver, From: 3, Base: base}, 4, 7, true},
		{"failed over after a switchover", Origin{Kind: OriginFailedOver, From: 4, Base: base, Cut: 9}, 4, 7, true},
		{"failed over without a previous primary", Origin{Kind: OriginFailedOver}, 1, 0, false},
		{"stale replica promoted", Origin{Kind: OriginStaleReplica, From: 3}, 1, 0, true},
		{"unknown kind", Origin{Kind: OriginStaleReplica + 1}, 1, 0, false},
	} {
		a := Assignment{Epoch: epoch, Origin: c.origin, SinceEpoch: c.since, SourceMoveID: c.move}
		if got := a.HasValidOrigin(); got != c.valid {
			t.Errorf("%s: got %v, want %v", c.name, got, c.valid)
		}
	}
}

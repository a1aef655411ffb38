package topology

import "testing"

func TestOrigin(t *testing.T) {
	base := Base{Log: 3, Position: 100}
	for _, c := range []struct {
		name                string
		assignment          Assignment
		want                Origin
		promotion, failover bool
	}{
		{"no catalog", Assignment{}, Origin{Kind: OriginEmpty}, false, false},
		{"emptied", Assignment{SinceEpoch: 5}, Origin{Kind: OriginEmpty}, false, false},
		{"restarted", Assignment{SinceEpoch: 1}, Origin{Kind: OriginRetained}, false, false},
		{"restarted after a move", Assignment{SinceEpoch: 4, SourceMoveID: 7},
			Origin{Kind: OriginRetained}, false, false},
		{"restarted after a last resort", Assignment{SinceEpoch: 1, StaleEpoch: 4},
			Origin{Kind: OriginRetained}, false, false},
		{"moved", Assignment{SinceEpoch: 5, SourceMoveID: 7}, Origin{Kind: OriginMoved}, false, false},
		{"switched over", Assignment{SinceEpoch: 5, SourceMoveID: 7, PromotedFrom: 3, Base: base},
			Origin{Kind: OriginSwitchedOver, From: 3, Base: base}, true, false},
		{"failed over", Assignment{SinceEpoch: 1, PromotedFrom: 3, Cut: 200},
			Origin{Kind: OriginFailedOver, From: 3, Cut: 200}, true, true},
		{"failed over after a switchover", Assignment{SinceEpoch: 4, SourceMoveID: 7, PromotedFrom: 4, Base: base},
			Origin{Kind: OriginFailedOver, From: 4, Base: base}, true, true},
		{"failed over after a last resort", Assignment{SinceEpoch: 1, PromotedFrom: 3, StaleEpoch: 4},
			Origin{Kind: OriginFailedOver, From: 3}, true, true},
		{"stale replica promoted", Assignment{SinceEpoch: 1, PromotedFrom: 3, StaleEpoch: 5},
			Origin{Kind: OriginStaleReplica, From: 3}, true, true},
	} {
		c.assignment.Epoch = 5
		got := c.assignment.Origin()
		if got != c.want || got.IsPromotion() != c.promotion || got.IsFailover() != c.failover {
			t.Errorf("%s: got %+v (promotion %v, failover %v), want %+v",
				c.name, got, got.IsPromotion(), got.IsFailover(), c.want)
		}
	}
}

package aggregate

import (
	"math"
	"testing"

	"github.com/troupedb/troupe/shard/data/gorilla"
)

func result(f Func, values ...float64) float64 {
	a := Accumulator{Func: f}
	for i, v := range values {
		a.Add(gorilla.Sample{Time: int64(i), Value: v})
	}
	return a.Result()
}

func TestFunctions(t *testing.T) {
	for name, want := range map[string]float64{
		"min": 1, "max": 4, "sum": 5, "avg": 2.5, "count": 2, "first": 1, "last": 4, "range": 3, "std.p": 1.5,
		"std.s": 2.1213203435596424, "var.p": 2.25, "var.s": 4.5, "twa": 2.5, "countNaN": 1, "countAll": 3,
	} {
		f, ok := Parse([]byte(name))
		if got := result(f, 1, math.NaN(), 4); !ok || got != want {
			t.Errorf("%s = %v, want %v", name, got, want)
		}
	}
}

func TestAverageSurvivesOverflow(t *testing.T) {
	if got, want := result(Avg, 1e308, 1.5e308, 1.1e308, 3), 8.999999999999999e307; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := result(Avg, 1, math.Inf(1), math.Inf(-1), 1); !math.IsNaN(got) {
		t.Errorf("the average of both infinities is %v", got)
	}
}

func TestWeightedAverageReachesTheEdges(t *testing.T) {
	a := Accumulator{Func: TWA}
	a.Enter(gorilla.Sample{Time: 110, Value: 1}, 200)
	a.Add(gorilla.Sample{Time: 250, Value: 4})
	a.Leave(gorilla.Sample{Time: 310, Value: 7}, 300)
	if got, want := a.Result(), 4.357142857142858; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestBuckets(t *testing.T) {
	const last = math.MaxInt64
	for _, c := range []struct {
		Buckets
		t, start int64
		end      uint64
	}{
		{Buckets{20, 0}, 40, 40, 60},
		{Buckets{20, 110}, 29, 10, 30},
		{Buckets{20, 10}, 5, 0, 10},
		{Buckets{last, 0}, last, last, 2 * last},
		{Buckets{last, last}, 1, 0, last},
	} {
		if start, end := c.Start(c.t), c.End(c.t); start != c.start || end != c.end {
			t.Errorf("%+v: got [%d, %d)", c, start, end)
		}
	}
}

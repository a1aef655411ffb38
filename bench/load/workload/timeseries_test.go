package workload

import "testing"

func TestEachSeriesGetsConsecutiveTimesFromOneClient(t *testing.T) {
	const clients = 3
	type sample struct{ client, time uint64 }
	last := map[uint64]sample{}
	for client := range clients {
		sources := shape.Sources(0, 1).ForClient(client, clients, shape.Collections)
		for range 10 {
			series := sources[SeriesSpace].Next()
			next := sample{uint64(client), sources[TimeSpace].Next()}
			if previous, ok := last[series]; ok && next != (sample{previous.client, previous.time + 1}) {
				t.Fatalf("series %d gets %+v after %+v", series, next, previous)
			}
			last[series] = next
		}
	}
	if len(last) != int(shape.Collections) {
		t.Errorf("%d series got samples, want %d", len(last), shape.Collections)
	}
}

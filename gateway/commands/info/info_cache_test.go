package info

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/shard/admin"
)

func TestStatsCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache statsCache
		var calls []func(*admin.Stats)
		var results []*admin.Stats
		get := func() {
			source := func(done func(*admin.Stats)) { calls = append(calls, done) }
			cache.get(source, func(sum *admin.Stats) { results = append(results, sum) })
		}
		expect := func(situation string, wantCalls int, want ...*admin.Stats) {
			t.Helper()
			if len(calls) != wantCalls || !slices.Equal(results, want) {
				t.Fatalf("%s: %d calls and results %v, want %d and %v", situation, len(calls), results, wantCalls, want)
			}
			results = nil
		}
		first, second := &admin.Stats{Changes: 1}, &admin.Stats{Changes: 2}

		get()
		get()
		time.Sleep(maxCacheAge / 2)
		calls[0](first)
		expect("concurrent requests", 1, first, first)
		get()
		expect("a recent sum", 1, first)

		time.Sleep(maxCacheAge / 2)
		get()
		expect("a sum that was requested too long ago", 2)
		calls[1](nil)
		expect("a failure", 2, nil)
		get()
		calls[2](second)
		expect("a request after a failure", 3, second)
	})
}

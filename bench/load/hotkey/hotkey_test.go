package hotkey

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/bench/load/drive"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/reaper"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/shard/slot"
)

func TestMain(m *testing.M) {
	reaper.Start()
	m.Run()
}

// runRound returns a session that has completed one round on an emptied server.
func runRound(t *testing.T, w Workload, addr string, hashTag bool) *Session {
	t.Helper()
	redistest.Dial(t, addr).Raw("FLUSHALL")
	s, err := w.Open(t.Context(), Options{
		Endpoints: []target.Endpoint{{Addr: addr}}, Clients: 8, HashTag: hashTag, Progress: new(atomic.Int64),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	if out, err := s.Round(t.Context(), drive.Limit{Requests: 40}); err != nil || out.Requests != 40 {
		t.Fatalf("%s: %d requests, error %v", w.Name, out.Requests, err)
	}
	return s
}

func TestCheckAcceptsRedis(t *testing.T) {
	addr := redistest.Start(t)
	for _, w := range All() {
		for _, hashTag := range []bool{false, true} {
			s := runRound(t, w, addr, hashTag)
			if err := s.Check(); err != nil {
				t.Errorf("%s: %v", w.Name, err)
			}
			slots := map[int]bool{}
			for _, key := range s.Keys() {
				slots[int(slot.Of([]byte(key)))] = true
			}
			if len(s.Keys()) > 1 && hashTag != (len(slots) == 1) {
				t.Errorf("%s: %d slots with HashTag=%v", w.Name, len(slots), hashTag)
			}
		}
	}
}

func TestCheckFindsWrongState(t *testing.T) {
	addr := redistest.Start(t)
	for damage, want := range map[string]string{
		"DECR hot-incr:0":              `returned "39", expected 40`,
		"INCR hot-multi:1000":          `returned "41", expected 40`,
		"HINCRBY hot-multi:7 orders 1": "HGET hot-multi:7",
		"INCR hot-watch:0":             "GET hot-watch:0",
		"INCR hot-declared:500":        "GET hot-declared:500",
		"INCR hot-computed:999":        "GET hot-computed:999",
		"DEL hot-loop:999":             "GET hot-loop:999",
		"LPUSH hot-blmove:waiting 1":   "delivered twice",
		"LPUSH hot-blmove:active 1":    "LLEN hot-blmove:active",
	} {
		var err error
		for _, w := range All() {
			if strings.Contains(damage, strings.ToLower(w.Name)) {
				s := runRound(t, w, addr, false)
				redistest.Dial(t, addr).Raw(strings.Fields(damage)...)
				err = s.Check()
			}
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("after %s: got the error %v, want %q", damage, err, want)
		}
	}
}

package diagnostics

import (
	"encoding/json"
	"io"
	"math"
	"reflect"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

func newCollector(sources Sources) *Collector {
	return &Collector{sources: sources, writers: make([]atomic.Int32, len(Files))}
}

func TestHungComponentWithholdsOnlyItsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan map[string]string)
		defer close(release)
		c := newCollector(Sources{
			Loading: &admission.Loading{}, InfoFields: func() map[string]string { return <-release },
		})
		for i := range maxWriters + 1 {
			want := "did not produce it"
			if i == maxWriters {
				want = "earlier requests"
			}
			report := c.collectLocal(Request{Files: []string{"info.txt", "version.txt"}})
			if !strings.Contains(report["info.txt"].Missing, want) || len(report["version.txt"].Content) == 0 {
				t.Errorf("request %d: %q", i, report)
			}
		}
	})
}

func TestCPUProfileLimits(t *testing.T) {
	if got := (Request{CPUSeconds: math.MaxInt}).cpuDuration(); got != MaxCPUProfile {
		t.Errorf("a peer can ask for a profile of %v", got)
	}
	// If this fails, the flag -cpuprofile has already started a profile, which serves the test equally well.
	err := pprof.StartCPUProfile(io.Discard)
	if err == nil {
		defer pprof.StopCPUProfile()
	}
	report := newCollector(Sources{}).collectLocal(Request{Files: []string{CPUProfile}})
	if !strings.Contains(report[CPUProfile].Missing, "only one CPU profile at a time") {
		t.Errorf("a second profile: %q", report)
	}
}

func TestRedactStatus(t *testing.T) {
	const data = "canary"
	st := &control.ClusterStatus{
		Name: "production", KeyPatterns: []string{data}, Backup: &stats.Backup{URL: data, Reason: data},
		Standby: &stats.Standby{URL: data, Problem: data},
	}
	reports := []stats.NodeReport{{
		HotKeys: []stats.HotKey{{Name: data}}, Shards: []stats.Shard{{HotSlot: &stats.HeavySlot{Key: data}}},
		Vitals: stats.Vitals{
			LargestKey: stats.KeySize{Name: data, Bytes: 123}, Import: &stats.Import{Problem: data},
			Spanning: stats.SuggestedPattern{Pattern: data}, Settings: []stats.Setting{{Value: data, Own: data}},
		},
	}}
	RedactStatus(st, reports)
	text, err := json.Marshal([]any{st, reports})
	if err != nil || strings.Contains(string(text), data) || st.Name != "production" ||
		reports[0].Vitals.LargestKey.Bytes != 123 {
		t.Errorf("%s %v", text, err)
	}
	for typ, names := range shownFields {
		for _, name := range names {
			if _, ok := typ.FieldByName(name); !ok {
				t.Errorf("%v has no field %s", typ, name)
			}
		}
	}
}

func TestRedactInfo(t *testing.T) {
	got := redactInfo(map[string]string{
		"errorstat_ERR": "count=1", "errorstat_CANARY": "count=1", "new_field": "canary", "role": "master",
		"used_memory_human": "1.50M",
	})
	want := map[string]string{
		"errorstat_ERR": "count=1", "new_field": stats.HiddenValue, "role": "master", "used_memory_human": "1.50M",
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestRedactStatusKeepsTheCause(t *testing.T) {
	const cause = ": the node does not see the same archive as the others; backup-url must name storage that all " +
		"nodes share, and the archive must not be deleted"
	st := &control.ClusterStatus{Backup: &stats.Backup{Reason: "canary" + cause}}
	RedactStatus(st, nil)
	if st.Backup.Reason != stats.HiddenValue+cause {
		t.Error(st.Backup.Reason)
	}
}

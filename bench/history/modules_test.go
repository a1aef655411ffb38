package history

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
)

func TestRedisModulesHaveNoAnomalies(t *testing.T) {
	t.Parallel()
	h := runWorkloads(t, target.StartRedis8WithModules(t).Addr, ModuleWorkloads(), 4000, faultyConn{})
	for _, a := range h.Check(CheckOptions{}) {
		t.Error(a)
	}
}

func TestRedisTimeSeriesHasNoAnomalies(t *testing.T) {
	t.Parallel()
	h := runWorkloads(t, target.StartRedis8WithModules(t).Addr, SeriesWorkloads(), 4000, faultyConn{})
	for _, a := range h.Check(CheckOptions{}) {
		t.Error(a)
	}
}

func TestSearchHasNoAnomalies(t *testing.T) {
	t.Parallel()
	h := runWorkloads(t, target.Start(t, target.Options{}).Addr, []Workload{Search}, 2000, faultyConn{})
	for _, a := range h.Check(CheckOptions{}) {
		t.Error(a)
	}
}

// TestDefectsInModulesAreDetected makes a node appear defective, by replacing text in some of the requests.
func TestDefectsInModulesAreDetected(t *testing.T) {
	t.Parallel()
	addr := target.Start(t, target.Options{}).Addr
	for name, c := range map[string]struct {
		workload Workload
		from, to string
		want     Kind
	}{
		"a document is reset":         {Documents, "\nNX\r", "\nXX\r", LostWrite},
		"a page is damaged":           {Documents, "rep('x'", "rep('y'", InvalidReply},
		"JSON.MSET omits a key":       {JSONRegisters, "-register:0.0", "-mislaid_:0.0", Torn},
		"BF.ADD is ignored":           {Sketches, "$6\r\nBF.ADD", "$6\r\nEXISTS", LostWrite},
		"CF.ADD is ignored":           {Sketches, "$6\r\nCF.ADD", "$6\r\nEXISTS", LostWrite},
		"TOPK.ADD is ignored":         {Sketches, "$8\r\nTOPK.ADD", "$6\r\nEXISTS", LostWrite},
		"CMS.MERGE is ignored":        {Sketches, "$9\r\nCMS.MERGE", "$6\r\nEXISTS", LostWrite},
		"TDIGEST.MERGE is ignored":    {Sketches, "$13\r\nTDIGEST.MERGE", "$6\r\nEXISTS", LostWrite},
		"CMS.INCRBY is applied twice": {Sketches, "\na\r\n$1\r\n1\r", "\na\r\n$1\r\n2\r", Duplicate},
		"a rule computes nonsense":    {SeriesRegisters, "$3\r\nmax", "$5\r\ncount", Torn},
		"a search misses a write":     {Search, "{group0}", "{group9}", StaleRead},
		"a search misses a claim":     {Search, "{claim}'", "{other}'", InvalidReply},
		"a rule omits samples":        {Labels, "sum\r\n$1\r", "max\r\n$1\r", InvalidReply},
	} {
		t.Run(name, func(t *testing.T) {
			h := runWorkloads(t, addr, []Workload{c.workload}, 500, faultyConn{from: c.from, to: c.to})
			found := h.Check(CheckOptions{})
			if !slices.ContainsFunc(found, func(a Anomaly) bool { return a.Kind == c.want }) {
				t.Errorf("found no %s, but %v", c.want, found)
			}
		})
	}
}

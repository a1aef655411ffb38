package stats

import (
	"slices"
	"testing"
)

// A key with a single sample may have been used only once, so it is hot only if it took much time.
func TestKeyWithOneSampleIsNotHot(t *testing.T) {
	for _, c := range []struct {
		nanos, calls float64
		hot          bool
	}{{1e5, fastSampleRatio, false}, {1e5, 2 * fastSampleRatio, true}, {1e9, timedSampleRatio, true}} {
		var h HotKeys
		h.top.Add([]byte("k"), c.nanos, c.calls)
		for at := range int64(3) {
			h.closeSecond(at)
		}
		keys, _ := h.Between(0, 2)
		if hot := slices.ContainsFunc(keys, func(k HotKey) bool { return k.Name == "k" }); hot != c.hot {
			t.Errorf("%v calls in %v ns: hot is %v", c.calls, c.nanos, hot)
		}
	}
}

package timeseries

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/shard/engine"
)

// applyPolicy gives a new series the rules of ts-compaction-policy, and emits the creation of their destinations. A
// rule is void if its destination exists.
func (c compactor) applyPolicy(key []byte, cfg *engine.TimeSeriesConfig) {
	for _, p := range cfg.Compactions {
		name := fmt.Appendf(nil, "%s_%s_%d", key, p.Func, p.Duration)
		if p.Align != 0 {
			name = fmt.Appendf(name, "_%d", p.Align)
		}
		if c.ruleTo(name) != nil || c.out.Exceeded() {
			continue
		}
		r := newRule(name, p.Func, p.Buckets)
		c.addRule(r)
		options := settings{retention: p.Retention, chunkSize: int32(cfg.ChunkSize), uncompressed: cfg.Uncompressed}
		c.emit(&r, appendLabels(options.append([]byte{createDestination}), policyLabels(c.Labels(), p)))
	}
}

// policyLabels returns the labels of a destination whose source has the given ones.
func policyLabels(source []Label, p engine.Compaction) []Label {
	return append(slices.Clip(source), Label{Name: "aggregation", Value: p.Func.String()},
		Label{Name: "time_bucket", Value: strconv.FormatInt(p.Duration, 10)})
}

// fitsPolicy reports whether the labels leave room for those that the destinations of the policy add.
func (d *definition) fitsPolicy(cfg *engine.TimeSeriesConfig) bool {
	return !slices.ContainsFunc(cfg.Compactions, func(p engine.Compaction) bool {
		labels := policyLabels(d.labels, p)
		return len(labels) > maxLabels || labelsBytes(labels) > maxLabelsBytes
	})
}

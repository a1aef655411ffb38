package timeseries

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// applyPolicy gives a new series the rules of ts-compaction-policy, and emits the creation of their destinations. A
// rule is void if its destination exists.
func (c compactor) applyPolicy(key []byte, cfg *engine.TimeSeriesConfig) {
	for _, p := range cfg.Compactions {
		name := policyKey(key, p)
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

// policyKey returns the key of a destination whose source has the given one.
func policyKey(source []byte, p engine.Compaction) []byte {
	key := fmt.Appendf(nil, "%s_%s_%d", source, p.Func, p.Duration)
	if p.Align != 0 {
		key = fmt.Appendf(key, "_%d", p.Align)
	}
	return key
}

// checkPolicy returns an error if the destinations that the policy gives a new series would exceed a limit.
func (d *definition) checkPolicy(key []byte, cfg *engine.TimeSeriesConfig) reply.Error {
	for _, p := range cfg.Compactions {
		switch labels := policyLabels(d.labels, p); {
		case len(key)+len(policyKey(nil, p)) > MaxLinkBytes:
			return ErrLongLink
		case len(labels) > maxLabels, labelsBytes(labels) > maxLabelsBytes:
			return errTooManyLabels
		}
	}
	return ""
}

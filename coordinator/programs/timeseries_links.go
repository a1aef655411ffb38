package programs

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/generic"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

// This file follows the links between the two ends of a compaction rule; see timeseries.Link.

// tsStep returns a step whose first argument is its key. The lookup counts as neither a hit nor a miss.
func tsStep(t *saga.Tx, name string, args ...[]byte) saga.Step {
	return saga.Step{Cmd: t.Find(name), Args: append([][]byte{engine.InternalLookup}, args...), Key: 1}
}

// hasLink reports whether a step has found the link that it applies to.
func hasLink(step *saga.Step) bool {
	v, _ := reply.Parse(step.Reply)
	return v.Int == 1
}

// seriesLinks holds the links of one series.
type seriesLinks struct {
	key         []byte
	valid, void []timeseries.Link
	isValid     []byte // 1 or 0 for each link, in the series' order
}

func storedLinks(t *saga.Tx, key []byte) ([]timeseries.Link, reply.Error) {
	return timeseries.ParseLinks(t.DoOne(t.Find("~tslinks"), engine.InternalLookup, key))
}

// readLinks reads the links of a series, and asks their other ends whether they are valid.
func readLinks(t *saga.Tx, key []byte) (seriesLinks, reply.Error) {
	stored, err := storedLinks(t, key)
	links, steps := seriesLinks{key: key, isValid: make([]byte, len(stored))}, make([]saga.Step, len(stored))
	if len(stored) == 0 {
		return links, err
	}
	t.Mode().RestartIfInterleaved() // The other calls of a batch might use the other ends.
	for i, l := range stored {
		steps[i] = tsStep(t, "~tshaslink", l.Key, l.Role.Opposite().Arg(), key)
	}
	t.Do(steps)
	for i, l := range stored {
		if hasLink(&steps[i]) {
			links.valid, links.isValid[i] = append(links.valid, l), 1
		} else {
			links.void = append(links.void, l)
		}
	}
	return links, ""
}

func (s *seriesLinks) has(role timeseries.Role) bool {
	return slices.ContainsFunc(s.valid, func(l timeseries.Link) bool { return l.Role == role })
}

func (s *seriesLinks) removeVoid(t *saga.Tx) { t.Do(unlinkSteps(t, s.key, s.void)) }

func unlinkSteps(t *saga.Tx, key []byte, links []timeseries.Link) (steps []saga.Step) {
	for _, l := range links {
		steps = append(steps, tsStep(t, "~tsunlink", key, l.Role.Arg(), l.Key))
	}
	return steps
}

// stepsAfterRename returns the steps that must follow when the value at src has been renamed to dst. They keep the
// rules of a series, and remove its void links, which could otherwise become valid under the new name. It also tells
// downstream servers of the renaming.
func (value copySource) stepsAfterRename(t *saga.Tx, src, dst []byte) (steps []saga.Step) {
	if !value.mayBeSeries() {
		return nil
	}
	links, _ := readLinks(t, src) // An error means that the value is not a series, and so has no links.
	checkLinkedKey(t, dst, len(links.isValid))
	if len(links.isValid) > 0 {
		t.Do([]saga.Step{tsStep(t, "~tsrenaming", src, dst), tsStep(t, "~tssequence", dst)})
	}
	for _, l := range links.valid {
		if bytes.Equal(l.Key, dst) {
			links.void = append(links.void, l)
		} else {
			steps = append(steps, tsStep(t, "~tsrelink", l.Key, l.Role.Opposite().Arg(), src, dst))
		}
	}
	return append(unlinkSteps(t, dst, links.void), steps...)
}

// stepsAfterCopy is like stepsAfterRename for COPY. The copy of a series has no rules.
func (value copySource) stepsAfterCopy(t *saga.Tx, src, dst []byte) []saga.Step {
	if !value.mayBeSeries() {
		return nil
	}
	links, _ := storedLinks(t, src) // An error means that the value is not a series, and so has no links.
	checkLinkedKey(t, dst, len(links))
	return unlinkSteps(t, dst, links)
}

// checkLinkedKey aborts the call if a key is too long for a series with the given number of links.
func checkLinkedKey(t *saga.Tx, key []byte, links int) {
	if links > 0 && len(key) > timeseries.MaxLinkBytes {
		t.AbortAtLimit(timeseries.ErrLongLink)
	}
}

func (value copySource) mayBeSeries() bool {
	if value.image == nil {
		return value.stringSize == 0
	}
	return generic.ImageKind(value.image) == timeseries.Kind
}

const errSourceDenied reply.Error = "NOPERM TSDB: current user doesn't have read permission to the source of a " +
	"compaction rule" + reply.Undone

// latestSamples returns the argument <latest> for the steps that read the given keys. It is empty for a key that is not
// the destination of a rule with an open bucket.
func latestSamples(t *saga.Tx, keys ...[]byte) [][]byte {
	lookups := make([]saga.Step, len(keys))
	for i, key := range keys {
		lookups[i] = tsStep(t, "~tslinks", key)
	}
	t.Do(lookups)
	var reads []saga.Step
	var positions []int
	for i, key := range keys {
		if links, _ := timeseries.ParseLinks(lookups[i].Reply); len(links) > 0 && links[0].Role == timeseries.Source {
			reads, positions = append(reads, tsStep(t, "~tsopenbucket", links[0].Key, key)), append(positions, i)
		}
	}
	t.Do(reads)
	samples := make([][]byte, len(keys))
	for i := range reads {
		v, _ := reply.Parse(reads[i].Reply)
		if len(v.Bulk) > 0 && t.Call.User != nil && !t.Call.User.ScopeOf(t.Cmd).MayRead(reads[i].Args[1]) {
			t.AbortAtLimit(errSourceDenied)
		}
		samples[positions[i]] = v.Bulk
	}
	return samples
}

package dump

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Origin identifies a snapshot. Run names a run: a period of cluster operation that ends when the cluster stops or
// loses data. Sequence orders the snapshots of one run.
type Origin struct {
	Run      string
	Sequence int64
}

// Lineage is the history of a data set, oldest first. It lists the snapshots that were loaded one after another to
// produce the data, followed by the data's own origin. Every node saves in its own directory, so a cluster leaves
// several files behind. Unlike timestamps, lineages can distinguish an outdated file from a file whose data was never
// loaded.
type Lineage []Origin

const (
	// lineageProperty is the auxiliary field of an RDB file that holds its lineage. Redis ignores it.
	lineageProperty = "troupe-lineage"
	// maxLineage is the maximum number of origins in a lineage. It keeps the encoded lineage within 1 KiB.
	maxLineage = 24
)

// ParseLineage parses the result of Lineage.String. It returns nil for an empty or malformed text.
func ParseLineage(text string) (l Lineage) {
	for field := range strings.FieldsSeq(text) {
		run, number, _ := strings.Cut(field, ":")
		sequence, err := strconv.ParseInt(number, 10, 64)
		if err != nil {
			return nil
		}
		l = append(l, Origin{run, sequence})
	}
	return l
}

func (l Lineage) String() string {
	fields := make([]string, len(l))
	for i, o := range l {
		fields[i] = fmt.Sprintf("%s:%d", o.Run, o.Sequence)
	}
	return strings.Join(fields, " ")
}

// Extend returns a copy of l with o appended. If the result would exceed maxLineage, the oldest origins are dropped.
func (l Lineage) Extend(o Origin) Lineage {
	return append(slices.Clone(l[max(0, len(l)-maxLineage+1):]), o)
}

// Supersedes reports whether the data with lineage l makes the other lineage's snapshot outdated. That is the case if
// the data equals that snapshot or descends from it.
func (l Lineage) Supersedes(other Lineage) bool {
	if len(other) == 0 {
		return false
	}
	last := other[len(other)-1]
	return slices.ContainsFunc(l, func(o Origin) bool { return o.Run == last.Run && o.Sequence >= last.Sequence })
}

// ancestors returns the lineage of the snapshot from which the data was loaded. It is empty if there was none.
func (l Lineage) ancestors() Lineage { return l[:max(0, len(l)-1)] }

// related reports whether two lineages have a run in common.
func (l Lineage) related(other Lineage) bool {
	return slices.ContainsFunc(l, func(a Origin) bool {
		return slices.ContainsFunc(other, func(b Origin) bool { return a.Run == b.Run })
	})
}

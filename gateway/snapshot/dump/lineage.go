package dump

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Origin identifies a snapshot. Run names an unbroken period in the life of a cluster, which ends when the cluster
// stops or loses data. Sequence orders the snapshots of one run.
type Origin struct {
	Run      string
	Sequence int64
}

// Lineage is the history of a data set, oldest first: the snapshots that were loaded one after another to produce it,
// followed by its own origin. Every node saves in its own directory, so a cluster leaves several files behind.
// Timestamps cannot distinguish an outdated file from one with data that was never loaded, but lineages can.
type Lineage []Origin

const (
	// lineageProperty is the auxiliary field of an RDB file that holds its lineage. Redis ignores it.
	lineageProperty = "troupe-lineage"
	// maxLineage is the number of origins that a lineage keeps. That many fit in the 1 KiB that rdb.Read retains of a
	// field.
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

// Extend returns a copy of l that ends with o. The oldest origins are dropped beyond maxLineage.
func (l Lineage) Extend(o Origin) Lineage {
	return append(slices.Clone(l[max(0, len(l)-maxLineage+1):]), o)
}

// Supersedes reports whether data with lineage l is the snapshot with the other lineage, or has evolved from it.
func (l Lineage) Supersedes(other Lineage) bool {
	if len(other) == 0 {
		return false
	}
	last := other[len(other)-1]
	return slices.ContainsFunc(l, func(o Origin) bool { return o.Run == last.Run && o.Sequence >= last.Sequence })
}

// related reports whether two lineages have a run in common.
func (l Lineage) related(other Lineage) bool {
	return slices.ContainsFunc(l, func(a Origin) bool {
		return slices.ContainsFunc(other, func(b Origin) bool { return a.Run == b.Run })
	})
}

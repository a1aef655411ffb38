package stats

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
)

// Index describes the part of a search index that covers a node's primary shards. Its JSON field names are a stable
// interface.
type Index struct {
	Name      string `json:"name"` // a result of IndexName
	Documents int64  `json:"documents"`
	Bytes     int64  `json:"bytes"`
	Failures  int64  `json:"failures"` // how often a document could not be indexed
	// Progress is the fraction of the keys that the backfill has visited. It is 1 only if no backfill is running.
	Progress float64 `json:"progress"`
}

// maxIndexNameBytes is the length beyond which IndexName shortens a name.
const maxIndexNameBytes = 100

// IndexName returns a form of an index's name that is safe in a terminal, a label and a field of INFO, and that still
// distinguishes it from other names.
func IndexName(name string) string {
	if len(name) > maxIndexNameBytes {
		name = fmt.Sprintf("%s...%.8x", name[:maxIndexNameBytes], sha256.Sum256([]byte(name)))
	}
	return strings.ReplaceAll(url.QueryEscape(name), "%3A", ":")
}

// SumIndexes combines the nodes' parts of each index, in the order of their names. The progress is that of the slowest
// node.
func SumIndexes(nodes []NodeReport) []Index {
	sums := map[string]Index{}
	for i := range nodes {
		for _, x := range nodes[i].Indexes {
			if sum, ok := sums[x.Name]; ok {
				x.Documents += sum.Documents
				x.Bytes += sum.Bytes
				x.Failures += sum.Failures
				x.Progress = min(x.Progress, sum.Progress)
			}
			sums[x.Name] = x
		}
	}
	return slices.SortedFunc(maps.Values(sums), func(a, b Index) int { return strings.Compare(a.Name, b.Name) })
}

package info

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/keyspace"
)

// sizeFields holds the field name for each kind of value that the keysizes section reports.
var sizeFields = [...]string{
	keyspace.String: "strings_sizes", keyspace.List: "lists_items", keyspace.Set: "sets_items",
	keyspace.SortedSet: "zsets_items", keyspace.Hash: "hashes_items",
}

// keysizesSection reports how many values of each database and type have a size between two powers of two.
func keysizesSection(w *infoReport) {
	for db, sizes := range w.portStats.Sizes {
		if sizes == nil {
			continue
		}
		for kind, name := range sizeFields {
			if bins := formatBins(sizes.Bins(keyspace.Kind(kind))); bins != "" {
				w.field(fmt.Sprintf("db%d_distrib_%s", db, name), bins)
			}
		}
	}
}

// formatBins lists the bins that are not empty, for example "0=1,512=7,1K=2".
func formatBins(bins []int64) string {
	var parts []string
	for bin, count := range bins {
		if count > 0 {
			parts = append(parts, binLabel(bin)+"="+strconv.FormatInt(count, 10))
		}
	}
	return strings.Join(parts, ",")
}

// binLabel returns the smallest size that a bin counts.
func binLabel(bin int) string {
	if bin == 0 {
		return "0"
	}
	exponent := bin - 1
	return strconv.Itoa(1<<(exponent%10)) + [...]string{"", "K", "M", "G"}[exponent/10]
}

package info

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/search/schema"
)

// Indexes describes this node's part of each search index.
func (rp *Reporter) Indexes() (list []stats.Index) {
	for _, x := range rp.Server.Shards.Search.Indexes() {
		list = append(list, stats.Index{
			Name: stats.IndexName(x.Name), Documents: int64(x.Documents), Bytes: x.Bytes,
			Failures: int64(x.Failures.Count()), Progress: x.Progress(),
		})
	}
	return list
}

// writeIndexFields writes one field for each search index.
func writeIndexFields(w *infoReport) {
	for i, x := range w.node.Indexes() {
		w.field(fmt.Sprint("troupe_index", i),
			fmt.Sprintf("name=%s,documents=%d,bytes=%d,failures=%d,percent_indexed=%d",
				x.Name, x.Documents, x.Bytes, x.Failures, int(100*x.Progress)))
	}
}

// The following sections have the names and formats of RediSearch, and describe the shards that this node serves.

func searchIndexesSection(w *infoReport) {
	indexes, indexing := w.srv.Shards.Search.Indexes(), 0
	for _, x := range indexes {
		indexing += min(x.Backfills, 1)
	}
	w.fields("search_number_of_indexes", len(indexes), "search_number_of_active_indexes_indexing", indexing)
}

func searchMemorySection(w *infoReport) {
	var total, largest int64
	for _, x := range w.srv.Shards.Search.Indexes() {
		total, largest = total+x.Bytes, max(largest, x.Bytes)
	}
	w.fields("search_used_memory_indexes", total, "search_largest_memory_index", largest)
}

func searchErrorsSection(w *infoReport) {
	var total, most int
	for _, x := range w.srv.Shards.Search.Indexes() {
		total, most = total+x.Failures.Count(), max(most, x.Failures.Count())
	}
	w.fields("search_errors_indexing_failures", total, "search_errors_for_index_with_max_failures", most)
}

func searchFieldsSection(w *infoReport) {
	byType := map[schema.Type]fieldCounts{}
	for _, x := range w.srv.Shards.Search.Indexes() {
		for i := range x.Fields {
			f := &x.Fields[i]
			byType[f.Type] = byType[f.Type].with(f, x.Failures.CountIn(i))
		}
	}
	for _, t := range slices.Sorted(maps.Keys(byType)) {
		w.field("search_fields_"+strings.ToLower(t.String()), byType[t].format(t.String()))
	}
}

var fieldOptions = [...]struct {
	name  string
	isSet func(*schema.Field) bool
}{
	{"Sortable", func(f *schema.Field) bool { return f.Sortable }},
	{"NoIndex", func(f *schema.Field) bool { return f.NoIndex }},
	{"CaseSensitive", func(f *schema.Field) bool { return f.CaseSensitive }},
	{"Flat", func(f *schema.Field) bool { return f.Type == schema.Vector && f.Vector.Algorithm == schema.Flat }},
	{"HNSW", func(f *schema.Field) bool { return f.Vector.Algorithm != schema.Flat }},
}

// fieldCounts describes the fields of one type in all schemas.
type fieldCounts struct {
	fields, failures int
	withOption       [len(fieldOptions)]int
}

func (c fieldCounts) with(f *schema.Field, failures int) fieldCounts {
	c.fields++
	c.failures += failures
	for i, option := range fieldOptions {
		if option.isSet(f) {
			c.withOption[i]++
		}
	}
	return c
}

func (c fieldCounts) format(typeName string) string {
	text := fmt.Appendf(nil, "%c%s=%d", typeName[0], strings.ToLower(typeName[1:]), c.fields)
	for i, n := range c.withOption {
		if n > 0 {
			text = fmt.Appendf(text, ",%s=%d", fieldOptions[i].name, n)
		}
	}
	return fmt.Sprintf("%s,IndexErrors=%d", text, c.failures)
}

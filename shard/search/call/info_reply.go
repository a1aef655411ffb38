package call

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/schema"
)

// Write writes the reply of FT.INFO. Clients parse it by position, so it has every top-level entry of RediSearch. Those
// that describe a mechanism that Troupe lacks, such as garbage collection, are zero.
func (in *Info) Write(out *reply.Writer, def *schema.Index, settings *Settings) {
	var attributes, statistics list
	for i := range def.Fields {
		f := &def.Fields[i]
		attributes = append(attributes, describeField(f, out.Resp3()))
		statistics = append(statistics,
			entries{"identifier", f.Path, "attribute", f.Name, "Index Errors", in.Failures.field(i).describe()})
	}
	e := entries{
		"index_name", def.Name,
		"index_options", listOf(def.Flags()),
		"index_definition", describeDefinition(def),
		"attributes", attributes,
	}
	e = slices.Concat(e, in.describeSize(), in.describeActivity(settings))
	e.addIf(def.StopWords != nil, "stopwords_list", bulkList(def.StopWords))
	e = append(e,
		"dialect_stats", entries{"dialect_1", 0, "dialect_2", 0, "dialect_3", 0, "dialect_4", 0},
		"Index Errors", append(in.Failures.total.describe(), "background indexing status", "OK"),
		"field statistics", statistics,
	)
	e.addIf(in.Size.Unlinked > 0, "unlinked_vectors", in.Size.Unlinked)
	writeInfo(out, e)
}

func describeDefinition(def *schema.Index) entries {
	e := entries{"key_type", def.KeyType(), "prefixes", listOf(def.Prefixes)}
	e.addIf(def.Filter.Text != "", "filter", def.Filter.Text)
	e.addIf(def.Language != schema.DefaultLanguage, "default_language", def.Language)
	e.addIf(def.LanguageField != nil, "language_field", def.LanguageField)
	e.addIf(def.Score != 0, "default_score", def.Score)
	e.addIf(def.ScoreField != nil, "score_field", def.ScoreField)
	e.addIf(def.PayloadField != nil, "payload_field", def.PayloadField)
	return append(e, "indexes_all", "false")
}

func describeField(f *schema.Field, resp3 bool) any {
	e := entries{"identifier", f.Path, "attribute", f.Name, "type", f.Type}
	e.addIf(f.Type == schema.Text, "WEIGHT", f.Weight)
	e.addIf(f.Type == schema.Tag, "SEPARATOR", strings.Trim(string([]byte{f.Separator}), "\x00"))
	e.addIf(f.Type == schema.Vector, describeVector(&f.Vector)...)
	e.addIf(f.Type == schema.Shape, "coord_system", f.System)
	var flags entries
	flags.addIf(f.CaseSensitive, "CASESENSITIVE")
	flags.addIf(f.Sortable, "SORTABLE")
	flags.addIf(f.Unnormalized, "UNF")
	flags.addIf(f.NoStem, "NOSTEM")
	flags.addIf(f.NoIndex, "NOINDEX")
	flags.addIf(f.WithSuffixTrie, "WITHSUFFIXTRIE")
	flags.addIf(f.IndexEmpty, "INDEXEMPTY")
	flags.addIf(f.IndexMissing, "INDEXMISSING")
	if resp3 {
		return append(e, "flags", list(flags))
	}
	return list(append(e, flags...))
}

const defaultTrainingThreshold = 10240

func describeVector(v *schema.VectorOptions) entries {
	e := entries{
		"algorithm", v.Algorithm, "data_type", v.ElementName(), "dim", v.Dim, "distance_metric", v.MetricName(),
	}
	e.addIf(v.Algorithm == schema.HNSW, "M", v.M, "ef_construction", v.EFConstruction)
	e.addIf(v.Algorithm == schema.Vamana, "graph_max_degree", v.MaxDegree, "construction_window_size", v.EFConstruction,
		"compression", cmp.Or(v.Compression, "NO_COMPRESSION"))
	e.addIf(v.Compression != "", "training_threshold", cmp.Or(v.TrainingThreshold, defaultTrainingThreshold))
	e.addIf(v.ReducesDim(), "reduced_dim", cmp.Or(v.ReducedDim, v.Dim/2))
	return e
}

func (in *Info) describeSize() entries {
	const mb = 1 << 20
	s := &in.Size
	return entries{
		"num_docs", in.Documents,
		"max_doc_id", in.Documents,
		"num_terms", s.Terms,
		"num_records", s.Postings + s.Vectors,
		"inverted_sz_mb", ratio(s.PostingBytes, mb),
		"vector_index_sz_mb", ratio(s.VectorBytes, mb),
		"total_inverted_index_blocks", 0,
		"offset_vectors_sz_mb", 0.0,
		"doc_table_size_mb", ratio(s.EntryBytes, mb),
		"sortable_values_size_mb", ratio(s.ColumnBytes, mb),
		"key_table_size_mb", 0.0,
		"tag_overhead_sz_mb", 0.0,
		"text_overhead_sz_mb", ratio(s.TermBytes, mb),
		"total_index_memory_sz_mb", ratio(s.Bytes(), mb),
		"geoshapes_sz_mb", ratio(s.ShapeBytes, mb),
		"records_per_doc_avg", ratio(s.Postings, s.Entries),
		"bytes_per_record_avg", ratio(s.PostingBytes, s.Postings),
		"offsets_per_term_avg", ratio(s.Positions, s.Postings),
		"offset_bits_per_record_avg", ratio(0, s.Positions),
	}
}

func ratio(a, b int) float64 { return float64(a) / float64(b) }

func (in *Info) describeActivity(settings *Settings) entries {
	return entries{
		"hash_indexing_failures", in.Failures.Count(),
		"total_indexing_time", 0.0,
		"indexing", min(in.Backfills+in.Altering, 1),
		"percent_indexed", in.Progress(),
		"number_of_uses", in.Queries,
		"cleaning", 0,
		"gc_stats", entries{
			"bytes_collected", 0.0, "total_ms_run", 0.0, "total_cycles", 0.0, "average_cycle_time_ms", ratio(0, 0),
			"last_run_time_ms", 0.0, "gc_numeric_trees_missed", 0.0, "gc_blocks_denied", 0.0,
		},
		"cursor_stats", entries{
			"global_idle", in.AllCursors, "global_total", in.AllCursors, "index_capacity", settings.MaxCursors,
			"index_total", in.Cursors,
		},
	}
}

func (f *failure) describe() entries {
	reason, key := f.reason, f.key
	if f.count == 0 {
		reason, key = "N/A", "N/A"
	}
	return entries{"indexing failures", f.count, "last indexing error", reason, "last indexing error key", []byte(key)}
}

// These are the aggregates in the reply.
type (
	entries  []any // names and values, which alternate
	list     []any
	bulkList []string
)

func (e *entries) addIf(condition bool, values ...any) {
	if condition {
		*e = append(*e, values...)
	}
}

func listOf[T string | []byte](words []T) (l list) {
	for _, word := range words {
		l = append(l, string(word))
	}
	return l
}

// writeInfo writes a value. Text becomes a simple string, unless it has a line break or is given as bytes.
func writeInfo(out *reply.Writer, value any) {
	var children []any
	switch v := value.(type) {
	case entries:
		out.Map(len(v) / 2)
		children = v
	case list:
		out.Array(len(v))
		children = v
	case bulkList:
		out.Array(len(v))
		for _, word := range v {
			out.BulkString(word)
		}
	case int:
		out.Int(int64(v))
	case float64:
		out.Double(v)
	case []byte:
		out.Bulk(v)
	default:
		if text := fmt.Sprint(v); strings.ContainsAny(text, "\r\n") {
			out.BulkString(text)
		} else {
			out.Simple(text)
		}
	}
	for _, child := range children {
		writeInfo(out, child)
	}
}

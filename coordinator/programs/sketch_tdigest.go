package programs

import (
	"cmp"
	"iter"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sketch"
	"github.com/troupedb/troupe/shard/types/tdigest"
)

var tdigestMergeSpec = command.Spec{
	Name:       "tdigest.merge",
	Number:     836,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.0",
	Summary:    "Adds the observations of t-digests to a destination key",
	Complexity: "O(N*C log C) for N sources and a compression of C",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module | command.MovableKeys,
	ACL:        command.CatWrite | command.CatTDigest,
	Keys:       sketchMergeKeys,
	Route:      command.RouteSaga,
	Args: []command.Arg{
		{Name: "destination-key", Type: command.ArgKey},
		{Name: "numkeys", Type: command.ArgInteger},
		{Name: "source-key", Type: command.ArgKey, KeySpec: 1, Multiple: true},
		tdigest.CompressionArg,
		{Name: "override", Type: command.ArgPureToken, Token: "OVERRIDE", Optional: true},
	},
}

const (
	errDigestNumKeys reply.Error = "ERR T-Digest: error parsing numkeys"
	errDigestNoKeys  reply.Error = "ERR T-Digest: numkeys needs to be a positive integer"
)

// maxSortedCentroids limits the work of TDIGEST.MERGE. It allows over 20,000 sources with the default compression.
const maxSortedCentroids = 1 << 24

// digestMerge holds the arguments of TDIGEST.MERGE.
type digestMerge struct {
	keys        [][]byte
	compression int  // 0 if the option is absent
	override    bool // the destination's own observations are dropped
}

// parseDigestMerge ignores unknown options if there is also a known one, as RedisBloom does.
func parseDigestMerge(t *saga.Tx) (m digestMerge, err reply.Error) {
	n, ok := num.ParseInt(t.Args[2])
	rest := t.Args[3:]
	switch {
	case !ok:
		return m, errDigestNumKeys
	case n < 1:
		return m, errDigestNoKeys
	case int(n) > len(rest):
		return m, reply.WrongArity(t.Cmd.FullName)
	}
	options := rest[n:]
	m.keys, m.override = rest[:n], keywordIndex(options, "OVERRIDE") >= 0
	switch at := keywordIndex(options, "COMPRESSION"); {
	case at >= 0 && at+1 == len(options):
		err = reply.WrongArity(t.Cmd.FullName)
	case at >= 0:
		m.compression, err = tdigest.ParseCompression(options[at+1])
	case len(options) > 0 && !m.override:
		err = tdigest.ErrKeyword
	}
	return m, err
}

func tdigestMerge(t *saga.Tx) reply.Error {
	m, syntaxErr := parseDigestMerge(t)
	dst, sources := openSketches(t, m.keys, tdigest.Kind, tdigest.ErrNoKey)
	switch {
	case dst.err == reply.ErrWrongType:
		return dst.err
	case syntaxErr != "":
		return syntaxErr
	case dst.err == "" && !m.override:
		sources = slices.Insert(sources, 0, dst)
		m.compression = cmp.Or(m.compression, centroid.DecodeHeader(dst.head).Compression)
	}
	result, err := mergeDigests(t, sources, m.compression)
	if err != "" {
		return err
	}
	replaced, _ := reply.Parse(runTransient(t, tdigest.ReplaceStep, nil, dst.key, intArg(result.Compression)))
	if replaced.IsError() {
		return reply.Error(replaced.Bulk)
	}
	encoded := make([]byte, result.UsedBytes())
	result.Encode(encoded)
	writeSketch(t, dst.key, encoded)
	return ""
}

// mergeDigests merges the sources in order. If compression is 0, the result has the highest of their compressions.
func mergeDigests(t *saga.Tx, sources []*storedSketch, compression int) (*centroid.Digest, reply.Error) {
	var highest, centroids int
	for _, source := range sources {
		if source.err != "" {
			return nil, source.err
		}
		h := centroid.DecodeHeader(source.head)
		highest, centroids = max(highest, h.Compression), centroids+h.Len
	}
	compression = cmp.Or(compression, highest)
	sorted := centroids + len(sources)*min(centroids, compression) // The result is compressed once for each source.
	switch {
	case compression > centroid.MaxCompression:
		return nil, tdigest.CompressionLimitError(tdigest.ErrResultTooLarge, compression)
	case sorted > maxSortedCentroids:
		return nil, sketch.ErrTooMuchWork
	}
	t.Mode().RestartIfLarge(sorted)
	result := &centroid.Digest{Header: centroid.Empty(compression)}
	for source := range readDigests(t, sources) {
		if !result.Merge(source) {
			return nil, tdigest.ErrOverflow
		}
	}
	return result, ""
}

// readDigests yields each source in compressed form. It reads and sorts a repeated source only once.
func readDigests(t *saga.Tx, sources []*storedSketch) iter.Seq[*centroid.Digest] {
	return func(yield func(*centroid.Digest) bool) {
		uses, repeated := map[*storedSketch]int{}, map[*storedSketch]*centroid.Digest{}
		for _, source := range sources {
			uses[source]++
		}
		var scratch centroid.Digest
		for _, source := range sources {
			d := repeated[source]
			if d == nil {
				h := centroid.DecodeHeader(source.head)
				d = &scratch
				d.Decode(source.prefix(t, h.UsedBytes()))
				d.Compress()
				if uses[source] > 1 {
					repeated[source] = &centroid.Digest{Header: d.Header, Centroids: slices.Clone(d.Centroids)}
				}
			}
			if !yield(d) {
				return
			}
		}
	}
}

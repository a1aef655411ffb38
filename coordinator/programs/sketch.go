package programs

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/data/countmin"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var sketchCommands = []saga.Command{
	{Spec: &cmsMergeSpec, Run: replyOKOrError(cmsMerge)},
	{Spec: &tdigestMergeSpec, Run: replyOKOrError(tdigestMerge)},
}

// RedisBloom declares only the first key of CMS.MERGE. Troupe declares all, so that they are locked and ACLs apply.
var sketchMergeKeys = []command.KeySpec{sketch.WriteKey[0], {
	Access: command.RO | command.Access, Begin: command.Begin{Index: 2},
	Find: command.Find{ByCount: true, First: 1, Step: 1},
}}

func replyOKOrError(run func(t *saga.Tx) reply.Error) saga.Program {
	return func(t *saga.Tx) {
		if err := run(t); err != "" {
			t.Out.Error(err)
		} else {
			t.Out.OK()
		}
	}
}

// keywordIndex returns the position of the first argument that equals keyword in any case, or -1.
func keywordIndex(args [][]byte, keyword string) int {
	return slices.IndexFunc(args, func(arg []byte) bool { return engine.IsKeyword(arg, keyword) })
}

// storedSketch is the destination or a source of a merge.
type storedSketch struct {
	key  []byte
	err  reply.Error // set if the key is missing or holds another type
	size int         // of the whole value, in bytes
	head []byte      // the start of the value, which includes its header
}

// openSketches looks up the destination, which is argument 1, and the source keys in one round. That round also reads
// as much of each value as the chunk limits allow. missing is the error for a key that does not exist.
func openSketches(
	t *saga.Tx, keys [][]byte, kind keyspace.Kind, missing reply.Error,
) (dst *storedSketch, sources []*storedSketch) {
	t.Mode().RestartIfLarge(len(keys))
	distinct, limits := distinctKeys(slices.Concat(t.Args[1:2], keys)), t.Env().Chunks
	share := min(limits.BytesPerStep, limits.MaxInlineBytes/len(distinct))
	kindArg, headArg := intArg(int(kind)), intArg(max(share, countmin.HeaderBytes, centroid.HeaderBytes))
	open, steps := t.Find(sketch.OpenStep), t.Steps(len(distinct))
	for i, key := range distinct {
		steps[i] = saga.Step{Cmd: open, Args: t.StepArgs(nil, key, kindArg, headArg), Key: 1}
	}
	t.Do(steps)
	opened := make(map[string]*storedSketch, len(distinct))
	for i, key := range distinct {
		opened[string(key)] = parseStoredSketch(key, steps[i].Reply, missing)
	}
	for _, key := range keys {
		sources = append(sources, opened[string(key)])
	}
	return opened[string(t.Args[1])], sources
}

func parseStoredSketch(key, resp []byte, missing reply.Error) *storedSketch {
	switch v, rest := reply.Parse(resp); {
	case v.IsError():
		return &storedSketch{key: key, err: reply.Error(v.Bulk)}
	case v.Null():
		return &storedSketch{key: key, err: missing}
	default:
		size, rest := reply.Parse(rest)
		head, _ := reply.Parse(rest)
		return &storedSketch{key: key, size: int(size.Int), head: head.Bulk}
	}
}

// chunk returns the bytes [from, to) of the value. The result is valid until the next step.
func (s *storedSketch) chunk(t *saga.Tx, from, to int) []byte {
	if to <= len(s.head) {
		return s.head[from:to]
	}
	v, _ := reply.Parse(runTransient(t, "~getchunk", nil, s.key, intArg(from), intArg(to)))
	return v.Bulk
}

// prefix returns at least the first n bytes of the value.
func (s *storedSketch) prefix(t *saga.Tx, n int) []byte {
	b := slices.Clip(s.head)
	for len(b) < n {
		b = append(b, s.chunk(t, len(b), min(len(b)+t.Env().Chunks.BytesPerStep, n))...)
	}
	return b
}

// writeSketch overwrites the start of the key's value with content, one chunk at a time.
func writeSketch(t *saga.Tx, key, content []byte) {
	for from, to := 0, 0; from < len(content); from = to {
		to = min(from+t.Env().Chunks.BytesPerStep, len(content))
		storeChunk(t, t.DB, sketch.WriteStep, nil, key, intArg(from), content[from:to], intArg(len(content)-to))
	}
}

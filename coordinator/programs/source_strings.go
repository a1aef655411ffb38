package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/reply"
)

// sourceStrings holds the strings that a program reads.
type sourceStrings struct {
	values  [][]byte // in the order of the keys; nil for a source that is in large
	large   []largeSource
	longest int
}

// largeSource is a source that was too long for a step's reply.
type largeSource struct {
	largeString
	index int // its position in sourceStrings.values
}

func (src *sourceStrings) release() {
	for i := range src.large {
		src.large[i].release()
	}
}

// load fills in the values of the large sources. The program must defer a call of release first.
func (src *sourceStrings) load(t *saga.Tx) {
	for i := range src.large {
		s := &src.large[i]
		restartIfSlow(t, s.size)
		s.tryPin(t)
		if s.pinned {
			src.values[s.index] = s.bytes
			continue
		}
		t.Reserve(s.size)
		value, perStep := make([]byte, s.size), t.Env().Chunks.BytesPerStep
		for from, mark := 0, t.Mark(); from < s.size; from += perStep {
			copy(value[from:], s.chunk(t, from, min(from+perStep, s.size)))
			t.DropReplies(mark)
		}
		src.values[s.index] = value
	}
}

// chunkEnd returns the end of the chunks that start at from. The sources that are not pinned and reach that far share
// one step's worth of bytes.
func (src *sourceStrings) chunkEnd(t *saga.Tx, from int) int {
	fetched := 0
	for i := range src.large {
		if s := &src.large[i]; !s.pinned && from < s.size {
			fetched++
		}
	}
	if fetched == 0 {
		return src.longest
	}
	const minChunkBytes = 4 << 10
	perStep := t.Env().Chunks.BytesPerStep
	return min(from+max(perStep/fetched, min(perStep, minChunkBytes)), src.longest)
}

// chunks returns the part of each source that lies within [from, to). The result is valid until the program drops its
// replies.
func (src *sourceStrings) chunks(t *saga.Tx, from, to int) [][]byte {
	chunks := make([][]byte, len(src.values))
	for i, value := range src.values {
		chunks[i] = value[min(from, len(value)):min(to, len(value))]
	}
	var steps []saga.Step
	var indexes []int
	for i := range src.large {
		switch s := &src.large[i]; {
		case from >= s.size:
		case s.pinned:
			chunks[s.index] = s.bytes[from:min(to, s.size)]
		default:
			steps, indexes = append(steps, s.chunkStep(t, from, min(to, s.size))), append(indexes, s.index)
		}
	}
	t.Do(steps)
	for i, index := range indexes {
		v, _ := reply.Parse(steps[i].Reply)
		chunks[index] = v.Bulk
	}
	return chunks
}

// readSources reads the string at each key, or only its length if it is large. It returns false if a key holds
// another type.
func readSources(t *saga.Tx, keys [][]byte) (sources sourceStrings, ok bool) {
	getString := t.Find("~getstring")
	steps := t.Steps(len(keys))
	n := len(keys)
	lists := make([][]byte, 5*n) // one allocation for the values, the borrowed views and the steps' arguments
	values, borrowed, args := lists[:n:n], lists[n:n:2*n], lists[2*n:]
	arity, limit := 2, []byte(nil)
	if t.Mode().Coordinated() { // An inline program borrows the strings.
		arity, limit = 3, intArg(maxReplyString(t, n))
	}
	for i := range steps {
		args[3*i+1], args[3*i+2] = keys[i], limit
		steps[i].Cmd, steps[i].Args, steps[i].Key = getString, args[3*i:3*i+arity:3*i+arity], 1
	}
	t.DoIn(&reply.Writer{Proto: reply.RESP2, Borrowed: &borrowed}, steps)
	sources.values = values
	for i := range steps {
		if len(steps[i].Reply) == 0 { // the shard returned a view of the string instead of a reply
			values[i], borrowed = borrowed[0], borrowed[1:]
			sources.longest = max(sources.longest, len(values[i]))
			continue
		}
		switch v, _ := reply.Parse(steps[i].Reply); {
		case v.IsError():
			return sources, false
		case v.Kind == ':':
			sources.large = append(sources.large, largeSource{largeString{key: keys[i], size: int(v.Int)}, i})
			sources.longest = max(sources.longest, int(v.Int))
		default:
			values[i], sources.longest = v.Bulk, max(sources.longest, len(v.Bulk))
		}
	}
	return sources, true
}

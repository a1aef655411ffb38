package programs

import (
	"crypto/subtle"
	"encoding/binary"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var bitmapCommands = []saga.Command{{Spec: &bitopSpec, Run: bitop}}

var bitopSpec = command.Spec{
	Name:       "bitop",
	Number:     7,
	Group:      command.GroupBitmap,
	Since:      "2.6.0",
	Summary:    "Computes the bitwise AND, OR, XOR or NOT of strings and stores the result",
	Complexity: "O(N), where N is the length of the longest string",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatBitmap,
	Keys: []command.KeySpec{
		{Access: command.OW | command.Update, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 3}, Find: command.Find{Last: -1, Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "operation", Type: command.ArgString},
		{Name: "destkey", Type: command.ArgKey},
		{Name: "key", Type: command.ArgKey, KeySpec: 1, Multiple: true},
	},
}

const errBitopNot reply.Error = "ERR BITOP NOT must be called with a single source key."

// bitFold combines one more source into result, which is as long as the longest source. A shorter source is treated as
// if it were padded with zeros.
type bitFold func(result, source []byte)

// foldBlock is the number of result bytes computed at a time, chosen so that they stay in the L1 cache.
const foldBlock = 4 << 10

// apply folds all sources into result. It reorders sources.
func (fold bitFold) apply(result []byte, sources [][]byte) {
	slices.SortFunc(sources, func(a, b []byte) int { return len(b) - len(a) })
	for from := 0; from < len(result); from += foldBlock {
		part := func(b []byte) []byte { return b[min(from, len(b)):min(from+foldBlock, len(b))] }
		block := part(result)
		clear(block[copy(block, part(sources[0])):])
		for _, s := range sources[1:] {
			fold(block, part(s))
			if len(s) <= from {
				break // the remaining sources have ended too, and folding zeros again changes nothing
			}
		}
	}
}

func bitop(t *saga.Tx) {
	var fold bitFold
	negate, occurrences := false, func(int) int { return 1 }
	switch op := t.Args[1]; {
	case engine.IsKeyword(op, "AND"):
		fold = foldAnd
	case engine.IsKeyword(op, "OR"):
		fold = foldOr
	case engine.IsKeyword(op, "XOR"):
		fold = foldXor
		occurrences = func(n int) int { return 2 - n%2 } // pairs cancel out, but still count for the length
	case engine.IsKeyword(op, "NOT"):
		negate = true
	default:
		t.Out.Error(reply.ErrSyntax)
		return
	}
	if negate && len(t.Args) != 4 {
		t.Out.Error(errBitopNot)
		return
	}
	sources, longest, ok := readSources(t, reduceRepeats(t.Args[3:], occurrences))
	if !ok {
		return
	}
	t.Mode().RestartIfLarge(longest * len(sources) / bytesPerElementCost)
	if longest == 0 {
		t.DoAtPrepare([]saga.Step{{Cmd: t.Find("~del"), Args: [][]byte{nil, t.Args[2]}, Key: 1}})
		t.Out.Int(0)
		return
	}
	var result []byte
	// A coordinated saga stores the result after this function returns.
	if longest < data.MinExtentSize || t.Mode().Coordinated() {
		result = make([]byte, longest)
	} else {
		extent := data.NewExtent(longest)
		defer extent.Withdraw()
		result = extent.Offer(extent.Bytes()[:longest])
	}
	// For NOT, fold is nil. It is never called, because there is only one source.
	fold.apply(result, sources)
	if negate {
		for i := range result {
			result[i] = ^result[i]
		}
	}
	t.DoAtPrepare([]saga.Step{{Cmd: t.Find("~setrawstring"), Args: [][]byte{nil, t.Args[2], result}, Key: 1}})
	t.Out.Int(int64(longest))
}

// bytesPerElementCost is the number of bytes that can be combined in the time it takes to store one set element.
const bytesPerElementCost = 1 << 10

// readSources returns the string value of each key and the length of the longest. If a key holds another type, it
// writes the error for the first such key.
func readSources(t *saga.Tx, keys [][]byte) (sources [][]byte, longest int, ok bool) {
	getString := t.Find("~getstring")
	steps := t.Steps(len(keys))
	for i := range steps {
		steps[i].Cmd, steps[i].Args, steps[i].Key = getString, [][]byte{nil, keys[i]}, 1
	}
	var borrowed [][]byte
	t.DoIn(&reply.Writer{Proto: reply.RESP2, Borrowed: &borrowed}, steps)
	sources = make([][]byte, len(steps))
	for i := range steps {
		if len(steps[i].Reply) == 0 { // the shard returned a view of a large string instead of a reply
			sources[i], borrowed = borrowed[0], borrowed[1:]
			longest = max(longest, len(sources[i]))
			continue
		}
		v, _ := reply.Parse(steps[i].Reply)
		if v.IsError() {
			t.Out.Error(reply.Error(v.Bulk))
			return nil, 0, false
		}
		sources[i] = v.Bulk
		longest = max(longest, len(v.Bulk))
	}
	return sources, longest, true
}

func foldAnd(result, source []byte) {
	clear(result[len(source):])
	result = result[:len(source)]
	le := binary.LittleEndian
	for len(source) >= 32 {
		r, s := result[:32], source[:32]
		le.PutUint64(r, le.Uint64(r)&le.Uint64(s))
		le.PutUint64(r[8:], le.Uint64(r[8:])&le.Uint64(s[8:]))
		le.PutUint64(r[16:], le.Uint64(r[16:])&le.Uint64(s[16:]))
		le.PutUint64(r[24:], le.Uint64(r[24:])&le.Uint64(s[24:]))
		result, source = result[32:], source[32:]
	}
	for i, b := range source {
		result[i] &= b
	}
}

func foldOr(result, source []byte) {
	le := binary.LittleEndian
	for len(source) >= 32 {
		r, s := result[:32], source[:32]
		le.PutUint64(r, le.Uint64(r)|le.Uint64(s))
		le.PutUint64(r[8:], le.Uint64(r[8:])|le.Uint64(s[8:]))
		le.PutUint64(r[16:], le.Uint64(r[16:])|le.Uint64(s[16:]))
		le.PutUint64(r[24:], le.Uint64(r[24:])|le.Uint64(s[24:]))
		result, source = result[32:], source[32:]
	}
	for i, b := range source {
		result[i] |= b
	}
}

func foldXor(result, source []byte) { subtle.XORBytes(result, result, source) }

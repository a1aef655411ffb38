package programs

import (
	"crypto/subtle"
	"encoding/binary"
	"math"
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
	Summary:    "Combines strings bit by bit and stores the result",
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
		{Name: "operation", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "and", Type: command.ArgPureToken, Token: "AND"},
			{Name: "or", Type: command.ArgPureToken, Token: "OR"},
			{Name: "xor", Type: command.ArgPureToken, Token: "XOR"},
			{Name: "not", Type: command.ArgPureToken, Token: "NOT"},
			{Name: "diff", Type: command.ArgPureToken, Token: "DIFF"},
			{Name: "diff1", Type: command.ArgPureToken, Token: "DIFF1"},
			{Name: "andor", Type: command.ArgPureToken, Token: "ANDOR"},
			{Name: "one", Type: command.ArgPureToken, Token: "ONE"},
		}},
		{Name: "destkey", Type: command.ArgKey},
		{Name: "key", Type: command.ArgKey, KeySpec: 1, Multiple: true},
	},
}

const errBitopNot reply.Error = "ERR BITOP NOT must be called with a single source key."

// bitOperation is an operation of BITOP.
type bitOperation struct {
	name string
	// compute fills result, which is as long as the longest source. It may reorder sources.
	compute func(result []byte, sources [][]byte)
	// occurrences returns how often a source that is named n times must be read to get the same result.
	occurrences func(n int) int
	// contrastsFirst is set if the operation combines the first source with the union of the others.
	contrastsFirst bool
}

var bitOperations = []bitOperation{
	{name: "AND", compute: bitFold(foldAnd).apply, occurrences: once},
	{name: "OR", compute: bitFold(foldOr).apply, occurrences: once},
	// Pairs cancel out, but still count for the length.
	{name: "XOR", compute: bitFold(foldXor).apply, occurrences: func(n int) int { return 2 - n%2 }},
	{name: "NOT", compute: negate, occurrences: once},
	{name: "DIFF", compute: contrast(0, math.MaxUint64), occurrences: atMostTwice, contrastsFirst: true},
	{name: "DIFF1", compute: contrast(math.MaxUint64, 0), occurrences: atMostTwice, contrastsFirst: true},
	{name: "ANDOR", compute: contrast(0, 0), occurrences: atMostTwice, contrastsFirst: true},
	{name: "ONE", compute: exactlyOne, occurrences: atMostTwice},
}

func once(int) int { return 1 }

func atMostTwice(n int) int { return min(n, 2) }

// parseBitOperation returns the operation of a BITOP, or nil after writing the error reply.
func parseBitOperation(t *saga.Tx) *bitOperation {
	i := slices.IndexFunc(bitOperations, func(op bitOperation) bool { return engine.IsKeyword(t.Args[1], op.name) })
	switch single := len(t.Args) == 4; {
	case i < 0:
		t.Out.Error(reply.ErrSyntax)
	case bitOperations[i].name == "NOT" && !single:
		t.Out.Error(errBitopNot)
	case bitOperations[i].contrastsFirst && single:
		t.Out.Error(reply.Error("ERR BITOP " + bitOperations[i].name +
			" must be called with at least two source keys."))
	default:
		return &bitOperations[i]
	}
	return nil
}

func negate(result []byte, sources [][]byte) {
	for i, b := range sources[0] {
		result[i] = ^b
	}
}

// contrast returns the operation that computes the AND of the first source and the union of the others, after XORing
// each of the two with a mask.
func contrast(firstMask, othersMask uint64) func(result []byte, sources [][]byte) {
	return func(result []byte, sources [][]byte) {
		bitFold(foldOr).apply(result, sources[1:])
		first, le := sources[0], binary.LittleEndian
		for ; len(first) >= 8; first, result = first[8:], result[8:] {
			le.PutUint64(result, (le.Uint64(first)^firstMask)&(le.Uint64(result)^othersMask))
		}
		for i, b := range first {
			result[i] = (b ^ byte(firstMask)) & (result[i] ^ byte(othersMask))
		}
		if firstMask == 0 { // beyond its end, the first source is all zeros
			clear(result[len(first):])
		}
	}
}

// exactlyOne sets the bits that are set in exactly one source.
func exactlyOne(result []byte, sources [][]byte) {
	sortLongestFirst(sources)
	var several [foldBlock]byte // the bits of the block that are set in more than one source
	le := binary.LittleEndian
	for from := 0; from < len(result); from += foldBlock {
		block := blockOf(result, from)
		clear(block)
		clear(several[:len(block)])
		for _, source := range sources {
			if len(source) <= from {
				break
			}
			one, many, s := block, several[:], blockOf(source, from)
			for ; len(s) >= 8; one, many, s = one[8:], many[8:], s[8:] {
				repeated := le.Uint64(many) | le.Uint64(one)&le.Uint64(s)
				le.PutUint64(many, repeated)
				le.PutUint64(one, (le.Uint64(one)|le.Uint64(s))&^repeated)
			}
			for i, b := range s {
				many[i] |= one[i] & b
				one[i] = (one[i] | b) &^ many[i]
			}
		}
	}
}

// bitFold combines one more source into result, which is as long as the longest source. A shorter source is treated as
// if it were padded with zeros.
type bitFold func(result, source []byte)

// foldBlock is the number of result bytes computed at a time, chosen so that they stay in the L1 cache.
const foldBlock = 4 << 10

// blockOf returns the part of b that belongs to the block at the given offset.
func blockOf(b []byte, from int) []byte { return b[min(from, len(b)):min(from+foldBlock, len(b))] }

func sortLongestFirst(sources [][]byte) {
	slices.SortFunc(sources, func(a, b []byte) int { return len(b) - len(a) })
}

// apply folds all sources into result. It reorders sources.
func (fold bitFold) apply(result []byte, sources [][]byte) {
	sortLongestFirst(sources)
	for from := 0; from < len(result); from += foldBlock {
		block := blockOf(result, from)
		clear(block[copy(block, blockOf(sources[0], from)):])
		for _, s := range sources[1:] {
			fold(block, blockOf(s, from))
			if len(s) <= from {
				break // the remaining sources have ended too, and folding zeros again changes nothing
			}
		}
	}
}

func bitop(t *saga.Tx) {
	op := parseBitOperation(t)
	if op == nil {
		return
	}
	sources, longest, ok := readSources(t, reduceRepeats(t.Args[3:], op.occurrences))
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
	op.compute(result, sources)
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

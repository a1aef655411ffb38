package programs

import (
	"bytes"
	"math"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/bitwise"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/generic"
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
	// occurrences returns how many times compute needs a source key that appears n times in the command. Further
	// repetitions would not change the result.
	occurrences func(n int) int
	// needsTwoSources is set if the operation combines the first source with the union of the others.
	needsTwoSources bool
}

var bitOperations = []bitOperation{
	{name: "AND", compute: foldAnd.apply, occurrences: once},
	{name: "OR", compute: foldOr.apply, occurrences: once},
	// Pairs cancel out, but still count for the length.
	{name: "XOR", compute: foldXor.apply, occurrences: func(n int) int { return 2 - n%2 }},
	{name: "NOT", compute: negate, occurrences: once},
	{name: "DIFF", compute: againstFirst(foldRemoveFrom), occurrences: atMostTwice, needsTwoSources: true},
	{name: "DIFF1", compute: againstFirst(foldRemove), occurrences: atMostTwice, needsTwoSources: true},
	{name: "ANDOR", compute: againstFirst(foldAnd), occurrences: atMostTwice, needsTwoSources: true},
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
	case bitOperations[i].needsTwoSources && single:
		t.Out.Error(reply.Error("ERR BITOP " + bitOperations[i].name +
			" must be called with at least two source keys."))
	default:
		return &bitOperations[i]
	}
	return nil
}

// allOnes is a block in which every bit is set.
var allOnes = bytes.Repeat([]byte{math.MaxUint8}, foldBlock)

func negate(result []byte, sources [][]byte) {
	for from := 0; from < len(result); from += foldBlock {
		bitwise.Xor(blockOf(result, from), blockOf(sources[0], from), allOnes)
	}
}

// againstFirst returns an operation that computes the union of all sources except the first, and then uses fold to
// combine that union with the first source.
func againstFirst(fold bitFold) func(result []byte, sources [][]byte) {
	return func(result []byte, sources [][]byte) {
		foldOr.apply(result, sources[1:])
		for from := 0; from < len(result); from += foldBlock {
			block := blockOf(result, from)
			fold.step(block, block, blockOf(sources[0], from))
		}
	}
}

// exactlyOne sets the bits that are set in exactly one source.
func exactlyOne(result []byte, sources [][]byte) {
	if len(sources) <= 2 {
		foldXor.apply(result, sources)
		return
	}
	sortLongestFirst(sources)
	var several, both [foldBlock]byte // several has the bits of the block that are set in more than one source
	for from := 0; from < len(result); from += foldBlock {
		block := blockOf(result, from)
		clear(several[:copy(block, blockOf(sources[0], from))])
		for _, source := range sources[1:] {
			s := blockOf(source, from)
			if len(s) == 0 {
				break
			}
			bitwise.And(both[:len(s)], block, s)
			bitwise.Or(several[:len(s)], several[:], both[:])
			bitwise.Or(block[:len(s)], block, s)
		}
		bitwise.AndNot(block, block, several[:])
	}
}

// bitFold combines one more source with an intermediate result.
type bitFold struct {
	combine func(dst, partial, source []byte)
	// zeroClears is set if a zero in the source clears the result's bit. Otherwise it leaves the bit unchanged.
	zeroClears bool
}

var (
	foldAnd = bitFold{combine: bitwise.And, zeroClears: true}
	foldOr  = bitFold{combine: bitwise.Or}
	foldXor = bitFold{combine: bitwise.Xor}
	// foldRemove keeps the bits of the intermediate result that are not in the source.
	foldRemove = bitFold{combine: bitwise.AndNot}
	// foldRemoveFrom keeps the bits of the source that are not in the intermediate result.
	foldRemoveFrom = bitFold{
		combine: func(dst, partial, source []byte) { bitwise.AndNot(dst, source, partial) }, zeroClears: true,
	}
)

// step combines partial and source into dst, which is as long as partial and may be the same memory. A shorter source
// is treated as if it were padded with zeros.
func (fold bitFold) step(dst, partial, source []byte) {
	n := len(source)
	fold.combine(dst[:n], partial, source)
	if fold.zeroClears {
		clear(dst[n:])
	} else {
		copy(dst[n:], partial[n:])
	}
}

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
		block, partial := blockOf(result, from), blockOf(sources[0], from)
		clear(block[len(partial):])
		if block = block[:len(partial)]; len(sources) == 1 {
			copy(block, partial)
		}
		for _, s := range sources[1:] {
			fold.step(block, partial, blockOf(s, from))
			if partial = block; len(s) <= from {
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
	sources, ok := readSources(t, reduceRepeats(t.Args[3:], op.occurrences))
	if !ok {
		t.Out.Error(reply.ErrWrongType)
		return
	}
	longest := sources.longest
	t.Mode().RestartIfLarge(longest * len(sources.values) / bytesPerElementCost)
	switch {
	case longest == 0:
		t.DoAtPrepare([]saga.Step{{Cmd: t.Find("~del"), Args: [][]byte{nil, t.Args[2]}, Key: 1}})
	case len(sources.large) > 0 || longest > maxReplyString(t, 1):
		largeBitop(t, op, &sources)
	default:
		var result []byte
		if t.Mode().Coordinated() { // the saga stores the result after this function returns
			result = make([]byte, longest)
		} else { // the shard copies the result
			result = bulk.Get(max(longest, bulk.MinPooled))[:longest]
			defer bulk.Put(result)
		}
		op.compute(result, sources.values)
		store := t.Steps(1)
		store[0] = saga.Step{Cmd: t.Find("~setrawstring"), Args: [][]byte{nil, t.Args[2], result}, Key: 1}
		t.DoAtPrepare(store)
	}
	t.Out.Int(int64(longest))
}

// bytesPerElementCost is the number of bytes that can be combined in the time it takes to store one set element.
const bytesPerElementCost = 1 << 10

// largeBitop computes and stores a result from sources that are too large to copy in one step, and are therefore read
// by reference or in chunks. It stores nothing until the result is complete, because the destination may also be a
// source.
func largeBitop(t *saga.Tx, op *bitOperation, sources *sourceStrings) {
	restartIfSlow(t, sources.longest)
	defer sources.release()
	for i := range sources.large {
		sources.large[i].tryPin(t)
	}
	t.Reserve(sources.longest)
	result := newLargeString(sources.longest)
	defer result.release()
	for from, to := 0, 0; from < result.size; from = to {
		mark := t.Mark()
		to = sources.chunkEnd(t, from)
		op.compute(result.bytes[from:to], sources.chunks(t, from, to))
		t.DropReplies(mark)
	}
	if t.Mode().Local(t.Args[2]) {
		t.Reserve(-result.size) // The key shares this memory, and its shard accounts for it.
	}
	result.store(t, t.DB, t.Args[2], generic.SetEvent, nil)
}

package propagate

import (
	"bytes"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bloom"
	"github.com/troupedb/troupe/shard/types/cuckoo"
	"github.com/troupedb/troupe/shard/types/filter"
)

// filterType says how the additions to one type of filter are propagated. A new filter is sent as its header, because
// the downstream server may have other defaults. Only the items that were added follow, because that server may have
// other limits.
type filterType struct {
	loadChunk     string
	initialHeader func(val []byte) []byte
	insert        string
}

var (
	bloomFilter  = &filterType{"BF.LOADCHUNK", bloom.InitialHeader, "BF.INSERT"}
	cuckooFilter = &filterType{"CF.LOADCHUNK", cuckoo.InitialHeader, "CF.INSERT"}
)

func (f *filterType) emitCreation(c *call) {
	c.emit(f.loadChunk, formatInt(filter.HeaderPosition), f.initialHeader(c.ks.Arena.Val(c.record())))
}

// adds returns the rule for a command that adds items. itemsOf selects them from the arguments after the key.
func (f *filterType) adds(itemsOf func(args [][]byte) [][]byte) rule {
	return rule{needsPrior: true, handlesErrors: true, emit: func(c *call) {
		if !c.existed {
			f.emitCreation(c)
		}
		if args := appendAdded([][]byte{[]byte("ITEMS")}, itemsOf(c.args[2:]), c.reply); len(args) > 1 {
			c.emit(f.insert, args...)
		}
	}}
}

func allArgs(args [][]byte) [][]byte { return args }

// appendAdded appends the items whose result is 1 or true. results is one reply, or an array of them.
func appendAdded(dst, items [][]byte, results []byte) [][]byte {
	if results[0] == '*' {
		_, results = reply.Parse(results)
	}
	for result := range bytes.Lines(results) {
		if string(result) == ":1\r\n" || string(result) == "#t\r\n" {
			dst = append(dst, items[0])
		}
		items = items[1:]
	}
	return dst
}

// emitCompacting emits a command that may have compacted a cuckoo filter.
func emitCompacting(c *call) {
	if cuckoo.StoppedEarly(c.ctx, c.ks.Arena.Val(c.record())) {
		emitWholeKey(c)
	} else {
		emitVerbatim(c)
	}
}

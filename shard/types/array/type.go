package array

import (
	"strconv"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/datatype"
)

// Kind is the kind of an array. It is encoded in operations, and so must never change.
const Kind keyspace.Kind = 6

// Type describes arrays.
var Type = datatype.Descriptor{
	Name:      "array",
	Commands:  Commands,
	Maker:     keyspace.Maker{Table: func(ks *keyspace.Keyspace) keyspace.NamedObject { return &Array{ks: ks} }},
	RDB:       rdbCodec,
	RedisType: 7,
	Digest:    digest,
}

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &arcountSpec, Run: arcount},
	{Spec: &ardelSpec, Run: ardel},
	{Spec: &ardelrangeSpec, Run: ardelrange},
	{Spec: &argetSpec, Run: arget},
	{Spec: &argetrangeSpec, Run: argetrange},
	{Spec: &argrepSpec, Run: argrep},
	{Spec: &arinfoSpec, Run: arinfo},
	{Spec: &arinsertSpec, Run: arinsert},
	{Spec: &arlastitemsSpec, Run: arlastitems},
	{Spec: &arlenSpec, Run: arlen},
	{Spec: &armgetSpec, Run: armget},
	{Spec: &armsetSpec, Run: armset},
	{Spec: &arnextSpec, Run: arnext},
	{Spec: &aropSpec, Run: arop},
	{Spec: &arringSpec, Run: arring},
	{Spec: &arscanSpec, Run: arscan},
	{Spec: &arseekSpec, Run: arseek},
	{Spec: &arsetSpec, Run: arset},
}

// maxDigestGaps limits the number of empty indexes that a digest visits. Redis hashes a marker for every empty index,
// which is infeasible for a sparse array with 64-bit indexes. The two digests are equal only within this limit.
const maxDigestGaps = 1 << 18

// digest mixes the elements of an array into d. A gap that would exceed maxDigestGaps is represented by the index of
// the element after it.
func digest(d *datatype.Digest, read datatype.Reader) {
	entries, rest := reply.Parse(read("arscan", "0", strconv.FormatUint(maxIndex, 10)))
	next, gapsLeft := uint64(0), uint64(maxDigestGaps)
	for range entries.Len {
		var number, val reply.Value
		_, rest = reply.Parse(rest)
		number, rest = reply.Parse(rest)
		val, rest = reply.Parse(rest)
		index, isBig := parseUnsigned(number.Bulk)
		if !isBig {
			index = uint64(number.Int)
		}
		if gap := index - next; gap > gapsLeft {
			d.Mix(strconv.AppendUint(nil, index, 10))
		} else {
			for gapsLeft -= gap; gap > 0; gap-- {
				d.Mix([]byte("(null)"))
			}
		}
		d.Mix(val.Bulk)
		next = index + 1
	}
}

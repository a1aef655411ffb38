// Package tdigest implements the commands of RedisBloom for t-digests.
// Package centroid has the data structure, and TDIGEST.MERGE is in coordinator/programs.
package tdigest

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bytevalue"
)

// Kind is the kind of a t-digest. It is encoded in operations, and so must never change.
const Kind keyspace.Kind = 13

// Type describes t-digests.
var Type = bytevalue.Descriptor(&bytevalue.Type{
	Name:     "TDIS-TYPE",
	Module:   command.BloomModule,
	Commands: Commands,
	Valid:    centroid.Valid,
	Read:     readRDB,
	Write:    writeRDB,
})

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &addSpec, Run: add},
	{Spec: &byrankSpec, Run: query(parseRank, byrank)},
	{Spec: &byrevrankSpec, Run: query(parseRank, byrevrank)},
	{Spec: &cdfSpec, Run: query(parseCDFValue, cdf)},
	{Spec: &createSpec, Run: create},
	{Spec: &infoSpec, Run: info},
	{Spec: &maxSpec, Run: highest},
	{Spec: &minSpec, Run: lowest},
	{Spec: &quantileSpec, Run: query(parseQuantile, quantile)},
	{Spec: &rankSpec, Run: query(parseValue, rank)},
	{Spec: &replaceStepSpec, Run: replaceStep},
	{Spec: &resetSpec, Run: reset},
	{Spec: &revrankSpec, Run: query(parseValue, revrank)},
	{Spec: &trimmedMeanSpec, Run: trimmedMean},
}

// The errors that TDIGEST.MERGE shares with this package.
const (
	ErrNoKey          reply.Error = "ERR T-Digest: key does not exist"
	ErrKeyword        reply.Error = "ERR T-Digest: wrong keyword"
	ErrOverflow       reply.Error = "ERR T-Digest: overflow detected"
	ErrResultTooLarge reply.Error = "ERR T-Digest: allocation of destination digest failed"
)

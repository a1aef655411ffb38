// Package timeseries implements the data type of RedisTimeSeries. Most of its commands can use keys that they do not
// name, so they are programs in coordinator/programs, and this package has their steps.
// docs/internals/time-series.md describes the design.
package timeseries

import (
	"crypto/sha1"
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/datatype"
)

// Kind is the kind of a series. It is encoded in operations, and so must never change.
const Kind keyspace.Kind = 14

const typeName = "TSDB-TYPE"

// Type describes time series.
var Type = datatype.Descriptor{
	Name:      typeName,
	Module:    command.TimeSeriesModule,
	Commands:  Commands,
	Maker:     keyspace.Maker{Table: func(ks *keyspace.Keyspace) keyspace.NamedObject { return newSeries(ks) }},
	RDB:       rdbCodec,
	RedisType: datatype.ModuleRedisType,
	Digest:    func(d *datatype.Digest, read datatype.Reader) { d.Mix(read(stepDigestSpec.Name)) },
}

// Commands lists the commands and steps that this package implements.
var Commands = []engine.Command{
	{Spec: &alterSpec, Run: alter},
	{Spec: &createSpec, Run: create},
	{Spec: &stepAddRuleSpec, Run: stepAddRule},
	{Spec: &stepAddSpec, Run: stepAdd},
	{Spec: &stepChangesSpec, Run: stepChanges},
	{Spec: &stepCompactSpec, Run: stepCompact},
	{Spec: &stepCreatedSpec, Run: replyOK},
	{Spec: &stepDecrBySpec, Run: stepDecrBy},
	{Spec: &stepDelSpec, Run: stepDel},
	{Spec: &stepDigestSpec, Run: stepDigest},
	{Spec: &stepGetSpec, Run: stepGet},
	{Spec: &stepHasLinkSpec, Run: stepHasLink},
	{Spec: &stepIncrBySpec, Run: stepIncrBy},
	{Spec: &stepInfoSpec, Run: stepInfo},
	{Spec: &stepLinksSpec, Run: stepLinks},
	{Spec: &stepLoadRuleSpec, Run: stepLoadRule},
	{Spec: &stepLookupSpec, Run: stepLookup},
	{Spec: &stepMAddSpec, Run: stepMAdd},
	{Spec: &stepOpenBucketSpec, Run: stepOpenBucket},
	{Spec: &stepRangeSpec, Run: stepRange},
	{Spec: &stepRelinkSpec, Run: stepRelink},
	{Spec: &stepRenamingSpec, Run: replyOK},
	{Spec: &stepSequenceSpec, Run: replyOK},
	{Spec: &stepSetSourceSpec, Run: stepSetSource},
	{Spec: &stepSummarySpec, Run: stepSummary},
	{Spec: &stepUnlinkSpec, Run: stepUnlink},
}

// step returns the spec of a step whose key is its first argument.
func step(number uint16, name string, arity int, flags command.Flag) command.Spec {
	access := command.RO | command.Access
	if flags&command.Write != 0 {
		access, flags = command.RW|command.Update, flags|command.Sequenced
	}
	return command.Spec{
		Name: name, Number: number, Group: command.GroupModule, Arity: arity, Flags: flags | command.Internal,
		Keys: command.Key1(access), Route: command.RouteSingle,
	}
}

// ~tsdigest <key> replies with a hash of what DUMP preserves of a series, regardless of its division into chunks.
var stepDigestSpec = step(853, "~tsdigest", 2, command.ReadOnly)

func stepDigest(c *engine.Ctx) {
	s, ok := find(c)
	if !ok {
		return
	}
	hash, buf := sha1.New(), appendLabels(s.settings.append(nil), s.Labels())
	hash.Write(buf)
	for batch := range s.Samples(0, math.MaxInt64, false, new([]gorilla.Sample)) {
		buf = buf[:0]
		for _, sample := range batch {
			buf = AppendSample(buf, sample)
		}
		hash.Write(buf)
	}
	c.Out.Bulk(hash.Sum(nil))
}

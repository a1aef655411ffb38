package generic

import (
	"strings"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types"
)

// ~keycount replies with two integers: the number of keys in the database, and a non-negative random number from the
// shard's generator.
var stepKeyCountSpec = shardStep(266, "~keycount", 1, command.ReadOnly|command.Fast)

func stepKeyCount(c *engine.Ctx) {
	c.Out.Array(2)
	c.Out.Int(int64(c.KS.Len(int(c.Key.DB))))
	c.Out.Int(int64(c.Rand.Uint64() >> 1))
}

// ~flushdb empties the current database and ~flushall empties all databases. Neither writes a reply.
var (
	stepFlushDBSpec  = shardStep(278, "~flushdb", 1, command.Write)
	stepFlushAllSpec = shardStep(277, "~flushall", 1, command.Write)
)

func stepFlushDB(c *engine.Ctx) { flushDB(c, int(c.Key.DB)) }

func stepFlushAll(c *engine.Ctx) {
	for db := range keyspace.Databases {
		flushDB(c, db)
	}
}

// flushDB empties a database. The definitions of search indexes belong to database 0.
func flushDB(c *engine.Ctx, db int) {
	if db == 0 {
		c.Engine().Changes += uint64(c.KS.Definitions().Len())
		c.KS.ClearDefinitions()
	}
	c.FlushDB(db)
}

// ~swapdb <db> <db> swaps two databases. It writes no reply.
var stepSwapDBSpec = shardStep(305, "~swapdb", 3, command.Write|command.Fast)

func stepSwapDB(c *engine.Ctx) {
	a, okA := c.Int(1)
	b, okB := c.Int(2)
	if okA && okB {
		c.SwapDB(int(a), int(b))
	}
}

// ~keys <pattern> replies with the keys that match the pattern.
var stepKeysSpec = shardStep(286, "~keys", 2, command.ReadOnly)

func stepKeys(c *engine.Ctx) {
	if c.ExceedsBudget(c.KS.Len(int(c.Key.DB))) {
		return
	}
	start := len(c.Out.Buf)
	c.Out.ArrayAt(start, c.Engine().WriteKeys(c.Out, int(c.Key.DB), c.Args[1]))
}

func writeKeys(c *engine.Ctx, refs []data.Ref) {
	c.Out.Array(len(refs))
	for _, r := range refs {
		c.WriteKeyName(r)
	}
}

// ~scan <position> <count> <pattern> <type> [KEEP] resumes a keyspace scan at the given position. It replies with the
// next position, the number of keys visited and the keys that match. An empty type matches every type. The scan
// removes the expired keys that it finds, unless KEEP is given.
var stepScanSpec = shardStep(296, "~scan", -5, command.ReadOnly)

func stepScan(c *engine.Ctx) {
	pos, okPos := c.Int(1)
	count, okCount := c.Int(2)
	if !okPos || !okCount || c.ExceedsBudget(min(int(count), c.KS.Len(int(c.Key.DB)))) {
		return
	}
	pattern, kind := c.Args[3], c.Args[4]
	c.KS.HideExpired = c.KS.HideExpired || len(c.Args) > 5
	matchAll := string(pattern) == "*"
	visited := 0
	var found []data.Ref
	match := func(name []byte) bool {
		visited++
		return matchAll || glob.Match(pattern, name, false)
	}
	next := c.KS.ScanExpiring(int(c.Key.DB), uint64(pos), int(count), match, func(r data.Ref) {
		if len(kind) == 0 || sameType(kind, c.KS.Kind(r)) {
			found = append(found, r)
		}
	})
	c.Out.Array(3)
	c.Out.Int(int64(next))
	c.Out.Int(int64(visited))
	writeKeys(c, found)
}

// sameType reports whether name is the name of kind. Like SCAN, it ignores case.
func sameType(name []byte, kind keyspace.Kind) bool {
	kindName := types.Of(kind).Name
	return len(name) == len(kindName) && strings.EqualFold(string(name), kindName)
}

// ~randomkey [KEEP] replies with a random key from the database, or with null if the database is empty. KEEP is as in
// ~scan.
var stepRandomKeySpec = shardStep(294, "~randomkey", -1, command.ReadOnly)

func stepRandomKey(c *engine.Ctx) {
	c.KS.HideExpired = c.KS.HideExpired || len(c.Args) > 1
	r := c.KS.RandomKey(int(c.Key.DB), c.Rand.Uint64)
	if r == 0 {
		c.Out.Null()
		return
	}
	c.WriteKeyName(r)
}

// ~snapshotpoint <name> finishes the scan for a snapshot; see engine.ReachSnapshotPoint. It replies with 1 if the
// snapshot is exact at this point, and with 0 otherwise.
var stepSnapshotPointSpec = shardStep(590, "~snapshotpoint", 2, command.ReadOnly|command.Nondeterministic)

func stepSnapshotPoint(c *engine.Ctx) {
	c.Out.Int(boolToInt(c.Engine().ReachSnapshotPoint(string(c.Args[1]))))
}

// ~import <operations> applies operations produced by rdb.Read. It replies with OK or an error.
var stepImportSpec = shardStep(591, "~import", 2, command.Write|command.DenyOOM)

func stepImport(c *engine.Ctx, makers *keyspace.Makers) {
	if c.KS.KeyPatterns().Changing() != nil { // The operations could create a key that matches the pattern.
		c.Out.Error("TRYAGAIN keys cannot be loaded while a key pattern is being changed")
		return
	}
	runImport(c, keyspace.NewImport(c.KS, makers), c.Args[1])
}

// runImport applies ops with imp, and replies with OK or an error.
func runImport(c *engine.Ctx, imp *keyspace.Import, ops []byte) {
	err := imp.Apply(ops)
	imp.Finish()
	replyImported(c, imp, ops, err)
}

// replyImported ends a step that has applied ops with the given result.
func replyImported(c *engine.Ctx, imp *keyspace.Import, ops []byte, err error) {
	if err != nil {
		c.Out.Error(reply.Error("ERR " + err.Error()))
		return
	}
	c.Engine().Changes += uint64(imp.Keys())
	c.Imported(ops)
	c.Out.OK()
}

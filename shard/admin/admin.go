package admin

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/generic"
)

// Commands lists the internal commands of this package.
var Commands = []engine.Command{
	{Spec: &statsSpec, Run: stats},
	{Spec: &describeSpec, Run: describe},
}

// Names of the internal commands.
const (
	StatsName    = "~stats"
	DescribeName = "~describe"
)

// Stats holds the statistics of one or more shards. Waiting counts the keys with blocked clients, Watched the keys
// under WATCH, and Garbage the deleted values and flushed databases that have yet to be freed.
type Stats struct {
	Changes                   uint64
	Used, Resident            int64 // see engine.Engine.MemoryUsage
	Waiting, Watched, Garbage int
	Compacting                int // shards whose memory is being compacted
	DBs                       [keyspace.Databases]DB
	TrackedKeys, TrackedItems uint64 // keys cached by clients, and (key, client) pairs

	// Sizes holds the histogram of each database, or nil if the database is empty.
	Sizes [keyspace.Databases]*keyspace.SizeHistogram

	reports []engine.CounterReport // one per node; History turns them into totals
}

// DB holds the statistics of one database: the number of keys, the number of those that have an expiry, their
// average time to live in milliseconds, and the number of hashes with expiring fields.
type DB struct{ Keys, Volatile, TTL, ExpiringHashes int64 }

// dbStatCount is the number of values in a DB.
const dbStatCount = 4

// statsSpec declares the command that returns Stats as a flat array of integers.
var statsSpec = command.Spec{
	Name: StatsName, Number: 276, Group: command.GroupServer, Arity: 1,
	Flags: command.Internal | command.Fast, Route: command.RouteBroadcast,
}

func stats(c *engine.Ctx) {
	var s Stats
	s.AddEngine(c.Engine())
	s.Write(c.Out)
}

// Write encodes the statistics in the form that AddReply reads.
func (s *Stats) Write(w *reply.Writer) {
	sizes := s.encodeSizes()
	w.Array(fixedStatCount + dbStatCount*len(s.DBs) + reportStatCount*len(s.reports) + len(sizes))
	for _, n := range [fixedStatCount]int64{
		int64(s.Changes), s.Used, s.Resident, int64(s.Waiting), int64(s.Watched), int64(s.Garbage),
		int64(s.TrackedKeys), int64(s.TrackedItems), int64(s.Compacting), int64(len(s.reports)),
	} {
		w.Int(n)
	}
	for _, d := range s.DBs {
		w.Int(d.Keys)
		w.Int(d.Volatile)
		w.Int(d.TTL)
		w.Int(d.ExpiringHashes)
	}
	for _, report := range s.reports {
		w.Int(int64(report.Node))
		w.Int(int64(report.Resets))
		for i := range report.Open {
			w.Int(int64(report.Open[i]))
			w.Int(int64(report.Closed[i]))
		}
	}
	for _, n := range sizes {
		w.Int(n)
	}
}

// encodeSizes returns the database, the index and the count of each histogram cell that is not zero.
func (s *Stats) encodeSizes() (triples []int64) {
	for db, sizes := range s.Sizes {
		for cell := 0; sizes != nil && cell < len(sizes); cell++ {
			if sizes[cell] != 0 {
				triples = append(triples, int64(db), int64(cell), sizes[cell])
			}
		}
	}
	return triples
}

// sizesOf returns the histogram of a database, which it creates if necessary.
func (s *Stats) sizesOf(db int) *keyspace.SizeHistogram {
	if s.Sizes[db] == nil {
		s.Sizes[db] = &keyspace.SizeHistogram{}
	}
	return s.Sizes[db]
}

// fixedStatCount is the number of values that precede the per-database statistics.
const fixedStatCount = 10

// reportStatCount is the number of values in a counter report.
const reportStatCount = 2 + 2*len(keyspace.Counters{})

// AddEngine adds one shard's statistics to s. The caller must have exclusive access to e. Average TTLs are weighted by
// the number of keys with an expiry.
func (s *Stats) AddEngine(e *engine.Engine) {
	watched, waiting := e.WatchedKeyCount(), e.BlockedKeyCount()
	s.Changes += e.Changes
	s.AddReport(e.CounterReport())
	used, resident := e.MemoryUsage()
	s.Used += used
	s.Resident += resident
	s.Waiting += waiting
	s.Watched += watched
	s.Garbage += e.KS.GarbageLen()
	if e.KS.Compacting() {
		s.Compacting++
	}
	tracked, items := e.TrackingStats()
	s.TrackedKeys, s.TrackedItems = s.TrackedKeys+uint64(tracked), s.TrackedItems+uint64(items)
	for db := range s.DBs {
		if n := e.KS.Len(db); n > 0 {
			s.DBs[db].add(int64(n), int64(e.KS.Volatile(db)), e.KS.AverageTTL(db))
			s.DBs[db].ExpiringHashes += int64(e.KS.ExpiringHashes(db))
			s.sizesOf(db).Add(e.KS.Sizes(db))
		}
	}
}

// AddReply adds statistics that were encoded by Write.
func (s *Stats) AddReply(encoded []byte) {
	var n []int64
	reply.Elements(encoded, func(v reply.Value) { n = append(n, v.Int) })
	s.Changes += uint64(n[0])
	s.Used += n[1]
	s.Resident += n[2]
	for i, field := range []*int{&s.Waiting, &s.Watched, &s.Garbage} {
		*field += int(n[3+i])
	}
	s.TrackedKeys += uint64(n[6])
	s.TrackedItems += uint64(n[7])
	s.Compacting += int(n[8])
	for i := range s.DBs {
		d := n[fixedStatCount+dbStatCount*i:]
		s.DBs[i].add(d[0], d[1], d[2])
		s.DBs[i].ExpiringHashes += d[3]
	}
	rest := n[fixedStatCount+dbStatCount*len(s.DBs):]
	for range n[9] {
		report := engine.CounterReport{Node: uint64(rest[0]), Resets: uint64(rest[1])}
		for i := range report.Open {
			report.Open[i], report.Closed[i] = uint64(rest[2+2*i]), uint64(rest[3+2*i])
		}
		s.AddReport(report)
		rest = rest[reportStatCount:]
	}
	for triple := range slices.Chunk(rest, 3) {
		s.sizesOf(int(triple[0]))[triple[1]] += triple[2]
	}
}

func (d *DB) add(keys, volatile, ttl int64) {
	if total := d.Volatile + volatile; total > 0 {
		d.TTL = (d.TTL*d.Volatile + ttl*volatile) / total
	}
	d.Keys += keys
	d.Volatile += volatile
}

// describeSpec declares ~describe <key>, which returns the address of the key's record, its size, access clock, idle
// time and encoding, or a null if the key does not exist. It also describes expired keys.
var describeSpec = command.Spec{
	Name: DescribeName, Number: 271, Group: command.GroupServer, Arity: 2,
	Flags: command.Internal, Keys: command.Key1(command.RO), Route: command.RouteSingle,
}

func describe(c *engine.Ctx) {
	r := c.KS.PeekIncludingExpired(&c.Key)
	if r == 0 {
		c.Out.NullArray()
		return
	}
	c.Out.Array(5)
	c.Out.Int(int64(r))
	c.Out.Int(valueSize(c.KS, r))
	c.Out.Int(int64(c.KS.Arena.Clock(r)))
	c.Out.Int(c.KS.IdleSeconds(r))
	c.Out.BulkString(generic.Encoding(c, r))
}

// valueSize returns the in-memory size of a value in bytes, which stands in for its serialized length.
func valueSize(ks *keyspace.Keyspace, r data.Ref) int64 {
	if o := ks.Object(r); o != nil {
		return o.MemBytes()
	}
	return int64(len(ks.Arena.Val(r)))
}

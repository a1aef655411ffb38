package generic

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// DumpHeader is what stands before each part of a dump, little endian: where the next part begins, 0: this is the
// last one; and for how many milliseconds the key still lives, 0: for ever.
const DumpHeader = 16

// dumpPart is about how many bytes of a large value one step replies with. That takes a shard about a millisecond.
const dumpChunkBytes = 128 << 10

// ~dump <key> <place> replies with the part of the key's value that begins there, 0 at first, as RDB files have it;
// null if there is no key. The caller keeps the key locked until it has all parts.
var stepDumpSpec = keyStep(320, "~dump", 3, command.ReadOnly|command.Nondeterministic, command.RO|command.Access)

func stepDump(c *engine.Ctx) {
	r := c.Find()
	if r == 0 {
		c.Out.Null()
		return
	}
	cursor, _ := num.ParseInt(c.Args[2]) // the program's
	var e rdb.Encoder
	var rest *rdb.Cursor
	part := make([]byte, DumpHeader, DumpHeader+64)
	if cursor == 0 {
		part, rest = e.Value(part, c.KS, r)
	} else {
		rest = rdb.Resume(c.KS, r, uint64(cursor-1))
	}
	if rest != nil {
		var more bool
		if part, more = e.More(part, rest, dumpChunkBytes); more {
			binary.LittleEndian.PutUint64(part, rest.Position()+1)
		}
	}
	if at := c.KS.Expiry(r); at != 0 {
		binary.LittleEndian.PutUint64(part[8:], uint64(at-c.KS.Now()))
	}
	c.Out.Bulk(part)
}

// ~load <key> <operations> [<ttl> <use> <option> ...] carries out operations of rdb.ReadPayload for the key. The last ones come with
// what RESTORE has said: the time to live in milliseconds, 0: none or in the operations; and for how many seconds the
// key was not used or, with an LFU policy, its frequency, -1: as of a new key; and its options, for replicas. It replies nothing.
var stepLoadSpec = keyStep(321, "~load", -3, command.Write|command.DenyOOM, command.OW|command.Update)

func stepLoad(c *engine.Ctx, makers *keyspace.Makers) {
	c.KS.Peek(&c.Key) // so that one whose time has come ends as such
	m := keyspace.NewImport(c.KS, makers)
	if err := m.Apply(c.Args[2]); err != nil {
		panic(err) // the operations are this program's
	}
	m.Finish()
	if len(c.Args) < 5 {
		return
	}
	if ttl, _ := num.ParseInt(c.Args[3]); ttl > 0 {
		c.KS.SetExpiry(&c.Key, c.KS.Peek(&c.Key), c.KS.Now()+ttl)
	}
	access, _ := num.ParseInt(c.Args[4])
	clock := keyspace.IdleClock(c.KS.Now(), max(access, 0))
	if c.Cfg.LFU {
		if access < 0 {
			access = keyspace.NewFrequency
		}
		clock = keyspace.FrequencyClock(c.KS.Now(), uint8(access))
	}
	if r := c.KS.Peek(&c.Key); r != 0 {
		c.KS.Arena.SetClock(r, clock)
	}
	notifyStored(c, c.Key, "restore")
}

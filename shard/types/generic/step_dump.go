package generic

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// DumpHeader is the size of the header before each chunk of a dump. The header consists of two little-endian integers:
// the cursor of the next chunk, or 0 for the last chunk, and the key's TTL in milliseconds, or 0 if it does not expire.
const DumpHeader = 16

// dumpChunkBytes is the approximate size of each chunk when a large value is dumped in several steps. A shard encodes
// one chunk in about a millisecond.
const dumpChunkBytes = 128 << 10

// ~dump <key> <cursor> replies with the chunk of the key's RDB-encoded value that starts at cursor, or with null if the
// key does not exist. The first cursor is 0. The caller must keep the key locked until it has read all chunks.
var stepDumpSpec = keyStep(320, "~dump", 3, command.ReadOnly|command.Nondeterministic, command.RO|command.Access)

// dumpScratch holds the buffers of ~dump, which take longer to allocate than a small value takes to encode.
type dumpScratch struct {
	encoder rdb.Encoder
	chunk   []byte
}

func stepDump(c *engine.Ctx) {
	r := c.Find()
	if r == 0 {
		c.Out.Null()
		return
	}
	if !rdb.IsResumable(c.KS.Kind(r)) && !c.MayReturn(int(c.KS.MemBytes(r))) {
		return
	}
	cursor, _ := num.ParseInt(c.Args[2]) // generated internally, so always valid
	scratch := engine.Scratch[dumpScratch](c)
	e, chunk := &scratch.encoder, append(scratch.chunk[:0], make([]byte, DumpHeader)...)
	e.Reset()
	var rest *rdb.Cursor
	if cursor == 0 {
		chunk, rest = e.Value(chunk, c.KS, r)
	} else {
		// A cursor is a position plus 1, because 0 marks the start and the end of the dump.
		rest = rdb.Resume(c.KS, r, uint64(cursor-1))
	}
	if rest != nil {
		var more bool
		if chunk, more = e.More(chunk, rest, dumpChunkBytes); more {
			binary.LittleEndian.PutUint64(chunk, rest.Position()+1)
		}
	}
	if expiry := c.KS.Expiry(r); expiry != 0 {
		binary.LittleEndian.PutUint64(chunk[8:], uint64(expiry-c.Now()))
	}
	c.Out.Bulk(chunk)
	scratch.chunk = chunk
	if max(cap(chunk), e.LargestBuffer()) > engine.MaxScratchBytes {
		*scratch = dumpScratch{}
	}
}

// ~load <key> <operations> [<ttl> <access> <option> ...] applies operations produced by rdb.ReadPayload to the key. It
// writes no reply. The last chunk also carries the arguments of RESTORE:
//
//   - ttl is in milliseconds, or 0 if there is no expiry or the operations include it.
//   - access is the idle time in seconds or, under an LFU policy, the frequency. -1 means the default for a new key.
//   - The options are passed along for downstream Redis servers.
var stepLoadSpec = keyStep(321, "~load", -3, command.Write|command.DenyOOM, command.OW|command.Update)

func stepLoad(c *engine.Ctx, makers *keyspace.Makers) {
	c.KS.Peek(&c.Key) // expires the key first if it is due
	imp := keyspace.NewImport(c.KS, makers)
	if err := imp.Apply(c.Args[2]); err != nil {
		panic(err) // the operations were generated internally
	}
	imp.Finish()
	if len(c.Args) < 5 {
		c.HoldPriorValue()
		return
	}
	// The key may be a hash whose fields have all expired. It is left for the next lookup.
	if ttl, _ := num.ParseInt(c.Args[3]); ttl > 0 && c.KS.PeekIncludingExpired(&c.Key) != 0 {
		c.KS.SetExpiry(&c.Key, c.KS.PeekIncludingExpired(&c.Key), c.Now()+ttl)
	}
	access, _ := num.ParseInt(c.Args[4])
	clock := keyspace.IdleClock(c.KS.Now(), max(access, 0))
	if c.Cfg.LFU {
		if access < 0 {
			access = keyspace.InitialFrequency
		}
		clock = keyspace.FrequencyClock(c.KS.Now(), uint8(access))
	}
	if r := c.KS.PeekIncludingExpired(&c.Key); r != 0 {
		c.KS.Arena.SetClock(r, clock)
	}
	notifyStored(c, c.Key, "restore")
}

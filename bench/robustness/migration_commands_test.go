package robustness

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
)

// A feature is a set of write commands that servers gained together. The commands are templates: a placeholder in
// braces is replaced with a random value, and a semicolon separates commands that are sent together.
type feature struct {
	// redis and valkey are the first releases with the feature, such as 704 for 7.4.
	redis, valkey int
	// newData is set if the commands create data that a server without the feature cannot store.
	newData bool
	// unreplicated is set if Redis sometimes omits the commands from its replication stream. TestMigration skips them,
	// because a live import would miss their effects.
	unreplicated bool
	// values prepares keys for the writes. It is run several times, with a number below keysPerType as {i}.
	values string
	// writes holds templates, separated by bars and line breaks.
	writes string
}

// absent is the release of a feature that a server lacks.
const absent = math.MaxInt

//nolint:lll // The lines of a raw string literal cannot be wrapped.
var features = []feature{
	{redis: 700, valkey: 702, writes: `SET {string} {e}|SET {string} {e} EX {ttl}|SET {string} {e} XX KEEPTTL GET|SETNX {string} {e}
SETEX {string} {ttl} {e}|PSETEX {string} 90000000 {e}|GETSET {string} {e}|GETDEL {string}|GETEX {string} EX {ttl}
GETEX {string} PERSIST|APPEND {string} {e}|SETRANGE {string} {n} {e}|MSET {string} {e} {string} {e}|MSETNX {string} {e}
INCR {number}|DECR {number}|INCRBY {number} {n}|DECRBY {number} {n}|INCRBYFLOAT {float} 0.1
SETBIT {bitmap} {ttl} 1|BITFIELD {bitmap} OVERFLOW SAT INCRBY i7 {n} 50 SET u9 {n} 300|BITOP XOR {bitmap} {bitmap} {bitmap}
BITOP NOT {bitmap} {bitmap}|PFADD {hll} {e} {e}|PFMERGE {hll} {hll} {hll}|PFCOUNT {hll}
GEOADD {geo} {lon} {lat} {e}|GEOSEARCHSTORE {geo} {geo} FROMLONLAT {lon} {lat} BYRADIUS 9000 km
GEORADIUS {geo} {lon} {lat} 9000 km STORE {geo}|GEOADD {geo} CH 1 2 m;GEORADIUSBYMEMBER {geo} m 9000 km STORE {geo}
LPUSH {list} {e} {e}|RPUSH {list} {e}|LPUSHX {list} {e}|RPUSHX {list} {e}|LPOP {list}|RPOP {list} 2|LSET {list} 0 {e}
LINSERT {list} AFTER {e} {e}|LREM {list} 0 {e}|LTRIM {list} 1 -2|LMOVE {list} {list} LEFT RIGHT|RPOPLPUSH {list} {list}
LMPOP 2 {list} {list} LEFT COUNT 2|SORT {list} ALPHA STORE {list}|SORT {set} BY nosort STORE {list}
MULTI;BLPOP {list} 0;BRPOP {list} 0;BLMOVE {list} {list} RIGHT LEFT 0;BRPOPLPUSH {list} {list} 0;BLMPOP 0 1 {list} RIGHT;EXEC
HSET {hash} {e} {e}|HMSET {hash} {e} {e}|HSETNX {hash} {e} {e}|HDEL {hash} {e} n|HINCRBY {hash} n {n}|HINCRBYFLOAT {hash} f 0.1
SADD {set} {e} {n}|SREM {set} {e}|SPOP {set}|SPOP {set} 3|SMOVE {set} {set} {n}|SUNIONSTORE {set} {set} {set}
SINTERSTORE {set} {set} {set}|SDIFFSTORE {set} {set} {set}
ZADD {zset} {score} {e}|ZADD {zset} GT INCR 0.1 m|ZINCRBY {zset} {score} {e}|ZREM {zset} {e}|ZPOPMIN {zset}|ZPOPMAX {zset} 2
ZMPOP 1 {zset} MIN|ZREMRANGEBYRANK {zset} 1 2|ZREMRANGEBYSCORE {zset} 0 0.5|ZRANGESTORE {zset} {zset} 1 -1
ZUNIONSTORE {zset} 2 {zset} {zset} AGGREGATE MAX|ZINTERSTORE {zset} 1 {zset} WEIGHTS 0.5|ZDIFFSTORE {zset} 2 {zset} {zset}
MULTI;BZPOPMIN {zset} 0;BZPOPMAX {zset} 0;BZMPOP 0 1 {zset} MAX;EXEC|ZADD lex 0 {e} 0 {e};ZREMRANGEBYLEX lex [a [f
XADD {stream} * {e} {e}|XADD {stream} NOMKSTREAM MAXLEN ~ 100 * a {e}|XADD {stream} MINID ~ {n} LIMIT 9 * a {e}
XTRIM {stream} MAXLEN ~ 120|XTRIM {stream} MINID 3|XDEL {stream} {id}|XACK {stream} {group} {id}|XSETID {stream} {future}
XGROUP CREATE {stream} {group} 0 MKSTREAM|XGROUP SETID {stream} {group} {id}|XGROUP DESTROY {stream} g2
XGROUP CREATECONSUMER {stream} {group} {consumer}|XGROUP DELCONSUMER {stream} {group} {consumer}
XREADGROUP GROUP {group} {consumer} COUNT 3 STREAMS {stream} >|XREADGROUP GROUP {group} {consumer} COUNT 1 NOACK STREAMS {stream} >
XCLAIM {stream} {group} {consumer} 0 {id} {id} FORCE|XAUTOCLAIM {stream} {group} {consumer} 0 0 COUNT 2
EXPIRE {any} {ttl}|EXPIRE {any} {ttl} GT|PEXPIRE {any} 90000000 NX|EXPIREAT {any} 9000000000|PEXPIREAT {string} 1|PERSIST {any}
DEL {string}|UNLINK {list}|RENAME {hash} {hash}|RENAMENX {set} {set}|COPY {zset} {zset} REPLACE|COPY {stream} {stream} DB {db}
MOVE {any} {db}|SELECT {db}|SWAPDB {db} {db}|SET brief {e} PX 1|PUBLISH channel {e}|SPUBLISH channel {e}
EVAL redis.call('HINCRBYFLOAT',KEYS[1],'f',1.5)redis.call('SPOP',KEYS[2]) 2 {hash} {set}
RESTORE {string} 0 {payload} REPLACE|RESTORE-ASKING {string} 90000000 {payload} REPLACE|PFDEBUG TODENSE {hll}
COPY {hash} {hash} REPLACE|RENAME {stream} {stream}|MULTI;SELECT 9;SET flushed 1;FLUSHDB;SELECT {db};EXEC
FUNCTION LOAD REPLACE {library}|FUNCTION DELETE l1|FUNCTION FLUSH;FUNCTION LOAD {library}|FUNCTION RESTORE {libraries} REPLACE`},
	{redis: 704, valkey: 900, newData: true,
		values: "HSET hash:{i} {field} {n} {field} {n};HEXPIRE hash:{i} {ttl} FIELDS 2 {field} {field}",
		writes: `HEXPIRE {hash} {ttl} FIELDS 2 {field} {field}|HPEXPIRE {hash} 90000000 GT FIELDS 1 {field}
HEXPIREAT {hash} 1 FIELDS 1 {field}|HPEXPIREAT {hash} 4000000000000 NX FIELDS 1 {field}|HPERSIST {hash} FIELDS 2 {field} {field}
HSET {hash} {field} {n}|HINCRBY {hash} {field} 1|HSET brief f v;HPEXPIRE brief 1 FIELDS 1 f`},
	{redis: 800, valkey: 900, newData: true,
		writes: `HSETEX {hash} EX {ttl} FIELDS 2 {field} {n} {e} {e}|HSETEX {hash} FXX KEEPTTL FIELDS 1 {field} {n}
HSETEX {hash} FNX PXAT 4000000000000 FIELDS 1 {field} {n}|HSETEX {hash} PXAT 1 FIELDS 1 {field} {n}|HINCRBYFLOAT {hash} {field} 0.5
HGETEX {hash} EX {ttl} FIELDS 2 {field} {field}|HGETEX {hash} PERSIST FIELDS 1 {field}|HGETEX {hash} EXAT 1 FIELDS 1 {field}`},
	{redis: 800, valkey: 901, writes: `HGETDEL {hash} FIELDS 2 {field} n`},
	{redis: 802, valkey: absent,
		writes: `BITOP DIFF {bitmap} {bitmap} {bitmap}|BITOP DIFF1 {bitmap} {bitmap} {bitmap}|BITOP ANDOR {bitmap} {bitmap} {bitmap}
BITOP ONE {bitmap} {bitmap} {bitmap}|EVAL redis.call('XDELEX',KEYS[1],ARGV[1],'IDS',3,ARGV[2],ARGV[3],redis.call('XADD',KEYS[1],'*','a','b')) 1 {stream} {policy} {id} {id}|XACKDEL {stream} {group} {policy} IDS 2 {id} {id}
XADD {stream} {policy} MAXLEN 100 * a {e}|XTRIM {stream} MINID {n} {policy}|XTRIM {stream} MAXLEN ~ 30 {policy}`},
	// Redis 8.8.0 does not replicate an XDELEX with DELREF that removes only the pending entries of deleted IDs. The
	// script above avoids that, because it also deletes an entry that it has just added.
	{redis: 802, valkey: absent, unreplicated: true, writes: `XDELEX {stream} {policy} IDS 2 {id} {id}`},
	{redis: 804, valkey: 801, writes: `SET compared a;SET compared {e} IFEQ a GET EX {ttl}|SET compared b IFEQ {e}`},
	{redis: 804, valkey: 901, writes: `MSETEX 2 {string} {e} {string} {e} EX {ttl}|MSETEX 1 {string} {e} XX KEEPTTL|MSETEX 1 {string} {e} NX`},
	{redis: 804, valkey: absent,
		writes: `SET {string} {e} IFNE a|SET {string} {e} IFDNE 0000000000000000 KEEPTTL|SET {string} {e} IFDEQ 0000000000000000
DELEX {string}|DELEX {string} IFNE a|DELEX {string} IFDNE 0000000000000000|SET compared a;DELEX compared IFEQ a
XREADGROUP GROUP {group} {consumer} COUNT 3 CLAIM 0 STREAMS {stream} >`},
	// The entries of these streams are in the future, so that their idempotent IDs do not expire.
	{redis: 806, valkey: absent, newData: true,
		values: "XADD idempotent:{i} 9000000000000-* a b;XADD idempotent:{i} IDMP {consumer} {n} * a {e}",
		writes: `XADD {idempotent} IDMP {consumer} {n} * a {e}|XADD {idempotent} MAXLEN 9 IDMPAUTO auto * a {short}
XCFGSET {idempotent} IDMP-DURATION 5000 IDMP-MAXSIZE 50|XIDMPRECORD {idempotent} {consumer} {short} 9000000000000-0`},
	{redis: 808, valkey: absent,
		writes: `INCREX {number} BYINT {n} EX {ttl}|INCREX {number} BYINT 5 UBOUND 9 SATURATE PERSIST|INCREX {float} BYFLOAT 0.1 EX {ttl} ENX
ZUNIONSTORE {zset} 2 {zset} {zset} AGGREGATE COUNT|ZINTERSTORE {zset} 1 {zset} AGGREGATE COUNT`},
	{redis: 808, valkey: absent, newData: true,
		values: "ARMSET array:{i} {n} {e} {ttl} {score};ARINSERT array:{i} {e} {e};XNACK stream:{i} {group} FAIL IDS 1 {id}",
		writes: `XNACK {stream} {group} SILENT IDS 2 {id} {id}|XNACK {stream} {group} FATAL IDS 1 {id} FORCE
XNACK {stream} {group} FAIL IDS 1 {id} RETRYCOUNT {n}|ARSET {array} {n} {e} {score}|ARMSET {array} {ttl} {e} {n} {e}
ARINSERT {array} {e}|ARRING {array} 30 {e} {e}|ARSEEK {array} {n}|ARDEL {array} {n}|ARDELRANGE {array} {n} {n}|COPY {array} {array} REPLACE`},
	{redis: absent, valkey: 900,
		writes: `SET compared a;DELIFEQ compared a|GEOSEARCHSTORE {geo} {geo} BYPOLYGON 3 -70 -70 70 -70 0 70`},
	{redis: absent, valkey: 901, newData: true,
		writes: `HSETEX {hash} XX EX {ttl} FIELDS 1 {field} {n}|HSETEX {hash} NX EX {ttl} FIELDS 1 {field} {n}`},
}

// templates returns the templates of the feature's writes.
func (f *feature) templates() []string {
	return strings.FieldsFunc(f.writes, func(r rune) bool { return r == '|' || r == '\n' })
}

// release identifies a server's software.
type release struct {
	isValkey bool
	number   int // as in feature
}

func releaseAt(t *testing.T, addr string) release {
	version := infoField(t, addr, "valkey_version")
	isValkey := version != ""
	if !isValkey {
		version = infoField(t, addr, "redis_version")
	}
	var major, minor int
	if _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); err != nil {
		t.Fatal(err)
	}
	return release{isValkey, 100*major + minor}
}

func (r release) has(f feature) bool {
	return r.isValkey && r.number >= f.valkey || !r.isValkey && r.number >= f.redis
}

// featuresWhere returns the features that satisfy keep.
func featuresWhere(keep func(feature) bool) []feature {
	return slices.DeleteFunc(slices.Clone(features), func(f feature) bool { return !keep(f) })
}

// TestMigrationUsesEveryWrite checks that no write command is missing from features or the writes of modules.
func TestMigrationUsesEveryWrite(t *testing.T) {
	t.Parallel()
	used := map[string]bool{
		"flushall": true, // It would hide all differences. TestRedisReplicationRandomSequences uses it.
		"migrate":  true, // It is replicated as DEL.
		// An import starts over at the commands that move slots.
		"trimslots": true, "cluster|flushslot": true,
		// Vector sets are approximate, so they have tests of their own, such as TestImportVectorSets.
		"vadd": true, "vrem": true, "vsetattr": true,
		"bf.loadchunk": true, "cf.loadchunk": true, // copyFilter uses them.
	}
	modules := strings.Join([]string{moduleWrites, seriesWrites, searchWrites, suggestionWrites}, "|")
	for _, f := range append([]feature{{writes: modules}}, features...) {
		for _, template := range f.templates() {
			for line := range strings.SplitSeq(strings.ToLower(template), ";") {
				words := append(strings.Fields(line), "")
				used[words[0]], used[words[0]+"|"+words[1]] = true, true
			}
		}
	}
	writes := 0
	for _, c := range mustDoAt(t, startNode(t).Addr, "COMMAND").Elems {
		for _, info := range append(c.Elems[9].Elems, c) {
			if !strings.Contains(quoteReply(info.Elems[2]), `"write"`) {
				continue
			}
			if writes++; !used[strings.ToLower(string(info.Elems[0].Text))] {
				t.Errorf("no feature uses %s", info.Elems[0].Text)
			}
		}
	}
	if writes == 0 {
		t.Error("COMMAND lists no write command")
	}
}

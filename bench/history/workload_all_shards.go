package history

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// The AllShards workload has databases of its own. Each of the first two always holds one generation: a set of keys
// whose names begin with the same unique value. A command that misses a shard, or visits some slots twice, therefore
// finds or leaves a wrong set. The third database holds a larger generation that never changes, for SCAN.
const (
	generationKeys = 48
	constantKeys   = 200
	constantDB     = "3"

	// replaceScript replaces the contents of database ARGV[1] with ARGV[3] keys of the generation ARGV[2]. Some keys
	// get an expiry and a value of ARGV[4] bytes.
	replaceScript = `redis.call('SELECT', ARGV[1]) redis.call('FLUSHDB')
for i = 1, ARGV[3] do
  local key = ARGV[2] .. ':' .. i
  if i % 4 == 0 then redis.call('SETEX', key, 1000000, string.rep('x', ARGV[4])) else redis.call('SET', key, '') end
end return 0`
	listKeysScript = "redis.call('SELECT', ARGV[1]) return redis.call('KEYS', '*')"
)

var generationDBs = []string{"1", "2"}

// keysIn returns the number of keys that a database of the workload must have.
func keysIn(db string) int {
	if db == constantDB {
		return constantKeys
	}
	return generationKeys
}

func createGenerations(*session) request {
	create := func(db, valueSize string) request {
		return plain(client.Int, "EVAL", replaceScript, "0", db, "initial"+db, strconv.Itoa(keysIn(db)), valueSize)
	}
	return multi(create("1", "1"), create("2", "1"), create(constantDB, "10000"))
}

func allShardsTurn(_ context.Context, s *session) {
	switch db := pick(s, generationDBs); s.rand.IntN(8) {
	case 0, 1:
		s.inDatabase(db, func() { s.do(replaceGeneration(db, s.unique())) })
	case 2:
		s.do(plain(client.Simple, "SWAPDB", "1", "2"))
	case 3:
		s.inDatabase(db, func() { s.do(listKeys(db)) })
	case 4:
		s.inDatabase(constantDB, s.scanAll)
	default:
		db = pick(s, []string{db, constantDB})
		s.inDatabase(db, func() { s.do(command(step{kind: stepKeyCount, key: db}, decodeCount, "DBSIZE")) })
	}
}

// inDatabase calls f while db is selected. Afterwards the session is either in database 0 or disconnected.
func (s *session) inDatabase(db string, f func()) {
	use := func(db string) bool {
		return s.socket != nil && s.do(plain(client.Simple, "SELECT", db)).Outcome == Done
	}
	if use(db) {
		f()
	}
	if !use("0") {
		s.disconnect()
	}
}

func replaceGeneration(db, generation string) request {
	args := []string{"MSET"}
	for i := range generationKeys {
		args = append(args, fmt.Sprint(generation, ":", i), "")
	}
	isOK := func(v client.Value, _ *step) bool { return v.Kind == client.Simple }
	return multi(command(step{kind: stepReplaceKeys, key: db}, isOK, "FLUSHDB"), plain(client.Simple, args...))
}

func listKeys(db string) request {
	return command(step{kind: stepKeys, key: db}, decodeValues, "KEYS", "*")
}

// scanAll scans the constant database until it reaches the end or gets an error. The last operation records the keys.
func (s *session) scanAll() {
	cursor, found := "0", step{}
	decodePage := func(v client.Value, st *step) bool {
		if len(v.Elems) != 2 || !decodeValues(v.Elems[1], &found) {
			return false
		}
		cursor = string(v.Elems[0].Text)
		// SCAN may return a key more than once.
		st.values, st.observed = slices.Compact(slices.Sorted(slices.Values(found.values))), cursor == "0"
		return true
	}
	for {
		op := s.do(command(step{kind: stepKeys, key: constantDB}, decodePage, "SCAN", cursor, "COUNT", "40"))
		if op.Outcome != Done || cursor == "0" {
			return
		}
	}
}

func auditGenerations(*session) (reads []request) {
	for _, db := range []string{"1", "2", constantDB} {
		reads = append(reads, listKeys(db).sentAs("EVAL", listKeysScript, "0", db))
	}
	return reads
}

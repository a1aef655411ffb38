package programs

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// broadcastCommands are the commands that run on all shards.
var broadcastCommands = []saga.Command{
	{Spec: &dbsizeSpec, Run: dbsize, FastPath: dbsizeFastPath},
	{Spec: &flushallSpec, Run: flush("~flushall")},
	{Spec: &flushdbSpec, Run: flush("~flushdb")},
	{Spec: &keysSpec, Run: keys},
	{Spec: &randomkeySpec, Run: randomkey},
	{Spec: &scanSpec, Run: scan, StartSlot: scanStartSlot},
	{Spec: &swapdbSpec, Run: swapdb},
}

// runOnAllShards runs one step on every shard that the command applies to.
func runOnAllShards(t *saga.Tx, name string, args ...[]byte) []saga.Step {
	steps := stepsForAllShards(t, name, args...)
	t.Do(steps)
	return steps
}

func stepsForAllShards(t *saga.Tx, name string, args ...[]byte) []saga.Step {
	cmd := t.Find(name)
	args = append([][]byte{nil}, args...)
	steps := t.Steps(t.Shards())[:0]
	for i := range t.Shards() {
		if t.IncludesShard(i) {
			steps = append(steps, saga.Step{Cmd: cmd, Args: args, Shard: i})
		}
	}
	return steps
}

var dbsizeSpec = command.Spec{
	Name:       "dbsize",
	Number:     71,
	Group:      command.GroupServer,
	Since:      "1.0.0",
	Summary:    "Returns the number of keys in the current database",
	Complexity: "O(1)",
	Arity:      1,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatKeyspace,
	Tips:       []string{"request_policy:all_shards", "response_policy:agg_sum"},
	Route:      command.RouteBroadcast,
	NodeScoped: true,
	Merge:      command.MergeSum,
}

// dbsizeFastPath executes DBSIZE without a saga. It succeeds only if this node holds all shards and no key is being
// added or removed.
func dbsizeFastPath(e *saga.Env, call *saga.Call) bool {
	slots := e.Topology.Load().Slots
	n, ok := e.Shards.Keys.Keys(call.DB, slots.Shards())
	ok = ok && e.Topology.Load().SameRanges(slots)
	if ok {
		call.Out.Int(n)
	}
	return ok
}

func dbsize(t *saga.Tx) {
	total := int64(0)
	if shards := t.LockedShards(); shards != nil {
		total = int64(countKeysIn(shards, t.DB))
	} else {
		_, total, _ = shardKeyCounts(t)
	}
	t.Out.Int(total)
}

// countKeysIn returns the number of keys that the given shards hold in database db.
func countKeysIn(shards []shard.View, db int) (n int) {
	for _, s := range shards {
		n += s.KeyCount(db)
	}
	return n
}

// shardKeyCounts returns the number of keys in the current database on each shard, indexed by shard, together with
// their sum and a random number in [0, 2^63).
func shardKeyCounts(t *saga.Tx) (keys []int64, total, random int64) {
	steps := runOnAllShards(t, "~keycount")
	keys = make([]int64, t.Shards())
	for i := range steps {
		_, rest := reply.Parse(steps[i].Reply)
		n, rest := reply.Parse(rest)
		shardRandom, _ := reply.Parse(rest)
		keys[steps[i].Shard] = n.Int
		total += n.Int
		random ^= shardRandom.Int
	}
	return keys, total, random
}

var flushdbSpec = command.Spec{
	Name:       "flushdb",
	Number:     88,
	Group:      command.GroupServer,
	Since:      "1.0.0",
	Summary:    "Deletes all keys in the current database",
	Complexity: "O(N), where N is the number of keys in the database",
	Arity:      -1,
	Flags:      command.Write,
	ACL:        command.CatKeyspace | command.CatDangerous,
	Tips:       []string{"request_policy:all_shards", "response_policy:all_succeeded"},
	Route:      command.RouteBroadcast,
	NodeScoped: true,
	Merge:      command.MergeOK,
	Args: []command.Arg{
		{Name: "flush-type", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "async", Type: command.ArgPureToken, Token: "ASYNC", Since: "4.0.0"},
			{Name: "sync", Type: command.ArgPureToken, Token: "SYNC", Since: "6.2.0"},
		}},
	},
	History: []command.Change{
		{Since: "4.0.0", Description: "Adds the `ASYNC` option."},
		{Since: "6.2.0", Description: "Adds the `SYNC` option."},
	},
}

var flushallSpec = command.Spec{
	Name:       "flushall",
	Number:     87,
	Group:      command.GroupServer,
	Since:      "1.0.0",
	Summary:    "Deletes all keys in all databases",
	Complexity: "O(N), where N is the number of keys in all databases",
	Arity:      -1,
	Flags:      command.Write,
	ACL:        command.CatKeyspace | command.CatDangerous,
	Tips:       []string{"request_policy:all_shards", "response_policy:all_succeeded"},
	Route:      command.RouteBroadcast,
	NodeScoped: true,
	Merge:      command.MergeOK,
	Args: []command.Arg{
		{Name: "flush-type", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "async", Type: command.ArgPureToken, Token: "ASYNC", Since: "4.0.0"},
			{Name: "sync", Type: command.ArgPureToken, Token: "SYNC", Since: "6.2.0"},
		}},
	},
	History: []command.Change{
		{Since: "4.0.0", Description: "Adds the `ASYNC` option."},
		{Since: "6.2.0", Description: "Adds the `SYNC` option."},
	},
}

// flush returns the program for FLUSHDB or FLUSHALL. ASYNC and SYNC behave the same, because the memory of a
// large database is always freed incrementally after the command returns.
func flush(step string) saga.Program {
	return func(t *saga.Tx) {
		if len(t.Args) > 2 ||
			len(t.Args) == 2 && !engine.IsKeyword(t.Args[1], "ASYNC") && !engine.IsKeyword(t.Args[1], "SYNC") {
			t.Out.Error(reply.ErrSyntax)
			return
		}
		holdReplyForSave(t)
		if t.Cmd.Spec == &flushdbSpec {
			t.NoteFlush(t.DB)
		} else {
			t.NoteFlush()
		}
		runOnAllShards(t, step)
		notifyFlushed(t)
		t.Out.OK()
	}
}

var swapdbSpec = command.Spec{
	Name:       "swapdb",
	Number:     217,
	Group:      command.GroupServer,
	Since:      "4.0.0",
	Summary:    "Swaps the contents of two databases",
	Complexity: "O(N), where N is the number of clients that watch or are blocked on keys in either database",
	Arity:      3,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatKeyspace | command.CatDangerous,
	Route:      command.RouteBroadcast,
	Merge:      command.MergeOK,
	Args: []command.Arg{
		{Name: "index1", Type: command.ArgInteger},
		{Name: "index2", Type: command.ArgInteger},
	},
}

const (
	errFirstDB  reply.Error = "ERR invalid first DB index"
	errSecondDB reply.Error = "ERR invalid second DB index"
)

func swapdb(t *saga.Tx) {
	a, ok := num.ParseInt(t.Args[1])
	if !ok || a != int64(int32(a)) {
		t.Out.Error(errFirstDB)
		return
	}
	b, ok := num.ParseInt(t.Args[2])
	if !ok || b != int64(int32(b)) {
		t.Out.Error(errSecondDB)
		return
	}
	if a < 0 || a >= keyspace.Databases || b < 0 || b >= keyspace.Databases {
		t.Out.Error(reply.ErrDBIndex)
		return
	}
	t.NoteSwap(int(a), int(b))
	runOnAllShards(t, "~swapdb", t.Args[1], t.Args[2])
	notifyFlushed(t)
	t.Out.OK()
}

var keysSpec = command.Spec{
	Name:       "keys",
	Number:     120,
	Group:      command.GroupGeneric,
	Since:      "1.0.0",
	Summary:    "Returns all keys that match a glob pattern",
	Complexity: "O(N), where N is the number of keys in the database, assuming keys and patterns of bounded length",
	Arity:      2,
	Flags:      command.ReadOnly,
	ACL:        command.CatKeyspace | command.CatDangerous,
	Tips:       []string{"request_policy:all_shards", "nondeterministic_output_order"},
	Route:      command.RouteBroadcast,
	NodeScoped: true,
	Merge:      command.MergeConcat,
	Args: []command.Arg{
		{Name: "pattern", Type: command.ArgPattern},
	},
}

// maxReplyGrowth caps the space reserved for the rest of a reply, as a multiple of the bytes already written.
const maxReplyGrowth = 4

func keys(t *saga.Tx) {
	if glob.TooComplex(t.Args[1]) {
		t.Out.Error(reply.ErrPatternTooComplex)
		return
	}
	if shards := t.LockedShards(); shards != nil {
		from, n, visited := len(t.Out.Buf), 0, 0
		remaining := countKeysIn(shards, t.DB)
		const keysPerElementCost = 8
		t.Mode().RestartIfLarge(remaining / keysPerElementCost)
		for _, s := range shards {
			t.Out.Buf = slices.Grow(t.Out.Buf,
				min(estimateRemainingBytes(len(t.Out.Buf)-from, visited, remaining), t.ReplyLimit()))
			size := s.KeyCount(t.DB)
			visited, remaining = visited+size, remaining-size
			n += s.WriteKeys(t.Out, t.DB, t.Args[1])
		}
		t.Out.ArrayAt(from, n)
		return
	}
	steps := runOnAllShards(t, "~keys", t.Args[1])
	total := 0
	for i := range steps {
		v, rest := reply.Parse(steps[i].Reply)
		total += v.Len
		steps[i].Reply = rest
	}
	t.Out.Array(total)
	for i := range steps {
		t.Out.Raw(steps[i].Reply)
	}
}

// estimateRemainingBytes estimates the reply size for the remaining keys from the bytes written for the keys visited so
// far. Reserving the space at once avoids copying the reply repeatedly as it grows.
func estimateRemainingBytes(written, visited, remaining int) int {
	return min(written/max(visited, 1)*remaining, maxReplyGrowth*written)
}

var randomkeySpec = command.Spec{
	Name:       "randomkey",
	Number:     167,
	Group:      command.GroupGeneric,
	Since:      "1.0.0",
	Summary:    "Returns a random key from the current database",
	Complexity: "O(1)",
	Arity:      1,
	Flags:      command.ReadOnly,
	ACL:        command.CatKeyspace,
	Tips:       []string{"request_policy:all_shards", "response_policy:special", "nondeterministic_output"},
	Route:      command.RouteBroadcast,
	NodeScoped: true,
}

// randomkey picks a shard, weighted by its number of keys, and then one of its keys. If the shard finds that all its
// keys have expired, the draw is repeated among the remaining shards.
func randomkey(t *saga.Tx) {
	for {
		shard, ok := pickShard(t)
		if !ok {
			t.Out.Null()
			return
		}
		steps := t.Steps(1)
		steps[0] = saga.Step{Cmd: t.Find("~randomkey"), Args: withKeepOption(t, nil), Shard: shard}
		t.Do(steps)
		if v, _ := reply.Parse(steps[0].Reply); !v.Null() {
			t.Out.Bulk(v.Bulk)
			return
		}
	}
}

// pickShard returns a random shard, weighted by its number of keys. ok is false if no shard has any keys.
func pickShard(t *saga.Tx) (shard int, ok bool) {
	shards := t.LockedShards()
	if len(shards) == 0 {
		keys, total, random := shardKeyCounts(t)
		if total == 0 {
			return 0, false
		}
		return shardOfNthKey(random%total, func(i int) int64 { return keys[i] }), true
	}
	total := int64(countKeysIn(shards, t.DB))
	if total == 0 {
		return 0, false
	}
	random := int64(shards[0].Random() >> 1)
	keysOf := func(i int) int64 { return int64(shards[i].KeyCount(t.DB)) }
	return shards[shardOfNthKey(random%total, keysOf)].Index(), true
}

// shardOfNthKey returns the index of the shard that holds the nth key, counting keys consecutively across shards.
func shardOfNthKey(n int64, keysOf func(i int) int64) (i int) {
	for n >= keysOf(i) {
		n -= keysOf(i)
		i++
	}
	return i
}

var scanSpec = command.Spec{
	Name:       "scan",
	Number:     178,
	Group:      command.GroupGeneric,
	Since:      "2.8.0",
	Summary:    "Iterates incrementally over the keys in the current database",
	Complexity: "O(1) per call and O(N) for a full iteration, where N is the number of keys",
	Arity:      -2,
	Flags:      command.ReadOnly,
	ACL:        command.CatKeyspace,
	Tips:       []string{"nondeterministic_output", "request_policy:special", "response_policy:special"},
	Route:      command.RouteBroadcast,
	NodeScoped: true,
	Args: []command.Arg{
		{Name: "cursor", Type: command.ArgInteger},
		{Name: "pattern", Type: command.ArgPattern, Token: "MATCH", Optional: true},
		{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
		{Name: "type", Type: command.ArgString, Token: "TYPE", Since: "6.0.0", Optional: true},
	},
	History: []command.Change{
		{Since: "6.0.0", Description: "Adds the `TYPE` option."},
	},
}

// scanOptions holds the options that follow SCAN's cursor. An empty kind matches every type.
type scanOptions struct {
	count         int64
	pattern, kind []byte
}

// defaultScanCount is the number of keys that SCAN examines if COUNT is not given.
const defaultScanCount = 10

// scan visits the slots in order, regardless of which shard holds them. The cursor is a keyspace scan position whose
// high bits are the slot, so it stays valid when slots move. Cursor 0 starts a scan and, in a reply, marks its end.
func scan(t *saga.Tx) {
	cursor, ok := num.ParseUint(t.Args[1])
	if !ok {
		t.Out.Error(reply.ErrInvalidCursor)
		return
	}
	o, ok := parseScan(t, t.Args[2:])
	if !ok {
		return
	}
	cursor, pages, found := scanFrom(t, cursor, keyspace.ScanEnd, &o)
	if cursor >= keyspace.ScanEnd {
		cursor = 0
	}
	t.Out.Array(2)
	t.Out.BulkInt(int64(cursor))
	t.Out.Array(found)
	for _, page := range pages {
		t.Out.Raw(page)
	}
}

// ScanRange continues a scan of the slots between two keyspace scan positions. end is exclusive and must be the start
// of a slot. options holds the options of SCAN. The scan is complete if next is at least end. If an option is invalid,
// ScanRange writes an error reply and returns false.
func ScanRange(t *saga.Tx, from, end uint64, options [][]byte) (next uint64, keys [][]byte, ok bool) {
	o, ok := parseScan(t, options)
	if !ok {
		return 0, nil, false
	}
	next, pages, _ := scanFrom(t, from, end, &o)
	for _, page := range pages {
		for len(page) > 0 {
			var key reply.Value
			if key, page = reply.Parse(page); uint64(slot.In(t.Slots(), key.Bulk))<<data.ScanBits < end {
				keys = append(keys, key.Bulk)
			}
		}
	}
	return next, keys, true
}

// scanStartSlot returns the slot at which a SCAN resumes.
func scanStartSlot(args [][]byte) (start uint16, ok bool) {
	cursor, ok := num.ParseUint(args[1])
	return uint16(cursor >> data.ScanBits), ok && cursor < keyspace.ScanEnd
}

// stepArgs returns the arguments of a ~scan step that starts at the position from and visits about count keys.
func (o *scanOptions) stepArgs(t *saga.Tx, from uint64, count int64) [][]byte {
	return withKeepOption(t, nil, num.AppendInt(nil, int64(from)), num.AppendInt(nil, count), o.pattern, o.kind)
}

// withKeepOption returns the arguments of a ~scan or ~randomkey step, followed by KEEP if the step must leave expired
// keys in place.
func withKeepOption(t *saga.Tx, args ...[]byte) [][]byte {
	if t.Nested && t.Env().Shards.Config().NestedScansKeepExpired {
		args = append(args, []byte("KEEP"))
	}
	return t.StepArgs(args...)
}

// maxBatchedScanCount is the largest COUNT with which a SCAN may run as part of a batch.
const maxBatchedScanCount = 1 << 14

// scanFrom scans from cursor and returns the next cursor, the encoded key names and the number of keys found. If a
// round finds too few keys and the saga is coordinated, the next round queries twice as many shards, so that a sparse
// keyspace takes few round trips. The scan stops at the position limit, although the last shard may scan beyond it.
func scanFrom(t *saga.Tx, cursor, limit uint64, o *scanOptions) (next uint64, pages [][]byte, found int) {
	step, growth := t.Find("~scan"), 1
	if t.Mode().Coordinated() {
		growth = 2
	}
	if o.count > maxBatchedScanCount {
		t.Mode().RestartIfInterleaved()
	}
	for remaining, fanOut := o.count, 1; remaining > 0 && cursor < limit; fanOut *= growth {
		var steps []saga.Step
		for from := cursor; len(steps) < fanOut && from < limit; {
			shard := t.Slots().Shard(uint16(from >> data.ScanBits))
			if t.IncludesShard(shard) {
				steps = append(steps, saga.Step{Cmd: step, Shard: shard, Args: o.stepArgs(t, from, remaining)})
			}
			first, count := t.Slots().Range(shard)
			from = uint64(first+count) << data.ScanBits
			if len(steps) == 0 {
				cursor = from
			}
		}
		if len(steps) > 0 {
			t.Do(steps)
		}
		for i := range steps {
			_, rest := reply.Parse(steps[i].Reply)
			end, rest := reply.Parse(rest)
			visited, rest := reply.Parse(rest)
			names, rest := reply.Parse(rest)
			cursor, remaining, found = uint64(end.Int), remaining-visited.Int, found+names.Len
			if pages = append(pages, rest); remaining <= 0 {
				break // the next SCAN call visits the remaining shards again
			}
		}
	}
	return cursor, pages, found
}

func parseScan(t *saga.Tx, args [][]byte) (o scanOptions, ok bool) {
	o = scanOptions{count: defaultScanCount, pattern: []byte("*")}
	for i := 0; i < len(args); i += 2 {
		last := i+1 == len(args)
		switch {
		case engine.IsKeyword(args[i], "COUNT") && !last:
			if o.count, ok = num.ParseInt(args[i+1]); !ok {
				t.Out.Error(reply.ErrNotInteger)
				return o, false
			}
			if o.count < 1 {
				t.Out.Error(reply.ErrSyntax)
				return o, false
			}
		case engine.IsKeyword(args[i], "MATCH") && !last:
			if o.pattern = args[i+1]; glob.TooComplex(o.pattern) {
				t.Out.Error(reply.ErrPatternTooComplex)
				return o, false
			}
		case engine.IsKeyword(args[i], "TYPE") && !last:
			o.kind = args[i+1]
		case engine.IsKeyword(args[i], "NOVALUES"):
			t.Out.Error(reply.ErrNoValues)
			return o, false
		default:
			t.Out.Error(reply.ErrSyntax)
			return o, false
		}
	}
	return o, true
}

// SCAN cursors must stay below 2^53, because some clients store them as doubles.
const _ = uint64(1<<53) - uint64(slot.Count)<<data.ScanBits

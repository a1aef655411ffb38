package programs

import (
	"bytes"
	"math"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/generic"
)

var genericCommands = []saga.Command{
	{Spec: &copySpec, Run: copyKey, Dynamic: true, DeclaresKeys: func(args [][]byte) bool {
		return len(args) < minArgsWithDB
	}},
	{Spec: &delSpec, Plan: sumPlan("~del")},
	{Spec: &existsSpec, Plan: sumPlan("~exists")},
	{Spec: &moveSpec, Run: move, Dynamic: true},
	{Spec: &renameSpec, Run: func(t *saga.Tx) { renameKey(t, false) }},
	{Spec: &renamenxSpec, Run: func(t *saga.Tx) { renameKey(t, true) }},
	{Spec: &touchSpec, Plan: sumPlan("~touch")},
	{Spec: &unlinkSpec, Plan: sumPlan("~del")},
	{Spec: &generic.ObjectHelpSpec, Run: objectHelp},
	{Spec: &generic.MemoryHelpSpec, Run: memoryHelp},
}

var delSpec = command.Spec{
	Name:       "del",
	Number:     75,
	Group:      command.GroupGeneric,
	Since:      "1.0.0",
	Summary:    "Deletes keys",
	Complexity: "O(N), where N is the number of keys; a collection costs time proportional to its size",
	Arity:      -2,
	Flags:      command.Write,
	ACL:        command.CatKeyspace,
	Keys: []command.KeySpec{
		{Access: command.RM | command.Delete, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 1}},
	},
	Tips:  []string{"request_policy:multi_shard", "response_policy:agg_sum"},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey, Multiple: true},
	},
}

var unlinkSpec = command.Spec{
	Name:       "unlink",
	Number:     230,
	Group:      command.GroupGeneric,
	Since:      "4.0.0",
	Summary:    "Deletes keys and frees their memory in the background",
	Complexity: "O(1) per key, plus O(N) in the background to free its N allocations",
	Arity:      -2,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatKeyspace,
	Keys: []command.KeySpec{
		{Access: command.RM | command.Delete, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 1}},
	},
	Tips:  []string{"request_policy:multi_shard", "response_policy:agg_sum"},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey, Multiple: true},
	},
}

var existsSpec = command.Spec{
	Name:       "exists",
	Number:     83,
	Group:      command.GroupGeneric,
	Since:      "1.0.0",
	Summary:    "Returns how many of the given keys exist",
	Complexity: "O(N), where N is the number of keys",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatKeyspace,
	Keys: []command.KeySpec{
		{Access: command.RO, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 1}},
	},
	Tips:  []string{"request_policy:multi_shard", "response_policy:agg_sum"},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey, Multiple: true},
	},
	History: []command.Change{
		{Since: "3.0.3", Description: "Accepts multiple keys."},
	},
}

var touchSpec = command.Spec{
	Name:       "touch",
	Number:     219,
	Group:      command.GroupGeneric,
	Since:      "3.2.1",
	Summary:    "Updates the last access time of keys and returns how many exist",
	Complexity: "O(N), where N is the number of keys",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatKeyspace,
	Keys: []command.KeySpec{
		{Access: command.RO, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 1}},
	},
	Tips:  []string{"request_policy:multi_shard", "response_policy:agg_sum"},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey, Multiple: true},
	},
}

// sumPlan returns a plan that runs step on every key and replies with the sum of the results.
func sumPlan(step string) *saga.Plan {
	return &saga.Plan{
		SingleKey: step,
		Steps: func(t *saga.Tx) []saga.Step {
			cmd := t.Find(step)
			steps := t.Steps(len(t.Args) - 1)
			for i := range steps {
				s := &steps[i]
				s.Cmd, s.Args, s.Key = cmd, t.Args[i:i+2], 1
			}
			return steps
		},
		Reply: func(t *saga.Tx, steps []saga.Step) { t.Out.Int(saga.SumReplies(steps)) },
	}
}

var renameSpec = command.Spec{
	Name:       "rename",
	Number:     170,
	Group:      command.GroupGeneric,
	Since:      "1.0.0",
	Summary:    "Renames a key, overwriting the destination if it exists",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Write,
	ACL:        command.CatKeyspace,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Delete, Begin: command.Begin{Index: 1},
			Find: command.Find{Step: 1}},
		{Access: command.OW | command.Update, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "newkey", Type: command.ArgKey, KeySpec: 1},
	},
}

var renamenxSpec = command.Spec{
	Name:       "renamenx",
	Number:     171,
	Group:      command.GroupGeneric,
	Since:      "1.0.0",
	Summary:    "Renames a key unless the destination exists",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatKeyspace,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Delete, Begin: command.Begin{Index: 1},
			Find: command.Find{Step: 1}},
		{Access: command.OW | command.Insert, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "newkey", Type: command.ArgKey, KeySpec: 1},
	},
	History: []command.Change{
		{Since: "3.2.0", Description: "The source and the destination may be the same key."},
	},
}

func renameKey(t *saga.Tx, nx bool) {
	src, dst := t.Args[1], t.Args[2]
	writeReply := func(done bool) {
		switch {
		case !nx:
			t.Out.OK()
		case done:
			t.Out.Int(1)
		default:
			t.Out.Int(0)
		}
	}
	if bytes.Equal(src, dst) {
		if !keyExists(t, src) {
			t.Out.Error(reply.ErrNoSuchKey)
			return
		}
		writeReply(false)
		return
	}
	if t.ShardOf(src) == t.ShardOf(dst) {
		v := renameInShard(t, nx)
		if v.IsError() {
			t.Out.Error(reply.Error(v.Bulk))
			return
		}
		if v.Int != generic.RenameByCopy {
			writeReply(v.Int == 1)
			return
		}
	}
	value, destExists := readCopySource(t, src, t.DB, dst, nx)
	if !value.exists {
		t.Out.Error(reply.ErrNoSuchKey)
		return
	}
	if destExists {
		writeReply(false)
		return
	}
	after := value.stepsAfterRename(t, src, dst)
	if value.image == nil {
		value.copyLarge(t, src, t.DB, dst, "rename_to", func() {
			runTransient(t, "~drop", nil, src, []byte("rename_from"))
		})
		t.Do(after)
		writeReply(true)
		return
	}
	t.DoAtPrepare(append([]saga.Step{
		{Cmd: t.Find("~drop"), Args: [][]byte{nil, src, []byte("rename_from")}, Key: 1},
		{Cmd: t.Find("~put"), Args: [][]byte{nil, dst, value.image, []byte("rename_to")}, Key: 1},
	}, after...))
	writeReply(true)
}

// renameInShard runs ~rename for two keys of one shard, and returns its reply.
func renameInShard(t *saga.Tx, nx bool) reply.Value {
	args, dst := t.Args, t.Args[2]
	if nx {
		args = append(args[:3:3], []byte("NX"))
	}
	steps := t.Steps(2)
	steps[0] = saga.Step{Cmd: t.Find("~exists"), Args: [][]byte{engine.InternalLookup, dst}, Key: 1}
	steps[1] = saga.Step{Cmd: t.Find("~rename"), Args: args, Key: 1}
	// The first step only adds the new name to the saga. It is needed for a nested call, because a script might not
	// have declared that key.
	if !t.Nested {
		steps = steps[1:]
	}
	t.Do(steps)
	v, _ := reply.Parse(steps[len(steps)-1].Reply)
	return v
}

// keyExists reports whether a key exists, without counting the check as an access.
func keyExists(t *saga.Tx, key []byte) bool {
	v, _ := reply.Parse(t.DoOne(t.Find("~exists"), engine.InternalLookup, key))
	return v.Int == 1
}

// readCopySource returns the value at src. With checkDest it also reports whether dst exists in database db. If dst
// exists, the returned value may have no image.
func readCopySource(t *saga.Tx, src []byte, db int, dst []byte, checkDest bool) (value copySource, destExists bool) {
	// Reading the image up front is worth its cost only if it saves a round trip.
	if db != t.DB || checkDest && !t.Mode().Coordinated() {
		if !keyExists(t, src) {
			return copySource{}, false
		}
		if keyExistsIn(t, db, dst) && checkDest { // the lookup is needed either way, to add dst to the saga
			return copySource{exists: true}, true
		}
		checkDest = false
	}
	steps := t.Steps(2)
	steps[0] = imageStep(t, src)
	if checkDest {
		steps[1] = saga.Step{Cmd: t.Find("~exists"), Args: t.StepArgs(engine.InternalLookup, dst), Key: 1}
	} else {
		steps = steps[:1]
	}
	t.Do(steps)
	if checkDest {
		if exists, _ := reply.Parse(steps[1].Reply); exists.Int == 1 {
			return copySource{exists: steps[0].Reply[1] != '-'}, true // a missing source replies with $-1
		}
	}
	return parseCopySource(t, steps[0].Reply), false
}

// keyExistsIn reports whether a key exists in database db. As a side effect, it adds that key to the saga.
func keyExistsIn(t *saga.Tx, db int, key []byte) bool {
	selected := t.DB
	t.DB = db
	defer func() { t.DB = selected }()
	return keyExists(t, key)
}

var moveSpec = command.Spec{
	Name:       "move",
	Number:     139,
	Group:      command.GroupGeneric,
	Since:      "1.0.0",
	Summary:    "Moves a key to another database",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatKeyspace,
	Keys:       command.Key1(command.RW | command.Access | command.Update),
	Route:      command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "db", Type: command.ArgInteger},
	},
}

func move(t *saga.Tx) {
	db, ok := databaseArg(t, t.Args[2])
	if !ok {
		return
	}
	if db == t.DB {
		t.Out.Error(reply.ErrSameObject)
		return
	}
	if keyExistsIn(t, db, t.Args[1]) {
		t.Out.Int(0)
		return
	}
	args := [][]byte{nil, t.Args[1], num.AppendInt(nil, int64(db))}
	t.DoAndReply([]saga.Step{{Cmd: t.Find("~move"), Args: args, Key: 1}})
}

const errIntRange reply.Error = "ERR value is out of range, value must between -2147483648 and 2147483647"

// databaseArg parses a database index. On failure it writes the error reply.
func databaseArg(t *saga.Tx, arg []byte) (db int, ok bool) {
	n, ok := num.ParseInt(arg)
	switch {
	case !ok:
		t.Out.Error(reply.ErrNotInteger)
	case n < math.MinInt32 || n > math.MaxInt32:
		t.Out.Error(errIntRange)
	case n < 0 || n >= keyspace.Databases:
		t.Out.Error(reply.ErrDBIndex)
	default:
		return int(n), true
	}
	return 0, false
}

var copySpec = command.Spec{
	Name:       "copy",
	Number:     70,
	Group:      command.GroupGeneric,
	Since:      "6.2.0",
	Summary:    "Copies a value to another key",
	Complexity: "O(1) for a string; up to O(N) for a collection of N elements",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatKeyspace,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 1}, Find: command.Find{Step: 1}},
		{Access: command.OW | command.Update, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "source", Type: command.ArgKey},
		{Name: "destination", Type: command.ArgKey, KeySpec: 1},
		{Name: "destination-db", Type: command.ArgInteger, Token: "DB", Optional: true},
		{Name: "replace", Type: command.ArgPureToken, Token: "REPLACE", Optional: true},
	},
}

var copyToEvent = []byte("copy_to")

func copyKey(t *saga.Tx) {
	db, replace, ok := parseCopy(t)
	if !ok {
		return
	}
	src, dst := t.Args[1], t.Args[2]
	if db == t.DB && bytes.Equal(src, dst) {
		t.Out.Error(reply.ErrSameObject)
		return
	}
	value, destExists := readCopySource(t, src, db, dst, !replace)
	if !value.exists || destExists {
		t.Out.Int(0)
		return
	}
	steps := value.stepsAfterCopy(t, src, dst)
	if value.image == nil {
		value.copyLarge(t, src, db, dst, "copy_to", nil)
	} else {
		put := t.Steps(1)
		put[0] = saga.Step{Cmd: t.Find("~put"), Args: t.StepArgs(nil, dst, value.image, copyToEvent), Key: 1}
		steps = append(put, steps...)
	}
	if selected := t.DB; db != selected {
		t.DB = db
		t.Do(steps) // DoAtPrepare would run them after t.DB has been restored
		t.DB = selected
	} else if len(steps) > 0 {
		t.DoAtPrepare(steps)
	}
	t.Out.Int(1)
}

// minArgsWithDB is the smallest number of arguments of a COPY that has the DB option.
const minArgsWithDB = 5

// parseCopy parses the options [DB <n>] [REPLACE].
func parseCopy(t *saga.Tx) (db int, replace, ok bool) {
	db = t.DB
	for i := 3; i < len(t.Args); i++ {
		switch {
		case engine.IsKeyword(t.Args[i], "REPLACE"):
			replace = true
		case engine.IsKeyword(t.Args[i], "DB") && i+1 < len(t.Args):
			i++
			if db, ok = databaseArg(t, t.Args[i]); !ok {
				return 0, false, false
			}
		default:
			t.Out.Error(reply.ErrSyntax)
			return 0, false, false
		}
	}
	return db, replace, true
}

package command_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/commandtest"
	"pgregory.net/rapid"
)

func recordedTable(t testing.TB) *command.Table {
	t.Helper()
	table, err := command.NewTable(commandtest.Specs(t), internalSpecs)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

var internalSpecs = []*command.Spec{
	{Name: "half-of-mset", Arity: -3, Flags: command.Internal | command.Write, Route: command.RouteLocal},
}

func splitArgs(line string) [][]byte {
	var args [][]byte
	for _, word := range strings.Fields(line) {
		args = append(args, []byte(word))
	}
	return args
}

func TestLookupFindsEveryNameInAnyCase(t *testing.T) {
	table := recordedTable(t)
	for _, info := range table.All() {
		if info.Flags&command.Internal != 0 {
			continue
		}
		find := table.Lookup
		if info.Parent != nil {
			find = info.Parent.Sub
		}
		mixed := strings.ToUpper(info.Name[:1]) + info.Name[1:]
		for _, name := range []string{info.Name, strings.ToUpper(info.Name), mixed} {
			if got := find([]byte(name)); got != info {
				t.Errorf("lookup of %q = %v, want %s", name, got, info.FullName)
			}
		}
		if got := table.ByFullName([]byte(strings.ToUpper(info.FullName))); got != info {
			t.Errorf("ByFullName(%q) = %v", info.FullName, got)
		}
	}
}

// TestLookupMatchesBuiltinMap compares Table.Lookup with a Go map, using names that are mutated, extended or truncated.
func TestLookupMatchesBuiltinMap(t *testing.T) {
	table := recordedTable(t)
	byName := map[string]*command.Info{}
	var names []string
	for _, info := range table.Top() {
		byName[info.Name] = info
		names = append(names, info.Name)
	}
	rapid.Check(t, func(t *rapid.T) {
		word := []byte(rapid.SampledFrom(names).Draw(t, "name"))
		switch rapid.IntRange(0, 4).Draw(t, "change") {
		case 1:
			word[rapid.IntRange(0, len(word)-1).Draw(t, "at")] ^= rapid.Byte().Draw(t, "by")
		case 2:
			word = append(word, rapid.SliceOfN(rapid.Byte(), 0, 30).Draw(t, "more")...)
		case 3:
			word = word[:rapid.IntRange(0, len(word)).Draw(t, "cut")]
		case 4:
			word = rapid.SliceOfN(rapid.Byte(), 0, 40).Draw(t, "any")
		}
		want := byName[asciiLower(word)]
		if got := table.Lookup(word); got != want {
			t.Fatalf("Lookup(%q) = %v, want %v", word, got, want)
		}
	})
}

func asciiLower(word []byte) string {
	lower := []byte(string(word))
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] = c + 'a' - 'A'
		}
	}
	return string(lower)
}

func TestInternalCommandsAreHidden(t *testing.T) {
	table := recordedTable(t)
	name := internalSpecs[0].Name
	info := table.Internal(name)
	if info == nil || info.Spec != internalSpecs[0] || table.ByID(info.ID) != info {
		t.Fatalf("Internal(%q) = %v", name, info)
	}
	if table.Lookup([]byte(name)) != nil || table.ByFullName([]byte(name)) != nil {
		t.Error("a client can call an internal command")
	}
	if _, errReply := table.Resolve(splitArgs(name + " a b")); !strings.HasPrefix(string(errReply),
		"ERR unknown command") {
		t.Errorf("Resolve returned %q", errReply)
	}
	if table.Internal("get") != nil {
		t.Error("Internal found a public command")
	}
	for _, top := range table.Top() {
		if top == info {
			t.Error("COMMAND lists an internal command")
		}
	}
}

func TestIDsAreDenseAndInOrder(t *testing.T) {
	first, second := recordedTable(t), recordedTable(t)
	for id, info := range first.All() {
		if info.ID != id || first.ByID(id) != info || second.ByID(id).FullName != info.FullName {
			t.Fatalf("index %d holds %s with ID %d; a second table has %s",
				id, info.FullName, info.ID, second.ByID(id).FullName)
		}
	}
	if first.Len() != len(first.All()) {
		t.Errorf("Len() = %d, want %d", first.Len(), len(first.All()))
	}
}

func TestResolveErrors(t *testing.T) {
	table := recordedTable(t)
	for _, c := range []struct{ line, want string }{
		{"GeT k", ""},
		{"config get x", ""},
		{"CONFIG GET x", ""},
		{"command", ""},
		{"get", "ERR wrong number of arguments for 'get' command"},
		{"GET a b", "ERR wrong number of arguments for 'get' command"},
		{"config", "ERR wrong number of arguments for 'config' command"},
		{"CONFIG GET", "ERR wrong number of arguments for 'config|get' command"},
		{"CONFIG x", "ERR unknown subcommand 'x'. Try CONFIG HELP."},
		{"config|get x", "ERR unknown command 'config|get', with args beginning with: 'x' "},
		{"nosuch", "ERR unknown command 'nosuch'"},
		{"nosuch a b", "ERR unknown command 'nosuch', with args beginning with: 'a' 'b' "},
	} {
		info, errReply := table.Resolve(splitArgs(c.line))
		if string(errReply) != c.want || (info == nil) != strings.Contains(c.want, "unknown") {
			t.Errorf("%s: %v, %q; want %q", c.line, info, errReply, c.want)
		}
	}
}

func TestKeyPos(t *testing.T) {
	table := recordedTable(t)
	for name, want := range map[string]int{
		"get": 1, "set": 1, "object|encoding": 2, "memory|usage": 2, "bitfield": 1,
		"mget": 0, "eval": 0, "sort": 0, "migrate": 0, "copy": 0, "ping": 0, "spublish": 0, "xread": 0,
	} {
		if got := table.ByFullName([]byte(name)).KeyPos; got != want {
			t.Errorf("%s: KeyPos %d, want %d", name, got, want)
		}
	}
}

func TestInconsistentSpecsAreRejected(t *testing.T) {
	key := command.Key1(command.RO)
	for want, specs := range map[string][]*command.Spec{
		`command "get": declared twice`: {{Name: "get", Arity: 2}, {Name: "get", Arity: 2}},
		`command "a|b": declared twice`: {{Name: "a", Arity: -2,
			Subs: []*command.Spec{{Name: "b", Arity: 2}, {Name: "b", Arity: 2}}}},
		`command "i": declared twice`: {{Name: "i", Arity: 1, Flags: command.Internal},
			{Name: "i", Arity: 1, Flags: command.Internal}},
		"an internal command cannot have subcommands": {{Name: "i", Arity: -2, Flags: command.Internal,
			Subs: []*command.Spec{{Name: "b", Arity: 2}}}},
		`a subcommand has subcommands`: {{Name: "a", Arity: -2,
			Subs: []*command.Spec{{Name: "b", Arity: 2, Subs: []*command.Spec{{Name: "c", Arity: 2}}}}}},
		`has no name`:                  {{Arity: 1}},
		"invalid character 'G'":        {{Name: "Get", Arity: 1}},
		"invalid character '|'":        {{Name: "a|b", Arity: 1}},
		`name is longer than 24 bytes`: {{Name: strings.Repeat("x", 25), Arity: 1}},
		`arity is 0`:                   {{Name: "get"}},
		`is both write and readonly`: {{Name: "get", Arity: 2,
			Flags: command.Write | command.ReadOnly}},
		"requires exactly one key at a fixed position": {{Name: "get", Arity: 2, Route: command.RouteSingle}},
		"a merge policy requires": {{Name: "get", Arity: 2, Keys: key, Route: command.RouteSingle,
			Merge: command.MergeSum}},
		"which arity -1 does not guarantee": {{Name: "get", Arity: -1, Keys: key}},
		`flag movablekeys is true`: {{Name: "get", Arity: 2, Keys: key,
			Flags: command.MovableKeys}},
		`flag movablekeys is false`: {{Name: "eval", Arity: -3, Keys: []command.KeySpec{
			{Begin: command.Begin{Index: 2}, Find: command.Find{ByCount: true, First: 1, Step: 1}}}}},
		`has no step`: {{Name: "get", Arity: 2, Keys: []command.KeySpec{{Begin: command.Begin{Index: 1}}}}},
		"first key precedes the key count": {{Name: "eval", Arity: -3, Keys: []command.KeySpec{
			{Begin: command.Begin{Index: 2}, Find: command.Find{ByCount: true, Step: 1}}}}},
		"either at an index or after a keyword": {{Name: "x", Arity: 2,
			Keys: []command.KeySpec{{Find: command.Find{Step: 1}}}}},
		"keyword search starts at argument 0": {{Name: "x", Arity: 2, Keys: []command.KeySpec{
			{Begin: command.Begin{Keyword: "KEYS"}, Find: command.Find{Step: 1}}}}},
		"a limit requires": {{Name: "x", Arity: 2, Keys: []command.KeySpec{
			{Begin: command.Begin{Index: 1}, Find: command.Find{Step: 1, Limit: 2}}}}},
		"there is no key finder": {{Name: "x", Arity: 2, Flags: command.MovableKeys,
			Keys: []command.KeySpec{{Access: command.RO}}}},
		`no name or no type`: {{Name: "x", Arity: 2, Args: []command.Arg{{Name: "a"}}}},
		`no key spec 1`: {{Name: "x", Arity: 2, Keys: key,
			Args: []command.Arg{{Name: "a", Type: command.ArgKey, KeySpec: 1}}}},
		"nested arguments do not match": {{Name: "x", Arity: 2,
			Args: []command.Arg{{Name: "a", Type: command.ArgBlock}}}},
		`argument "b": no key spec`: {{Name: "x", Arity: 2, Args: []command.Arg{
			{Name: "a", Type: command.ArgBlock, Args: []command.Arg{{Name: "b", Type: command.ArgKey}}}}}},
	} {
		_, err := command.NewTable(specs)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want one containing %s", err, want)
		}
	}
}

func TestHotPathAllocatesNothing(t *testing.T) {
	table := recordedTable(t)
	dst := make([]command.KeyPos, 0, 16)
	for _, line := range []string{"GET k", "config get x", "mset a 1 b 2", "EVAL s 2 a b c", "set k v get",
		"zunionstore d 2 a b", "xread count 1 streams a b 0 0", "sort k store d", "bitfield k get u8 0"} {
		args := splitArgs(line)
		if n := testing.AllocsPerRun(100, func() {
			info, errReply := table.Resolve(args)
			if errReply != "" {
				t.Fatal(errReply)
			}
			_, _ = command.Keys(info, args, dst)
		}); n != 0 {
			t.Errorf("%s: %v allocations", line, n)
		}
	}
}

func BenchmarkLookup(b *testing.B) {
	table := recordedTable(b)
	for _, name := range []string{"GET", "get", "SET", "HINCRBYFLOAT", "georadiusbymember_ro", "nosuch"} {
		word := []byte(name)
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				table.Lookup(word)
			}
		})
	}
	// The baseline is a Go map, which would also need the name to be lower-cased first.
	byName := map[string]*command.Info{}
	for _, info := range table.Top() {
		byName[info.Name] = info
	}
	b.Run("map/get", func(b *testing.B) {
		word := []byte("get")
		for b.Loop() {
			_ = byName[string(word)]
		}
	})
}

func BenchmarkResolveAndKeys(b *testing.B) {
	table := recordedTable(b)
	dst := make([]command.KeyPos, 0, 16)
	for _, line := range []string{"GET k", "CONFIG GET x", "MSET a 1 b 2 c 3", "EVAL s 2 a b"} {
		args := splitArgs(line)
		b.Run(line, func(b *testing.B) {
			for b.Loop() {
				info, _ := table.Resolve(args)
				_, _ = command.Keys(info, args, dst)
			}
		})
	}
}

// TestCommandNumbers verifies that commands can be looked up by number, and that unnumbered commands are assigned
// numbers above all others.
func TestCommandNumbers(t *testing.T) {
	spec := func(name string, number uint16) *command.Spec {
		return &command.Spec{Name: name, Number: number, Arity: 1, Route: command.RouteLocal}
	}
	table, err := command.NewTable([]*command.Spec{spec("test", 0), spec("b", 9), spec("a", 2)})
	if err != nil {
		t.Fatal(err)
	}
	for n, want := range map[uint64]string{2: "a", 9: "b", 10: "test"} {
		if info := table.ByNumber(n); info == nil || info.Name != want || uint64(info.Number) != n {
			t.Errorf("ByNumber(%d) = %v, want %s", n, info, want)
		}
	}
	for _, n := range []uint64{0, 1, 3, 11, 1 << 40} {
		if info := table.ByNumber(n); info != nil {
			t.Errorf("ByNumber(%d) = %s, want nil", n, info.Name)
		}
	}
	if got := table.NumberSet(); got != "\x04\x06" {
		t.Errorf("NumberSet() = %q", got)
	}
	if _, err := command.NewTable([]*command.Spec{spec("a", 2), spec("b", 2)}); err == nil {
		t.Error("a duplicate number was accepted")
	}
	if _, err := command.NewTable([]*command.Spec{spec("a", command.MaxNumber+1)}); err == nil {
		t.Error("a number above MaxNumber was accepted")
	}
}

package command_test

import (
	"math"
	"strconv"
	"testing"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"pgregory.net/rapid"
)

// hostileArg generates arguments that are likely to confuse the search for keys.
func hostileArg() *rapid.Generator[[]byte] {
	return rapid.OneOf(
		rapid.SampledFrom([][]byte{
			[]byte("streams"), []byte("STORE"), []byte("StoreDist"), []byte("keys"), []byte("get"), []byte("set"),
			[]byte("incrby"), []byte("overflow"), []byte("limit"), []byte("by"), []byte("group"), []byte("count"),
			[]byte("auth"), []byte("AUTH2"), []byte(""), []byte("0"), []byte("-1"), []byte("+1"), []byte(" 2"),
			[]byte("9223372036854775807"), []byte("-9223372036854775808"), []byte("4294967297"),
			[]byte("2147483647"), []byte("99999999999999999999999999"), []byte("2x"), []byte("nan"),
		}),
		rapid.Map(rapid.IntRange(0, 12), func(n int) []byte { return strconv.AppendInt(nil, int64(n), 10) }),
		rapid.SliceOfN(rapid.Byte(), 0, 8),
	)
}

func hostileCommand(table *command.Table) *rapid.Generator[[][]byte] {
	var withKeys []*command.Info
	for _, info := range table.All() {
		if info.HasKeys() {
			withKeys = append(withKeys, info)
		}
	}
	return rapid.Custom(func(t *rapid.T) [][]byte {
		info := rapid.SampledFrom(withKeys).Draw(t, "command")
		var args [][]byte
		if info.Parent != nil {
			args = append(args, []byte(info.Parent.Name))
		}
		args = append(args, []byte(info.Name))
		minArgs := max(info.Arity, -info.Arity)
		maxArgs := minArgs
		if info.Arity < 0 {
			maxArgs += 10
		}
		total := rapid.IntRange(minArgs, maxArgs).Draw(t, "argc")
		return append(args, rapid.SliceOfN(hostileArg(), total-len(args), total-len(args)).Draw(t, "args")...)
	})
}

// TestKeysAreWithinHostileArguments calls Keys with arbitrary arguments that satisfy the arity. The key positions must
// be valid and bounded in number, the existing contents of dst must be untouched, and Keys must agree with COMMAND
// GETKEYS on errors.
func TestKeysAreWithinHostileArguments(t *testing.T) {
	table := recordedTable(t)
	commands := hostileCommand(table)
	rapid.Check(t, func(t *rapid.T) {
		args := commands.Draw(t, "args")
		info, errReply := table.Resolve(args)
		if errReply != "" {
			t.Fatalf("%q: %s", args, errReply)
		}
		marker := command.KeyPos{Pos: math.MaxInt, Access: command.NotKey}
		got, err := command.Keys(info, args, []command.KeyPos{marker})
		if got[0] != marker {
			t.Fatalf("%q: modified the existing contents of dst", args)
		}
		keys := got[1:]
		if len(keys) > 2*len(args) {
			t.Fatalf("%q: too many keys: %d", args, len(keys))
		}
		for _, key := range keys {
			if key.Pos < 1 || key.Pos >= len(args) {
				t.Fatalf("%q: key position %d is out of range", args, key.Pos)
			}
		}
		if err != nil && err != command.ErrInvalidArgs {
			t.Fatalf("%q: unexpected error %v", args, err)
		}
		if err == nil && len(keys) == 0 && info.Flags&command.NoMandatoryKeys == 0 {
			t.Fatalf("%q: neither keys nor an error", args)
		}
		w := reply.Writer{}
		table.WriteGetKeys(&w, args)
		if (err != nil) != (w.Errs > 0) {
			t.Fatalf("%q: GETKEYS replies %q, but Keys returns %v", args, w.Buf, err)
		}
	})
}

// TestKeysOfInvalidArguments verifies that Keys still returns the keys it can determine when it reports an error. A
// router needs them, because rejecting the command is left to the handler.
func TestKeysOfInvalidArguments(t *testing.T) {
	table := recordedTable(t)
	for line, want := range map[string][]int{
		"zunionstore d 5 a b":     {1},
		"zunionstore d x a":       {1},
		"zunion -1 a b":           nil,
		"zunion 99999999999 a":    nil,
		"xread COUNT 1 STREAMS x": nil,
		"georadius k 0 0 1 km x":  {1},
	} {
		args := splitArgs(line)
		info, errReply := table.Resolve(args)
		if errReply != "" {
			t.Fatalf("%s: %s", line, errReply)
		}
		keys, _ := command.Keys(info, args, nil)
		var got []int
		for _, key := range keys {
			got = append(got, key.Pos)
		}
		if len(got) != len(want) || (len(got) > 0 && got[0] != want[0]) {
			t.Errorf("%s: keys at %v, want %v", line, got, want)
		}
	}
}

// TestHugeCountAllocatesNothing verifies that a bogus key count does not cause allocations.
func TestHugeCountAllocatesNothing(t *testing.T) {
	table := recordedTable(t)
	dst := make([]command.KeyPos, 0, 4)
	for _, line := range []string{"zunion 2147483647 a", "eval s 2147483647 a", "sintercard 4294967295 a"} {
		args := splitArgs(line)
		info, _ := table.Resolve(args)
		if n := testing.AllocsPerRun(10, func() { _, _ = command.Keys(info, args, dst) }); n > 1 {
			t.Errorf("%s: %v allocations, want at most one for the error", line, n)
		}
	}
}

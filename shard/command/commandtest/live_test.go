package commandtest

import (
	"testing"

	"github.com/troupedb/troupe/shard/command"
	"pgregory.net/rapid"
)

// TestLiveGetKeys compares GETKEYSANDFLAGS with an installed redis-server on random arguments.
func TestLiveGetKeys(t *testing.T) {
	s := startServer(t)
	table, err := command.NewTable(Specs(t))
	if err != nil {
		t.Fatal(err)
	}
	var withKeys []*command.Info
	for _, info := range table.All() {
		if info.HasKeys() {
			withKeys = append(withKeys, info)
		}
	}
	word := rapid.SampledFrom([]string{
		"streams", "STORE", "StoreDist", "keys", "get", "set", "incrby", "overflow", "limit", "by", "group",
		"count", "block", "noack", "auth", "AUTH2", "", "0", "1", "2", "3", "5", "-1", "+1", " 2", "2x", "01",
		"9223372036854775807", "4294967297", "99999999999999999999999", "k",
	})
	rapid.Check(t, func(rt *rapid.T) {
		info := rapid.SampledFrom(withKeys).Draw(rt, "command")
		args := []string{"COMMAND", "GETKEYSANDFLAGS"}
		if info.Parent != nil {
			args = append(args, info.Parent.Name)
		}
		args = append(args, info.Name)
		args = append(args, rapid.SliceOfN(word, 0, 12).Draw(rt, "args")...)
		want := string(s.conn.Raw(args...))
		if got := string(dispatch(table, 2, args)); got != want {
			rt.Fatalf("%q:\n got  %q\n want %q", args, got, want)
		}
	})
}

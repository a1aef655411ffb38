package saga

import (
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
)

func TestOnlyDistinctLongKeysCount(t *testing.T) {
	var specs []*command.Spec
	for _, c := range shard.Commands() {
		if c.Spec.Name == "set" {
			specs = append(specs, c.Spec)
		}
	}
	table, err := command.NewTable(specs)
	if err != nil {
		t.Fatal(err)
	}
	keys := longKeys{bytes: maxLongKeyBytes - minLongKey}
	set := func(db, keyLength int) bool {
		args := [][]byte{[]byte("set"), make([]byte, keyLength), make([]byte, minLongKey)}
		return keys.add(table.Lookup(args[0]), db, args)
	}
	for range 2 {
		if !set(0, minLongKey) || !set(0, minLongKey-1) {
			t.Error("a repeated key, a short key or a value was counted")
		}
	}
	if set(0, minLongKey+1) || set(1, minLongKey) {
		t.Error("a new key beyond the limit was accepted")
	}
}

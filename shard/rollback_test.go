package shard_test

import (
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
)

// TestRollbackOfCreatedValue verifies that rolling back the creation of a value also removes its elements. Once the
// value is committed, later changes to its elements must be rolled back individually.
func TestRollbackOfCreatedValue(t *testing.T) {
	ks := keyspace.New(0, 1<<14, 1)
	defer ks.Close()
	key := keyspace.Entry{Name: []byte("key")}
	apply := func(ops []byte) {
		t.Helper()
		m := keyspace.NewImport(ks, shard.Makers())
		if err := m.Apply(ops); err != nil {
			t.Fatal(err)
		}
		m.Finish()
	}
	fill := keyspace.AppendElement(keyspace.AppendElement(key.AppendLarge(nil, keyspace.Hash, 0), []byte("a"),
		[]byte("1")), []byte("b"), []byte("2"))
	update := keyspace.AppendElement(keyspace.AppendElement(key.AppendMore(nil, keyspace.Hash, 0), []byte("a"),
		[]byte("3")), []byte("c"), []byte("4"))
	get := func(field string) string {
		var k keyspace.Key
		ks.Key(&k, 0, key.Name)
		r := ks.Peek(&k)
		if r == 0 {
			return "no key"
		}
		v, _ := ks.Object(r).(*keyspace.Dict).Get([]byte(field))
		return string(v)
	}
	var j keyspace.Journal
	applyJournaled := func(end func(*keyspace.Journal), all ...[]byte) {
		ks.SetJournal(&j)
		for _, ops := range all {
			apply(ops)
		}
		ks.SetJournal(nil)
		end(&j)
	}
	applyJournaled(ks.Rollback, fill, update)
	if got := get("a"); got != "no key" {
		t.Errorf("a = %s after the saga that created it was rolled back", got)
	}
	applyJournaled(ks.Commit, fill)
	applyJournaled(ks.Rollback, update)
	if a, c := get("a"), get("c"); a != "1" || c != "" {
		t.Errorf("a = %q and c = %q, want 1 and no value", a, c)
	}
	applyJournaled(ks.Rollback, fill[:len(fill):len(fill)], update)
	if a, b := get("a"), get("b"); a != "1" || b != "2" {
		t.Errorf("a = %q and b = %q, want the previous values", a, b)
	}
}

package keyspace_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

func TestPartition(t *testing.T) {
	slots := topology.EvenSlots(3)
	all, want, text := []byte(nil), make([][]byte, 3), []byte("text")
	for i := range 60 {
		e := keyspace.Entry{Name: fmt.Append(nil, i), Expiry: startTime, Clock: 999, DB: 3}
		ops := [][]byte{
			e.AppendInt(nil, -1), e.AppendString(nil, text), e.AppendPacked(nil, keyspace.Hash, text),
			keyspace.AppendBytes(e.AppendMore(nil, keyspace.String, 0), 300, text),
			keyspace.AppendItem(e.AppendLarge(nil, keyspace.List, -2), text),
			keyspace.AppendCount(keyspace.AppendElement(e.AppendLarge(nil, keyspace.Set, 0), text, nil), 1),
		}[i%6]
		n := slot.ShardIn(slots, e.Name)
		all, want[n] = append(all, ops...), append(want[n], ops...)
	}
	if got, err := keyspace.Partition(all, slots); err != nil || !slices.EqualFunc(got, want, bytes.Equal) {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
	for _, ops := range [][]byte{all[:len(all)-1], keyspace.AppendItem(nil, text), keyspace.AppendTxnOps(nil, text)} {
		if _, err := keyspace.Partition(ops, slots); err == nil {
			t.Errorf("accepted %q", ops)
		}
	}
}

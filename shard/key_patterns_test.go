package shard_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
)

// TestScanAcrossKeyPatternChange copies a shard whose matching key is deleted, and created again under a new pattern,
// while the scan has yet to copy its large value.
func TestScanAcrossKeyPatternChange(t *testing.T) {
	h := enginetest.New(t, shard.Commands())
	ks := h.Engine.KS
	replica := keyspace.New(ks.Params())
	defer replica.Close()
	scan, importer := keyspace.NewSnapshotScan(ks, nil), keyspace.NewImport(replica, shard.Makers())
	apply := func(ops []byte) {
		if err := importer.Apply(ops); err != nil {
			t.Fatal(err)
		}
	}
	h.Do("SET bull:q:large small")
	scan.Finish(apply)
	h.DoArgs("SET", "bull:q:large", strings.Repeat("x", 2<<20))
	scan.CommandDone()
	h.Do("GETDEL bull:q:large")
	patterns, _ := topology.NewKeyPatterns("bull:*:")
	h.Engine.SetKeyPatterns(patterns)
	h.Do("SET bull:q:large again")
	scan.Finish(apply)
	importer.Finish()
	if diff := ks.FirstDifference(replica, 100); diff != "" || replica.Len(0) != 1 {
		t.Errorf("the copy has %d keys and differs: %s", replica.Len(0), diff)
	}
}

// TestOpenUnderOtherKeyPatterns opens data that holds a matching key under patterns that are newer or older.
func TestOpenUnderOtherKeyPatterns(t *testing.T) {
	h := enginetest.New(t, shard.Commands())
	transition := shard.NewTransition(h.Engine)
	patterns, _ := topology.NewKeyPatterns("bull:*:")
	for _, key := range []string{"bull:q:stale", "bull:q:{tagged}", "other"} {
		h.DoArgs("SET", key, "1")
	}
	transition.Close()
	if removed, err := transition.OpenUnder(2, patterns); removed != 1 || err != nil || h.Engine.KS.Len(0) != 2 {
		t.Errorf("newer patterns: removed %d keys and kept %d: %v", removed, h.Engine.KS.Len(0), err)
	}
	h.Do("SET bull:q:new 1")
	transition.Close()
	if _, err := transition.OpenUnder(3, nil); !errors.Is(err, shard.ErrNewerKeyPatterns) || !h.Engine.Closed() ||
		h.Engine.KS.Len(0) != 3 {
		t.Errorf("older patterns: kept %d keys: %v", h.Engine.KS.Len(0), err)
	}
}

// TestSealedShardDefersKeyPatterns verifies that a change of the key patterns does not alter a shard between the seal
// of a switchover and its outcome.
func TestSealedShardDefersKeyPatterns(t *testing.T) {
	e := enginetest.New(t, shard.Commands()).Engine
	patterns, _ := topology.NewKeyPatterns("bull:*:")
	engine.SealForHandoff.Seal(e)
	e.SetKeyPatterns(patterns)
	if e.KS.KeyPatterns() == patterns {
		t.Error("the sealed shard has changed")
	}
	engine.SealForHandoff.Unseal(e)
	if e.KS.KeyPatterns() != patterns {
		t.Error("the shard serves again under its old patterns")
	}
}

package txn

import (
	"errors"
	"reflect"
	"testing"
)

// sampleMessages returns a message of each kind, with every field that the kind uses.
func sampleMessages() []Message {
	home, shards := ShardEpoch{Shard: 2, Epoch: 300}, []ShardEpoch{{Shard: 0, Epoch: 1}, {Shard: 3, Epoch: 1 << 40}}
	a, b := ID{Home: 2, Epoch: 299, Seq: 1 << 50}, ID{Home: 2, Epoch: 300, Seq: 1}
	return []Message{
		{Kind: Commit, Home: home, Shards: shards, Txn: a, Saga: 1<<64 - 1, Version: Version{400, 9}, Relay: true},
		{Kind: Ack, Home: home, Shards: shards, Txn: a, Forwarded: true},
		{Kind: Ask, Home: home, Shards: shards[:1]},
		{Kind: Status, Home: home, Shards: shards[:1], Versions: []Version{{400, 7}}, Progress: Progress{
			Next: ID{Home: 2, Epoch: 300, Seq: 2}, Pending: []ID{b}, Committed: []ID{a},
		}},
		{Kind: Sweep, Home: home, Shards: shards, LostBefore: 300},
		{
			Kind: Report, Home: home, Shards: shards[1:], LostBefore: 7,
			Prepared: []Vote{{ID: a, Participants: shards}}, Done: []ID{b},
		},
	}
}

func TestMessageRoundTrip(t *testing.T) {
	var got Message // reused, because Parse must overwrite every field
	for _, want := range sampleMessages() {
		encoded := want.Append(nil)
		if err := got.Parse(encoded, testShards); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("Parse returned %+v, %v; want %+v", got, err, want)
		}
		for n := range encoded {
			if err := new(Message).Parse(encoded[:n], testShards); !errors.Is(err, ErrMalformed) {
				t.Errorf("the first %d bytes of a %v: got %v, want ErrMalformed", n, want.Kind, err)
			}
		}
		if err := new(Message).Parse(append(encoded, 0), testShards); !errors.Is(err, ErrMalformed) {
			t.Errorf("a %v with a trailing byte: got %v, want ErrMalformed", want.Kind, err)
		}
	}
}

func TestParseRejectsInvalidMessages(t *testing.T) {
	shards, foreign := []ShardEpoch{{Shard: 1}}, ID{Home: 1, Epoch: 1, Seq: 1}
	for name, m := range map[string]Message{
		"unknown kind":           {Kind: numKinds, Shards: shards},
		"no participants":        {Kind: Report},
		"unknown home":           {Kind: Ask, Home: ShardEpoch{Shard: testShards}, Shards: shards},
		"unknown participant":    {Kind: Ask, Shards: []ShardEpoch{{Shard: testShards}}},
		"commit of another home": {Kind: Commit, Shards: shards, Txn: foreign},
		"status of another home": {Kind: Status, Shards: shards, Progress: Progress{Next: foreign}},
	} {
		if err := new(Message).Parse(m.Append(nil), testShards); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: got %v, want ErrMalformed", name, err)
		}
	}
}

// FuzzMessage checks that a message that parses also survives a round trip.
func FuzzMessage(f *testing.F) {
	for _, m := range sampleMessages() {
		f.Add(m.Append(nil))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		var m, again Message
		if err := m.Parse(input, testShards); err != nil {
			if !errors.Is(err, ErrMalformed) {
				t.Fatalf("got %v, want ErrMalformed", err)
			}
			return
		}
		if err := again.Parse(m.Append(nil), testShards); err != nil || !reflect.DeepEqual(again, m) {
			t.Fatalf("Parse returned %+v, %v; want %+v", again, err, m)
		}
	})
}

func samplePrepared(seq uint64) Prepared {
	return Prepared{
		ID: ID{Home: 1, Epoch: 2, Seq: seq}, Saga: 1<<60 + seq, Attempt: 5, Changes: []byte("changes"),
		Participants: AppendShardSet(nil, []ShardEpoch{{Shard: 0, Epoch: 1}, {Shard: 3, Epoch: 400}}),
		Locks:        []Lock{{DB: 15, Name: []byte("key")}, {Name: []byte{}}},
		AllKeys:      seq%2 == 0, Shared: seq%2 == 1,
	}
}

// sampleOperations returns a log that contains every operation, and leaves entries in all tables.
func sampleOperations() []byte {
	id := func(seq uint64) ID { return samplePrepared(seq).ID }
	ops := appendUint([]byte{opReset, opSwept}, 2)
	for seq := range uint64(4) {
		entry := samplePrepared(seq + 1)
		ops = appendBytes(append(ops, opPrepare), entry.append(nil))
	}
	ops = appendID(append(ops, opApply), id(1))
	ops = appendID(append(ops, opUndo), id(2))
	ops = AppendDone(ops, id(5))
	ops = (&Progress{Next: id(3)}).append(append(ops, opTrim))
	ops = appendDecision(ops, id(6), []ShardEpoch{{Shard: 2, Epoch: 1}})
	ops = appendDecision(ops, id(7), []ShardEpoch{{Shard: 3, Epoch: 1}})
	return appendID(append(ops, opForget), id(6))
}

func TestTablesRoundTrip(t *testing.T) {
	ops := sampleOperations()
	tables, applied, err := replay(ops)
	if err != nil || !reflect.DeepEqual(applied, []string{"changes"}) {
		t.Fatalf("Apply committed %q and returned %v", applied, err)
	}
	clear(ops) // The tables must not retain their input.
	const want = "{prepared 1.2.3; prepared 1.2.4; done [1.2.5]; committed 1.2.7 for s3@1; swept 2}"
	if got := formatTables(tables); got != want || tables.Len() != 4 {
		t.Fatalf("got %s with length %d, want %s", got, tables.Len(), want)
	}

	var restored Tables
	restored.addDone(ID{Home: 3, Epoch: 1, Seq: 1}) // A snapshot must replace this entry.
	if err := restored.Apply(tables.AppendSnapshot(nil), nil); err != nil || !equalTables(&restored, tables) {
		t.Fatalf("the snapshot restored %s, %v; want %s", formatTables(&restored), err, want)
	}
	prepared, err := restored.Prepared()
	if want := []Prepared{samplePrepared(3), samplePrepared(4)}; err != nil || !reflect.DeepEqual(prepared, want) {
		t.Errorf("Prepared returned %+v, %v; want %+v", prepared, err, want)
	}
}

func TestApplyRejectsInvalidOperations(t *testing.T) {
	for name, ops := range map[string][]byte{
		"operation 0":            {0},
		"unknown operation":      {opEnd},
		"truncated ID":           {opDone, 1, 1},
		"truncated entry":        {opPrepare, 2, 1, 1},
		"commit without prepare": appendID([]byte{opApply}, ID{Home: 1, Epoch: 1, Seq: 1}),
	} {
		if _, _, err := replay(ops); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: got %v, want ErrMalformed", name, err)
		}
	}
}

// FuzzTablesApply checks that a snapshot reproduces the tables that result from any valid operations.
func FuzzTablesApply(f *testing.F) {
	f.Add(sampleOperations())
	f.Fuzz(func(t *testing.T, ops []byte) {
		tables, _, err := replay(ops)
		if err == nil {
			restored, _, restoreErr := replay(tables.AppendSnapshot(nil))
			if restoreErr != nil || !equalTables(restored, tables) {
				t.Fatalf("restored %s, %v; want %s", formatTables(restored), restoreErr, formatTables(tables))
			}
			_, err = tables.Prepared() // Apply decodes only the start of an entry, so this can still fail.
		}
		if err != nil && !errors.Is(err, ErrMalformed) {
			t.Fatalf("got %v, want ErrMalformed", err)
		}
	})
}

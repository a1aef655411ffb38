package wire_test

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/wire"
	"pgregory.net/rapid"
)

func TestTransactionsRoundTrip(t *testing.T) {
	exec := &command.Spec{
		Name: command.ExecName, Group: command.GroupTransactions, Arity: -1, Flags: command.Internal,
		Route: command.RouteSaga,
	}
	table, err := command.NewTable(append(enginetest.Specs(shard.Commands()), exec))
	if err != nil {
		t.Fatal(err)
	}
	isClientCommand := func(info *command.Info) bool { return isSingleKey(info) && info.Flags&command.Internal == 0 }
	var got wire.Request // reused, as on a connection
	rapid.Check(t, func(t *rapid.T) {
		r := &wire.Request{
			Cmd: table.Find(command.ExecName), Proto: 2, Epoch: 1, Args: [][]byte{[]byte("exec")},
			Burst: wire.Burst{Client: 7, Number: 9}, Ordered: rapid.Bool().Draw(t, "ordered"),
		}
		if err := wire.ParseCall(wire.AppendRequest(nil, r), table, &got); !errors.Is(err, wire.ErrMalformed) {
			t.Fatalf("a transaction without commands: %v", err)
		}
		for range rapid.IntRange(1, 4).Draw(t, "commands") {
			info := drawCommand(t, table, isClientCommand)
			r.Queue = append(r.Queue, command.Queued{Cmd: info, Args: drawArgs(t, info)})
		}
		encoded := wire.AppendRequest(nil, r)
		if err := wire.ParseCall(encoded, table, &got); err != nil || got.Ordered != r.Ordered ||
			got.Burst != r.Burst || !reflect.DeepEqual(wire.AppendRequest(nil, &got), encoded) {
			t.Fatalf("got %+v, %v", got, err)
		}
		for _, invalid := range []command.Queued{{Cmd: r.Cmd, Args: r.Args}, {Cmd: table.Find("set"), Args: r.Args}} {
			r.Queue[0] = invalid
			if err := wire.ParseCall(wire.AppendRequest(nil, r), table, &got); !errors.Is(err, wire.ErrMalformed) {
				t.Fatalf("a transaction with an invalid %s: %v", invalid.Cmd.Name, err)
			}
		}
	})
}

func TestBlockedRoundTrip(t *testing.T) {
	table, err := command.NewTable([]*command.Spec{
		{Name: "blpop", Number: 11, Group: command.GroupList, Arity: -3, Route: command.RouteSaga},
	})
	if err != nil {
		t.Fatal(err)
	}
	args := bytes.Fields([]byte("blpop a b 5"))
	want := &wire.Blocked{
		Request: wire.Request{Cmd: table.Find("blpop"), Proto: 3, Epoch: 1, Args: args, Waiter: 9},
		Keys:    args[1:3], Positions: []uint64{1 << 56, 2}, Epoch: 3, FailsIfDeleted: true,
		Waited: 100, Timeout: 5000, RetryAfter: 7, TimedOut: []byte("_\r\n"),
	}
	encoded := wire.AppendBlocked(nil, want)
	if got, err := wire.ParseBlocked(encoded, table); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	for n := range encoded {
		if _, err := wire.ParseBlocked(encoded[:n], table); !errors.Is(err, wire.ErrMalformed) {
			t.Errorf("the first %d bytes: %v", n, err)
		}
	}
}

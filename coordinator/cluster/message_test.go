package cluster

import (
	"reflect"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	"github.com/troupedb/troupe/coordinator/cluster/slownode"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
	"pgregory.net/rapid"
)

func TestMessages(t *testing.T) {
	moves := []Move{{Shard: 1023, ID: 1 << 63, Phase: "tail", Age: 5, Keys: 6, Bytes: 1 << 50, KeysLeft: 0}, {}}
	h := heartbeat{
		1 << 63, catalog.Resources{
			MaxMemory: 1 << 30, Memory: 1 << 40, Evicts: true, EvictsAllKeys: true, DiskFull: true, TakesSnapshot: true,
			Traffic: placement.Traffic{
				CommandsPerSec: 1, LinkedPerSec: 2, WaitingPercent: 3, LongPercent: 4, Loops: 5, BusyPercent: 6,
			},
			Vitals: slownode.Vitals{
				UsedMillicores: 1, Millicores: 2, ClientBytesPerSec: 3, DiskMillis: 4, Checkpointing: true,
			},
		},
		[]catalog.ShardLoad{
			{Load: 7, OpsPerSec: 900, Epoch: 3, Hot: true, DataMedian: 5, OpsMedian: 16383},
			{Shard: 1023, Keys: 1 << 40},
		}, moves,
		3, Stall{"shard 1", true}, 1 << 50, []topology.MemberNumber{2, 1023},
		[]slownode.Observation{{Member: 2, Millis: 900}},
	}
	if got, err := parseHeartbeat(h.encode()); err != nil || !reflect.DeepEqual(got, h) {
		t.Errorf("round trip returned %+v, %v", got, err)
	}
	a := heartbeatAck{9, catalog.UnknownIncarnation, 1 << 40,
		placement.Budget{
			Reservations: map[int]int64{1024: 5}, MaxServed: 7, MayEvict: true, MaxGrowth: -3, LimitsGrowth: true,
		}}
	if got, err := parseHeartbeatAck(a.encode()); err != nil || !reflect.DeepEqual(got, a) {
		t.Errorf("round trip returned %+v, %v", got, err)
	}
	wait := catalog.JoinWait{
		Node: "a", Shards: 1024, Reason: catalog.HeldForRollback, For: []string{"b", "c"}, Elapsed: 1 << 40, Limit: 5,
	}
	r := catalog.Result{Epoch: 1 << 60, Refused: catalog.NotDown, Number: 1023, Move: 7, Wait: &wait,
		Limits: []catalog.LogPosition{{Position: 1 << 50}, {IncarnationID: 9, Position: 3}}}
	if got, err := parseResult(encodeResult(r)); err != nil || !reflect.DeepEqual(got, r) {
		t.Errorf("round trip returned %+v, %v", got, err)
	}
	report := Report{[]HeartbeatAge{{1, 0, ""}, {1023, 1 << 30, "shard 1"}}, []int64{Unknown, 0, 1 << 40}, moves,
		[]placement.Move{{Shard: 1023, From: 1, To: 1023, Reason: placement.Hot, SplitAt: 9}}, []catalog.JoinWait{wait},
		catalog.Usage{Members: []catalog.MemberUsage{{Member: 2, Bytes: 3, Capacity: 9}}, Headroom: 5, FirstFull: 2},
		placement.Density{
			Cause: placement.TooBusy, Data: 1, Capacity: 2, CanSpread: true, BusyPercent: 3, LinkedPerSec: 4,
			WaitingPercent: 5,
		},
		[]catalog.SlowMember{{
			Finding:  slownode.Finding{Member: 2, Disk: true, Millis: 3, UsualMillis: 4},
			Obstacle: catalog.ObstacleNoRoom,
		}}}
	if got, err := parseReport(report.encode()); err != nil || !reflect.DeepEqual(got, report) {
		t.Errorf("round trip returned %+v, %v", got, err)
	}
}

// TestBadMessages verifies that arbitrary input never causes a panic, that fields out of range are rejected, and that
// fields from a later version are ignored.
func TestBadMessages(t *testing.T) {
	parsers := map[string]func([]byte) error{
		"heartbeat": func(b []byte) error { _, err := parseHeartbeat(b); return err },
		"ack":       func(b []byte) error { _, err := parseHeartbeatAck(b); return err },
		"result":    func(b []byte) error { _, err := parseResult(b); return err },
		"report":    func(b []byte) error { _, err := parseReport(b); return err },
	}
	move := []Move{{Shard: 3, ID: 4, Phase: "copy", Age: 300, Keys: 5, Bytes: 6, KeysLeft: 7}}
	h := heartbeat{
		300, catalog.Resources{MaxMemory: 9}, []catalog.ShardLoad{{Shard: 1, Keys: 300, Load: 2}},
		move, 300, Stall{}, 300, nil, nil,
	}
	report := Report{Heartbeats: []HeartbeatAge{{1, 300, ""}}, Keys: []int64{1, 300}, Moves: move}
	encoded := map[string][]byte{
		"heartbeat": h.encode(), "ack": (&heartbeatAck{seq: 300, response: catalog.Ack, epoch: 7}).encode(),
		"report": report.encode(),
		"result": encodeResult(catalog.Result{Epoch: 300, Number: 300, Move: 300}),
	}
	for name, parse := range parsers {
		if parse(encoded[name][:len(encoded[name])-1]) == nil {
			t.Errorf("%s: accepted a truncated field", name)
		}
		if err := parse(append(encoded[name], 0xf8, 0x07, 1)); err != nil { // Field 127 has the value 1.
			t.Errorf("%s with an unknown field: %v", name, err)
		}
		rapid.Check(t, func(t *rapid.T) { _ = parse(rapid.SliceOfN(rapid.Byte(), 0, 64).Draw(t, "bytes")) })
	}
	for name, messages := range map[string][][]byte{
		"heartbeat": {
			(&heartbeat{loads: []catalog.ShardLoad{{Shard: catalog.MaxShards}}}).encode(),
			(&heartbeat{loads: make([]catalog.ShardLoad, catalog.MaxShards+1)}).encode(),
			(&heartbeat{moves: []Move{{Shard: -1}}}).encode(),
			troupev1.Encode(&troupev1.Heartbeat{Stall: make([]byte, maxStallText+1)}),
		},
		"ack":    {nil, (&heartbeatAck{seq: 1, response: catalog.UnknownIncarnation + 1, epoch: 1}).encode()},
		"result": {nil, troupev1.Encode(&troupev1.ProposalResult{Epoch: 1, Member: 1 << 20})},
		"report": {(&Report{Keys: []int64{Unknown - 1}}).encode()},
	} {
		for i, b := range messages {
			if parsers[name](b) == nil {
				t.Errorf("%s: accepted invalid message %d", name, i)
			}
		}
	}
	long := heartbeat{seq: 1, moves: []Move{{Phase: string(make([]byte, 99))}}}
	if got, err := parseHeartbeat(long.encode()); err != nil || len(got.moves[0].Phase) != maxPhaseLen {
		t.Errorf("phase has %d bytes, error %v", len(got.moves[0].Phase), err)
	}
}

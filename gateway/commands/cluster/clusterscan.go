package cluster

import (
	"bytes"
	"slices"
	"strconv"
	"sync"

	"github.com/troupedb/troupe/coordinator/programs"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// clusterscanSpec describes CLUSTERSCAN, which comes from Valkey 9.1.
var clusterscanSpec = command.Spec{
	Name:       "clusterscan",
	Number:     668,
	Group:      command.GroupCluster,
	Since:      "9.1.0",
	Summary:    "Iterates incrementally over the keys of all nodes",
	Complexity: "O(1) per call and O(N) for a full iteration, where N is the number of keys",
	Arity:      -2,
	Flags:      command.ReadOnly,
	ACL:        command.CatKeyspace,
	Keys:       command.Key1(command.NotKey),
	Tips:       []string{"nondeterministic_output", "request_policy:special", "response_policy:special"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "cursor", Type: command.ArgString},
		{Name: "match-pattern", Type: command.ArgPattern, Token: "MATCH", Optional: true},
		{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
		{Name: "type", Type: command.ArgString, Token: "TYPE", Optional: true},
		{Name: "slot", Type: command.ArgInteger, Token: "SLOT", Optional: true},
	},
}

const scanSlotsName = "~clusterscan"

// The internal command ~clusterscan <cursor> [<option> <value> ...] implements CLUSTERSCAN.
var scanSlotsSpec = command.Spec{
	Name: scanSlotsName, Number: 669, Group: command.GroupCluster, Arity: -2, Flags: command.Internal,
	Route: command.RouteBroadcast,
}

const (
	errScanCursor   reply.Error = "ERR Invalid cursor"
	errRepeatedSlot reply.Error = "ERR SLOT option can only be specified once"
	errCursorSlot   reply.Error = "ERR Cursor slot mismatch with SLOT argument"
)

// allSlots stands for the absence of the SLOT option.
const allSlots = -1

func clusterscan(s *session.Session, r *session.LocalCall) {
	// RunProgram drops the first argument, which is normally the name of a container command.
	r.Args = append([][]byte{nil}, r.Args...)
	handler.RunProgram(s, r, scanSlotsName)
}

// scanSlots is like SCAN on the standalone port, but with Valkey's form of cursor and the SLOT option.
func scanSlots(t *saga.Tx) {
	only, options, err := cutSlotOption(t.Args[2:])
	if err != "" {
		t.Out.Error(err)
		return
	}
	from, end := uint64(0), uint64(keyspace.ScanEnd)
	if only != allSlots {
		from, end = uint64(only)<<data.ScanBits, uint64(only+1)<<data.ScanBits
	}
	if cursor := t.Args[1]; string(cursor) != "0" {
		position, ok := parseScanCursor(cursor)
		switch {
		case !ok:
			t.Out.Error(errScanCursor)
			return
		case position < from || position >= end:
			t.Out.Error(errCursorSlot)
			return
		}
		from = position
	}
	if next, keys, ok := programs.ScanRange(t, from, end, options); ok {
		t.Out.Array(2)
		t.Out.BulkString(formatScanCursor(next, end))
		t.Out.Array(len(keys))
		for _, key := range keys {
			t.Out.Bulk(key)
		}
	}
}

// cutSlotOption returns the value of the SLOT option, or allSlots, and the remaining options.
func cutSlotOption(args [][]byte) (only int, others [][]byte, err reply.Error) {
	only = allSlots
	for option := range slices.Chunk(args, 2) {
		if len(option) < 2 || !handler.EqualFold(option[0], "slot") {
			others = append(others, option...)
			continue
		}
		if only != allSlots {
			return 0, nil, errRepeatedSlot
		}
		var ok bool
		if only, ok = parseSlot(option[1]); !ok {
			return 0, nil, errSlotOutOfRange
		}
	}
	return only, others, ""
}

// A cursor has the form "0-{tag}-offset". Its hash tag maps to the slot at which the scan resumes, so that a client can
// route it like a key. The offset is the position within that slot. Valkey uses the first part to detect a different
// hash seed. It is constant here, because positions stay valid on every node.

// formatScanCursor returns the cursor for a keyspace scan position, or "0" if the scan has reached end.
func formatScanCursor(position, end uint64) string {
	if position >= end {
		return "0"
	}
	tag := slotTags()[position>>data.ScanBits]
	return "0-{" + string(tag[:]) + "}-" + strconv.FormatUint(position&(1<<data.ScanBits-1), 10)
}

func parseScanCursor(cursor []byte) (position uint64, ok bool) {
	parts := bytes.SplitN(cursor, []byte("-"), 3)
	if len(parts) < 3 {
		return 0, false
	}
	offset, err := strconv.ParseUint(string(parts[2]), 10, data.ScanBits)
	return uint64(slot.Of(parts[1]))<<data.ScanBits | offset, err == nil
}

// slotTags returns a table with a hash tag for each slot. Three letters or digits are enough to reach every slot.
var slotTags = sync.OnceValue(func() *[slot.Count][3]byte {
	const letters = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	const n = len(letters)
	var tags [slot.Count][3]byte
	for i := n*n*n - 1; i >= 0; i-- {
		tag := [3]byte{letters[i/n/n], letters[i/n%n], letters[i%n]}
		tags[slot.Of(tag[:])] = tag
	}
	return &tags
})

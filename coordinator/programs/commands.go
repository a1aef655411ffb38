package programs

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/programs/ft"
	"github.com/troupedb/troupe/coordinator/saga"
)

// Commands returns all commands that can span shards.
func Commands() []saga.Command {
	return slices.Concat(
		saga.Commands(),
		bitmapCommands,
		broadcastCommands,
		ft.Commands,
		genericCommands,
		geoCommands,
		hyperloglogCommands,
		jsonCommands,
		dumpCommands,
		readCommands,
		setCommands,
		sketchCommands,
		sortCommands,
		streamCommands,
		stringCommands,
		timeSeriesCommands,
		listCommands,
		zsetCommands,
	)
}

// alwaysShared is the lock-sharing predicate for programs that only read.
func alwaysShared([][]byte) bool { return true }

// holdReplyForSave delays the reply to FLUSHALL until the snapshot files no longer hold the deleted keys.
func holdReplyForSave(t *saga.Tx) {
	if onFlushAll := t.Env().OnFlushAll; onFlushAll != nil && t.Cmd.Spec == &flushallSpec {
		if beforeReply := onFlushAll(t.Call); beforeReply != nil {
			t.HoldReply(flushallSpec.Name, beforeReply)
		}
	}
}

// notifyFlushed notifies clients, after the saga commits, that databases were flushed or swapped.
func notifyFlushed(t *saga.Tx) {
	if f := t.Env().InvalidateAll; f != nil {
		t.Defer(f)
	}
}

package generic

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Commands returns the commands that this package implements. makers constructs the values of collection types.
func Commands(makers *keyspace.Makers) []engine.Command {
	return []engine.Command{
		{Spec: &expireSpec, Run: expire},
		{Spec: &expireatSpec, Run: expireat},
		{Spec: &expiretimeSpec, Run: expiretime},
		{Spec: &memorySpec},
		{Spec: &memoryUsageSpec, Run: memoryUsage},
		{Spec: &objectSpec},
		{Spec: &objectEncodingSpec, Run: objectEncoding},
		{Spec: &objectFreqSpec, Run: objectFreq},
		{Spec: &objectIdletimeSpec, Run: objectIdletime},
		{Spec: &objectRefcountSpec, Run: objectRefcount},
		{Spec: &persistSpec, Run: persist},
		{Spec: &pexpireSpec, Run: pexpire},
		{Spec: &pexpireatSpec, Run: pexpireat},
		{Spec: &pexpiretimeSpec, Run: pexpiretime},
		{Spec: &pttlSpec, Run: pttl},
		{Spec: &ttlSpec, Run: ttl},
		{Spec: &typeSpec, Run: typeOf},

		{Spec: &stepDelSpec, Run: stepDel},
		{Spec: &stepExistsSpec, Run: stepExists},
		{Spec: &stepTouchSpec, Run: stepTouch},
		{Spec: &stepRenameSpec, Run: stepRename},
		{Spec: &stepMoveSpec, Run: stepMove},
		{Spec: &stepImageSpec, Run: stepImage},
		{Spec: &stepPutSpec, Run: func(c *engine.Ctx) { stepPut(c, makers) }},
		{Spec: &stepDropSpec, Run: stepDrop},
		{Spec: &stepSmallImageSpec, Run: stepSmallImage},
		{Spec: &stepExportChunkSpec, Run: stepExportChunk},
		{Spec: &stepImportChunkSpec, Run: func(c *engine.Ctx) { stepImportChunk(c, makers) }},
		{Spec: &stepPinSpec, Run: stepPin},
		{Spec: &stepGetChunkSpec, Run: stepGetChunk},
		{Spec: &stepPutChunkSpec, Run: stepPutChunk},
		{Spec: &stepPutPinnedSpec, Run: stepPutPinned},
		{Spec: &stepDumpSpec, Run: stepDump},
		{Spec: &stepLoadSpec, Run: func(c *engine.Ctx) { stepLoad(c, makers) }},
		{Spec: &stepWatchSpec, Run: stepWatch},
		{Spec: &stepUnwatchSpec, Run: stepUnwatch},
		{Spec: &stepUnchangedSpec, Run: stepUnchanged},

		{Spec: &stepFindMatchSpec, Run: stepFindMatch},
		{Spec: &stepKeyCountSpec, Run: stepKeyCount},
		{Spec: &stepFlushDBSpec, Run: stepFlushDB},
		{Spec: &stepFlushAllSpec, Run: stepFlushAll},
		{Spec: &stepSwapDBSpec, Run: stepSwapDB},
		{Spec: &stepSnapshotPointSpec, Run: stepSnapshotPoint},
		{Spec: &stepImportSpec, Run: func(c *engine.Ctx) { stepImport(c, makers) }},
		{Spec: &stepImportArchivedSpec, Run: func(c *engine.Ctx) { stepImportArchived(c, makers) }},
		{Spec: &stepFlushSlotsSpec, Run: func(c *engine.Ctx) { stepFlushSlots(c, makers) }},
		{Spec: &stepGetPositionSpec, Run: stepGetPosition},
		{Spec: &stepSetPositionSpec, Run: stepSetPosition},
		{Spec: &stepKeysSpec, Run: stepKeys},
		{Spec: &stepScanSpec, Run: stepScan},
		{Spec: &stepRandomKeySpec, Run: stepRandomKey},
		{Spec: &stepSlotLenSpec, Run: stepSlotLen},
		{Spec: &stepSlotLensSpec, Run: stepSlotLens},
		{Spec: &stepSlotKeysSpec, Run: stepSlotKeys},
	}
}

// keyStep returns the spec of a step (an internal command) whose first argument is its only key.
func keyStep(number uint16, name string, arity int, flags command.Flag, access command.KeyAccess) command.Spec {
	return command.Spec{
		Name: name, Number: number, Group: command.GroupGeneric, Arity: arity, Flags: flags | command.Internal,
		Keys: command.Key1(access), Route: command.RouteSingle,
	}
}

// shardStep returns the spec of a step that operates on a whole shard.
func shardStep(number uint16, name string, arity int, flags command.Flag) command.Spec {
	return command.Spec{
		Name: name, Number: number, Group: command.GroupGeneric, Arity: arity, Flags: flags | command.Internal,
		Route: command.RouteBroadcast,
	}
}

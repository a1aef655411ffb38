package shardtable

import (
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
)

// setting names a piece of state that all shards of a node must have, including those that are added later.
type setting int

const (
	configSetting setting = iota
	coordinatorsSetting
	logSetting
	activeExpirySetting
	pauseSetting
	countersSetting
	settingCount
)

// configure calls apply for every shard, and for each shard that is added until the setting changes again.
func (tb *Table) configure(s setting, apply func(*shard.Handle)) {
	tb.mu.Lock()
	tb.settings[s] = apply
	handles := tb.All()
	tb.mu.Unlock()
	for _, h := range handles {
		apply(h)
	}
}

// Config returns the latest configuration of the shards.
func (tb *Table) Config() *engine.Config { return tb.config.Load() }

// ReplyRoom is engine.Memory.ReplyRoom with the current settings.
func (tb *Table) ReplyRoom() int { return tb.Memory.ReplyRoom(tb.Config()) }

// SetConfig replaces the configuration of all shards.
func (tb *Table) SetConfig(cfg *engine.Config) {
	tb.config.Store(cfg)
	tb.configure(configSetting, func(h *shard.Handle) { h.SetConfig(cfg) })
}

// AttachCoordinators makes all shards send their saga responses to c. It blocks, and must precede the first task.
func (tb *Table) AttachCoordinators(c engine.Coordinators) {
	tb.configure(coordinatorsSetting, func(h *shard.Handle) { h.AttachCoordinators(c) })
}

// SetActiveExpiry turns the background removal of expired keys on or off.
func (tb *Table) SetActiveExpiry(on bool) {
	tb.configure(activeExpirySetting, func(h *shard.Handle) { h.SetActiveExpiry(on) })
}

// SyncPause must be called whenever the result of paused has changed; see shard.Handle.SyncPause.
func (tb *Table) SyncPause(paused func() bool) {
	tb.configure(pauseSetting, func(h *shard.Handle) { h.SyncPause(paused) })
}

// ResetCounters sets the counters of the node and of all its shards to zero.
func (tb *Table) ResetCounters() {
	resets := tb.Counters.Reset()
	tb.configure(countersSetting, func(h *shard.Handle) { h.ResetCounters(resets) })
}

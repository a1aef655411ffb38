package admission

import (
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Loading is the state of a node that has no shards yet because it is waiting for other nodes or joining them. Such a
// node replies with LOADING, like a Redis server that is loading its files, so that clients retry. The zero value
// represents a node that is serving.
type Loading struct {
	reason atomic.Pointer[reply.Error] // the error for rejected commands, or nil once the node is serving
	// mu is read-locked by sessions that run while the node is loading, and write-locked while the node opens its
	// shards. It is not used once the node is serving.
	mu sync.RWMutex
	// entry is locked before mu. Sessions therefore wait on entry while the shards open, which can involve timers.
	entry syncutil.LongMutex
}

// SetReason puts the node into the loading state, or updates the reason. The reason is shown to clients.
func (l *Loading) SetReason(reason string) {
	err := reply.Error("LOADING Troupe is starting: " + reason)
	l.reason.Store(&err)
}

// Active reports whether the node is loading.
func (l *Loading) Active() bool { return l.reason.Load() != nil }

// Err returns the LOADING error if the node is loading, and "" otherwise.
func (l *Loading) Err() reply.Error {
	if reason := l.reason.Load(); reason != nil {
		return *reason
	}
	return ""
}

// Hold makes Finish wait until Release is called, so that the caller can read the node's shards and settings without
// seeing them half installed. It is needed only while Active returns true.
func (l *Loading) Hold() {
	l.entry.Lock()
	defer l.entry.Unlock()
	l.mu.RLock()
}

// Release undoes Hold.
func (l *Loading) Release() { l.mu.RUnlock() }

// Finish calls open, which installs the node's shards and settings, while nobody holds l. If open succeeds, the node
// stops loading.
func (l *Loading) Finish(open func() error) (err error) {
	l.Exclusively(func() {
		if err = open(); err == nil {
			l.reason.Store(nil)
		}
	})
	return err
}

// Exclusively calls f while nobody holds l.
func (l *Loading) Exclusively(f func()) {
	l.entry.Lock()
	defer l.entry.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

// RejectedWhileLoading reports whether a command is rejected while the node is loading, either because it lacks the
// Redis loading flag or because it needs shards or other nodes.
func RejectedWhileLoading(info *command.Info) bool {
	return info.Flags&command.Loading == 0 || info.Flags&command.MayReplicate != 0 || len(info.Keys) > 0
}

package downstream

import (
	"fmt"
	"sync"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// versionGuard keeps a stream from delivering a command that its follower may not know. A replica skips such a command,
// along with the rest of its transaction, and would then diverge.
//
// Valkey announces its release. Redis does not, so it has proved only that it reads the version of its snapshot. If a
// command needs more, the stream ends before that command, and the follower's next snapshot has the required version.
// A server that is new enough resyncs once, and an older one refuses the snapshot.
//
// No server announces its modules, so it has proved to have only those whose values were in its snapshot. The stream
// likewise ends before a command of any other module, whose key is then in the next snapshot.
//
// A nil versionGuard allows every command.
type versionGuard struct {
	target codec.Target

	mu       sync.Mutex
	required int // the RDB version that the commands so far need
	proved   int // the RDB version that the follower reads, or 0 until its snapshot has been written

	requiredModules, provedModules command.ModuleSet
}

// newVersionGuard returns the guard for a follower's stream. An import needs none, and neither does a follower that has
// sent SYNC instead of PSYNC, which only tools such as redis-cli do.
func newVersionGuard(f *follower) *versionGuard {
	if f.link.IsTroupe || !f.sendsAcks {
		return nil
	}
	return &versionGuard{target: f.link.Target}
}

// require records what the stream's commands need. It returns an error if the follower may not meet that.
func (g *versionGuard) require(r feed.Requirement) error {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.required, g.requiredModules = r.Redis, r.Modules
	if g.target != codec.Redis {
		g.required = r.Valkey
	}
	return g.check()
}

// prove records what the follower's snapshot needs. It returns an error if the commands already need more.
func (g *versionGuard) prove(version int, modules command.ModuleSet) error {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.proved, g.provedModules = max(version, g.target.Version()), modules
	return g.check()
}

func (g *versionGuard) check() error {
	if g.proved != 0 && g.required > g.proved {
		return versionError{g.target, g.required}
	}
	if missing := g.requiredModules &^ g.provedModules; g.proved != 0 && missing != 0 {
		return fmt.Errorf("a client used the module %v, which the server may not have", missing)
	}
	return nil
}

// assertProved checks, if the build has the invariants tag, that the follower's version is known. Until then the guard
// allows every command, so none may be sent (redis-replication.md, invariant 8).
func (g *versionGuard) assertProved() {
	if !invariants.Enabled || g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.proved == 0 {
		panic("downstream: a stream is sent before the version of its follower is known")
	}
}

// versionError ends a stream before a command that needs the given RDB version.
type versionError struct {
	target  codec.Target
	version int
}

func (e versionError) Error() string {
	if e.version == feed.Never {
		return fmt.Sprintf("a client used a feature that %v does not have", e.target)
	}
	return fmt.Sprintf("a client used a feature that needs %s or later", rdb.FirstRelease(e.version))
}

// targetOf returns the format in which a follower is sent its snapshot. An import announces a release of Valkey to
// every source, but only the format of Redis can hold all data.
func targetOf(link *session.Link) codec.Target {
	if link.IsTroupe {
		return codec.Redis
	}
	return link.Target
}

// maxRequiredVersions limits the entries of a requiredVersions. Losing an entry costs one more full sync.
const maxRequiredVersions = 256

// requiredVersions holds the RDB version for the next snapshot of each Redis server whose stream has ended with a
// versionError. The data alone may not justify that version, because the keys may be gone by then. An entry is used
// only once, so that an old server can follow again when the cluster has stopped using the feature.
type requiredVersions struct {
	mu        sync.Mutex
	byAddress map[string]int
}

func (v *requiredVersions) put(address string, version int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.byAddress == nil || len(v.byAddress) >= maxRequiredVersions {
		v.byAddress = map[string]int{}
	}
	v.byAddress[address] = version
}

// take removes and returns the version for a server, or 0 if there is none.
func (v *requiredVersions) take(address string) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	version := v.byAddress[address]
	delete(v.byAddress, address)
	return version
}

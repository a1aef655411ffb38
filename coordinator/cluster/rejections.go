package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/nodeauth"
)

const (
	// rejectionLifetime is how long a rejected handshake counts as evidence that a node is running. It spans several
	// redials.
	rejectionLifetime = 15 * time.Second
	// maxRejections limits the number of addresses whose rejections are remembered.
	maxRejections = 16
)

// rejections remembers the handshakes that recently failed because of credentials. The nodes at the other end look as
// if they were down, but they may be serving, so a recovery without them could cause a split brain.
type rejections struct {
	mu     sync.Mutex
	byAddr map[string]rejection
}

type rejection struct {
	at  time.Time
	err error
}

func (r *rejections) record(addr string, err error) {
	if errors.Is(err, nodeauth.ErrProtocol) {
		return // Another program may have taken over the address of a lost node.
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byAddr == nil {
		r.byAddr = map[string]rejection{}
	}
	r.expire()
	if _, known := r.byAddr[addr]; known || len(r.byAddr) < maxRejections {
		r.byAddr[addr] = rejection{time.Now(), err}
	}
}

// expire forgets old rejections. The caller must hold mu.
func (r *rejections) expire() {
	maps.DeleteFunc(r.byAddr, func(_ string, e rejection) bool { return time.Since(e.at) > rejectionLifetime })
}

// advice describes one recent rejection and its remedy, or returns "" if there is none.
func (r *rejections) advice() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expire()
	if len(r.byAddr) == 0 {
		return ""
	}
	addr := slices.Min(slices.Collect(maps.Keys(r.byAddr)))
	return fmt.Sprintf("the node at %s is running, but the handshake with it fails (%v). Give every node the current "+
		"cluster secret and certificates, and restart only a node that still cannot join", addr, r.byAddr[addr].err)
}

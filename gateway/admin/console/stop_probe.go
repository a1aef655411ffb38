package console

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/admin/health"
)

// minStopProbeInterval limits how often /safe-to-stop queries all nodes, because the path needs no login.
const minStopProbeInterval = 100 * time.Millisecond

// stopProbe lets concurrent requests for /safe-to-stop share one check. A request never gets the result of a check that
// began before the request did, because a node may have stopped in between.
type stopProbe struct {
	mu     sync.Mutex // held during a check
	began  time.Time  // of the latest check
	result health.StopCheck
}

// get returns the result of a call to check that began after get was called.
func (p *stopProbe) get(check func() health.StopCheck) health.StopCheck {
	requested := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.began.After(requested) {
		time.Sleep(minStopProbeInterval - time.Since(p.began))
		p.began = time.Now()
		p.result = check()
	}
	return p.result
}

// handleSafeToStop reports whether any one node of the cluster can be stopped now. Unlike /ready, it fails on all nodes
// when one of them fails.
func (c *Console) handleSafeToStop(w http.ResponseWriter, r *http.Request) {
	if reason := c.cfg.Loading.Err(); reason != "" {
		http.Error(w, string(reason), http.StatusServiceUnavailable)
		return
	}
	result := c.probe.get(func() health.StopCheck {
		ctx := context.WithoutCancel(r.Context()) // Other requests may share the result.
		st := c.watcher.status(ctx)
		reports := c.watcher.freshReports(ctx)
		return health.CheckStop(&health.Cluster{Status: st, Nodes: reports, Now: c.now().UnixMilli()})
	})
	switch result.Verdict {
	case health.SafeToStop:
		fmt.Fprintln(w, result)
	case health.NotYetSafe:
		http.Error(w, result.String(), http.StatusServiceUnavailable)
	case health.NeverSafe:
		http.Error(w, result.String(), http.StatusConflict)
	}
}

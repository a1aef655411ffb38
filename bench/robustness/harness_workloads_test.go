package robustness

import (
	"context"
	"net"
	"os"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/history"
)

// A workloadRun runs all workloads of package history against a cluster.
type workloadRun struct {
	t   *testing.T
	run *history.Run
}

// startWorkloads starts clients on all nodes. Runs on one cluster need different seeds.
func (c *cluster) startWorkloads(seed uint64) *workloadRun {
	c.t.Helper()
	options := history.Options{Seed: seed, ThinkTime: 5 * time.Millisecond, Timeout: clusterTimeout}
	options.Workloads = append(history.DefaultWorkloads(), history.ModuleWorkloads()...)
	// Without frequent probes, a client would wait long for a reply from a machine that has rebooted.
	dialer := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: time.Second, Interval: time.Second, Count: int(clusterTimeout / time.Second),
	}}
	options.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", addr)
	}
	for _, n := range c.nodes {
		options.Addrs = append(options.Addrs, n.addr())
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), clusterTimeout)
	defer cancel()
	run, err := history.Start(ctx, options)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(run.Stop)
	return &workloadRun{c.t, run}
}

// check stops the clients and fails the test if their history has an anomaly. All nodes must be running.
func (w *workloadRun) check() {
	w.t.Helper()
	w.checkWith(history.CheckOptions{})
}

// checkWith is like check, but allows what options allows. It returns the history.
func (w *workloadRun) checkWith(options history.CheckOptions) *history.History {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), clusterTimeout)
	defer cancel()
	h, err := w.run.Finish(ctx)
	if err != nil {
		w.t.Error(err)
	}
	w.t.Logf("%d operations were done, %d were not executed, and %d have an unknown outcome",
		h.Count(history.Done), h.Count(history.NotExecuted), h.Count(history.Unknown))
	// On a busy machine, any real process can stall for long enough to count as unhealthy. The simulation checks the
	// stronger guarantees for messages between healthy nodes.
	options.Degraded = func(*history.Op) bool { return true }
	anomalies := h.Check(options)
	for _, a := range anomalies {
		w.t.Error(a)
	}
	if err != nil || len(anomalies) > 0 {
		w.save(h)
	}
	return h
}

// save writes a history to a file that outlasts the test.
func (w *workloadRun) save(h *history.History) {
	w.t.Helper()
	f, err := os.CreateTemp("", "troupe-history-*.txt")
	if err != nil {
		w.t.Fatal(err)
	}
	defer f.Close()
	if _, err := h.WriteTo(f); err != nil {
		w.t.Fatal(err)
	}
	w.t.Log("the history is in", f.Name())
}

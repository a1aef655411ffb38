package history

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
)

// A faultyConn counts its writes, and applies a fault to some of them.
type faultyConn struct {
	net.Conn
	writes *atomic.Int64
	fault  func(conn net.Conn, request []byte)
	// from, unless it is empty, is replaced with to in every second write, and in the only one that creates rules.
	from, to string
}

func (c faultyConn) Write(b []byte) (int, error) {
	if c.from != "" && (rand.IntN(2) == 0 || bytes.Contains(b, []byte("TS.CREATERULE"))) {
		_, err := c.Conn.Write([]byte(strings.ReplaceAll(string(b), c.from, c.to)))
		return len(b), err
	}
	n, err := c.Conn.Write(b)
	if c.writes.Add(1) > setUpWrites && c.fault != nil && rand.IntN(20) == 0 {
		c.fault(c.Conn, b)
	}
	return n, err
}

// setUpWrites is at least the number of requests that create the initial data.
const setUpWrites = 10

// runOnRedis runs all workloads against redis-server until the clients have sent the given number of requests.
func runOnRedis(t *testing.T, addr string, requests int64, fault func(net.Conn, []byte)) *History {
	t.Helper()
	return runWorkloads(t, addr, CoreWorkloads(), requests, faultyConn{fault: fault})
}

// runWorkloads is like runOnRedis for any server and workloads. Each connection has the faults of model.
func runWorkloads(t *testing.T, addr string, workloads []Workload, requests int64, model faultyConn) *History {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var writes atomic.Int64
	run, err := Start(ctx, Options{Seed: rand.Uint64(), Addrs: []string{addr}, Clients: 24, ThinkTime: time.Millisecond,
		Workloads: workloads,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			return faultyConn{conn, &writes, model.fault, model.from, model.to}, err
		}})
	if err != nil {
		t.Fatal(err)
	}
	for writes.Load() < requests && sleep(ctx, 10*time.Millisecond) {
	}
	h, err := run.Finish(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestRedisHasNoAnomalies(t *testing.T) {
	t.Parallel()
	h := runOnRedis(t, target.StartRedis8(t).Addr, 4000, nil)
	start := time.Now()
	for _, a := range h.Check(CheckOptions{}) {
		t.Error(a)
	}
	t.Logf("checked %d operations in %v", len(h.Ops), time.Since(start))

	var text strings.Builder
	if _, err := h.WriteTo(&text); err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(text.String(), "\n"); lines != 1+len(h.Ops)+len(h.Subscriptions) {
		t.Errorf("WriteTo wrote %d lines for a header and %d operations", lines, len(h.Ops))
	}
}

func TestRedisHasNoAnomaliesWhenConnectionsBreak(t *testing.T) {
	t.Parallel()
	h := runOnRedis(t, target.StartRedis8(t).Addr, 4000, func(conn net.Conn, _ []byte) { _ = conn.Close() })
	for _, a := range h.Check(CheckOptions{}) {
		t.Error(a)
	}
	if h.Count(Unknown) == 0 {
		t.Error("no operation has an unknown outcome")
	}
}

// TestResentRequestsAreDetected sends some requests a second time on another connection, as a proxy that retries would.
func TestResentRequestsAreDetected(t *testing.T) {
	t.Parallel()
	addr := target.StartRedis8(t).Addr
	h := runOnRedis(t, addr, 4000, func(_ net.Conn, request []byte) {
		if conn, err := net.Dial("tcp", addr); err == nil {
			defer conn.Close()
			_, _ = conn.Write(request)
			_, _ = conn.Read(make([]byte, 1))
		}
	})
	for _, a := range h.Check(CheckOptions{}) {
		if a.Kind == Duplicate {
			return
		}
	}
	t.Error("no duplicate was reported")
}

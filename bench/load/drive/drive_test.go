package drive

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/load/resptest"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
	"github.com/troupedb/troupe/bench/slowtest"
)

var shape = workload.Shape{Keys: 500, Collections: 10, ValueSize: 20, Seed: 1}

// forEachLoop runs a test with both the portable loop and the platform-specific loop.
func forEachLoop(t *testing.T, test func(t *testing.T, d Builtin)) {
	t.Run("platform", func(t *testing.T) { test(t, Builtin{}) })
	t.Run("goroutines", func(t *testing.T) { test(t, Builtin{newLoop: newGoroutineLoop}) })
}

func jobFor(t *testing.T, addr, name string, pipeline, clients, threads int) Job {
	t.Helper()
	w, err := workload.ByName(name, shape)
	if err != nil {
		t.Fatal(err)
	}
	return Job{
		Endpoints: []target.Endpoint{{Addr: addr}}, Workload: w, Shape: shape,
		Pipeline: pipeline, Clients: clients, Threads: threads, Progress: new(atomic.Int64),
	}
}

type driver interface {
	Open(context.Context, Job) (Session, error)
}

func openSession(t *testing.T, d driver, job Job) Session {
	t.Helper()
	s, err := d.Open(context.Background(), job)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func replyOK([]string) string { return "+OK\r\n" }

func TestRoundCountsMatchServer(t *testing.T) {
	forEachLoop(t, func(t *testing.T, d Builtin) {
		for _, chunk := range []int{0, 1} {
			server := resptest.Start(t, chunk, replyOK)
			job := jobFor(t, server.Addr, "SET", 4, 5, 2)
			s := openSession(t, d, job)
			total := int64(0)
			for range 3 {
				out, err := s.Round(context.Background(), Limit{Requests: 202})
				if err != nil {
					t.Fatal(err)
				}
				if out.Requests != 204 {
					t.Fatalf("%d requests, want 202 rounded up to whole pipelines", out.Requests)
				}
				if l := out.Latency; l.P50 <= 0 || l.P99 < l.P50 || l.P999 < l.P99 || l.Max < l.P999 {
					t.Fatalf("latencies %+v", l)
				}
				total += out.Requests
			}
			if got := int64(len(server.Commands("SET"))); got != total || job.Progress.Load() != total {
				t.Fatalf("server saw %d, progress %d, outcomes %d", got, job.Progress.Load(), total)
			}
		}
	})
}

func TestKeysDiffer(t *testing.T) {
	server := resptest.Start(t, 0, replyOK)
	s := openSession(t, Builtin{}, jobFor(t, server.Addr, "SET", 8, 2, 1))
	if _, err := s.Round(context.Background(), Limit{Requests: 400}); err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, args := range server.Commands("SET") {
		if len(args[1]) != 16 || args[1] >= "key:000000000500" || args[2] != shape.Value() {
			t.Fatalf("server received %q, want a 16-byte key numbered below 500 and the configured value", args)
		}
		seen[args[1]] = true
	}
	if len(seen) < 200 {
		t.Fatalf("only %d distinct keys in 400 draws from 500", len(seen))
	}
}

func TestTimedRoundEnds(t *testing.T) {
	forEachLoop(t, func(t *testing.T, d Builtin) {
		server := resptest.Start(t, 0, replyOK)
		s := openSession(t, d, jobFor(t, server.Addr, "SET", 2, 2, 1))
		out, err := s.Round(context.Background(), Limit{Duration: 10 * time.Millisecond})
		if err != nil || out.Requests == 0 || out.Elapsed < 10*time.Millisecond {
			t.Fatalf("Round returned %+v, %v; want some requests and at least 10 ms", out, err)
		}
	})
}

func TestTransactionIsOneRequest(t *testing.T) {
	forEachLoop(t, func(t *testing.T, d Builtin) {
		server := resptest.Start(t, 3, func(args []string) string {
			switch args[0] {
			case "MULTI":
				return "+OK\r\n"
			case "EXEC":
				return "*4\r\n+OK\r\n:1\r\n$-1\r\n+OK\r\n"
			}
			return "+QUEUED\r\n"
		})
		s := openSession(t, d, jobFor(t, server.Addr, "EXEC", 3, 2, 1))
		out, err := s.Round(context.Background(), Limit{Requests: 30})
		if err != nil {
			t.Fatal(err)
		}
		if n := len(server.Commands("EXEC")); out.Requests != 30 || n != 30 || out.Nulls != 30 {
			t.Fatalf("%+v, %d EXECs", out, n)
		}
	})
}

func TestBadServersFailTheRound(t *testing.T) {
	for name, c := range map[string]struct {
		answer func([]string) string
		want   string
	}{
		"error":            {func([]string) string { return "-OOM no room\r\n" }, "OOM no room"},
		"nested error":     {func([]string) string { return "*2\r\n+OK\r\n-WRONGTYPE x\r\n" }, "WRONGTYPE"},
		"disconnect":       {func([]string) string { return resptest.HangUp }, "the server"},
		"not RESP":         {func([]string) string { return "HTTP/1.1 400\r\n" }, "not a RESP reply"},
		"too many replies": {func([]string) string { return "+OK\r\n+OK\r\n" }, "were expected"},
	} {
		t.Run(name, func(t *testing.T) {
			forEachLoop(t, func(t *testing.T, d Builtin) {
				server := resptest.Start(t, 0, c.answer)
				s := openSession(t, d, jobFor(t, server.Addr, "SET", 1, 3, 2))
				_, err := s.Round(context.Background(), Limit{Requests: 100})
				if err == nil || !strings.Contains(err.Error(), c.want) {
					t.Fatalf("got error %v, want one that contains %q", err, c.want)
				}
			})
		})
	}
}

func TestCancelStopsBlockedRound(t *testing.T) {
	forEachLoop(t, func(t *testing.T, d Builtin) {
		ctx, cancel := context.WithCancel(context.Background())
		server := resptest.Start(t, 0, func([]string) string { cancel(); return "" })
		s := openSession(t, d, jobFor(t, server.Addr, "SET", 1, 2, 1))
		if _, err := s.Round(ctx, Limit{Requests: 100}); !errors.Is(err, context.Canceled) {
			t.Fatalf("Round returned %v, want context.Canceled", err)
		}
	})
}

// A pipeline larger than the socket buffers completes even though the server starts replying before it has read the
// whole pipeline.
func TestPipelineLargerThanSocketBuffers(t *testing.T) {
	slowtest.Skip(t)
	forEachLoop(t, func(t *testing.T, d Builtin) {
		server := resptest.Start(t, 0, replyOK)
		job := jobFor(t, server.Addr, "SET", 200, 1, 1)
		job.Shape.ValueSize = 100_000
		var err error
		if job.Workload, err = workload.ByName("SET", job.Shape); err != nil {
			t.Fatal(err)
		}
		s := openSession(t, d, job)
		out, err := s.Round(context.Background(), Limit{Requests: 400})
		if err != nil || out.Requests != 400 {
			t.Fatalf("Round returned %+v, %v; want 400 requests", out, err)
		}
		for _, args := range server.Commands("SET") {
			if len(args[1]) != 16 || args[2] != job.Shape.Value() {
				t.Fatal("a request was corrupted")
			}
		}
	})
}

func TestPrefillWritesEveryKey(t *testing.T) {
	forEachLoop(t, func(t *testing.T, d Builtin) {
		server := resptest.Start(t, 0, replyOK)
		job := jobFor(t, server.Addr, "GET", 1, 3, 2)
		if _, err := d.Prefill(context.Background(), job, *job.Workload.Prefill); err != nil {
			t.Fatal(err)
		}
		seen := map[string]bool{}
		for _, args := range server.Commands("SET") {
			seen[args[1]] = true
		}
		if len(seen) != int(shape.Keys) {
			t.Fatalf("%d keys, want %d", len(seen), shape.Keys)
		}
	})
}

func TestOpenFailsWithoutServer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	_, err = Builtin{}.Open(context.Background(), jobFor(t, l.Addr().String(), "SET", 1, 2, 1))
	if err == nil || !strings.Contains(err.Error(), "cannot connect to") {
		t.Fatalf("got error %v, want one that contains \"cannot connect to\"", err)
	}
}

func TestQuotaEnforcesLimit(t *testing.T) {
	q := newQuota(Limit{Requests: 10}, time.Now())
	reserved := 0
	for q.reserve(4, time.Now()) {
		reserved += 4
	}
	if reserved != 12 || q.reserve(4, time.Now()) {
		t.Fatalf("reserved %d requests in batches of 4 from a quota of 10", reserved)
	}
	now := time.Now()
	q = newQuota(Limit{Duration: time.Second}, now)
	if !q.reserve(1, now) || q.reserve(1, now.Add(time.Second)) {
		t.Fatal("the deadline was not enforced")
	}
}

func TestShareSplitsEvenly(t *testing.T) {
	for n := 1; n < 20; n++ {
		for parts := 1; parts <= n; parts++ {
			sum := 0
			for i := range parts {
				got := share(n, parts, i)
				if got < n/parts || got > n/parts+1 {
					t.Fatalf("share(%d,%d,%d) = %d", n, parts, i, got)
				}
				sum += got
			}
			if sum != n {
				t.Fatalf("%d split into %d parts sums to %d", n, parts, sum)
			}
		}
	}
}

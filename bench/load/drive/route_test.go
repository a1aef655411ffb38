package drive

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/bench/load/resptest"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
	"github.com/troupedb/troupe/shard/slot"
)

// fakeCluster is a set of three servers that support CLUSTER SLOTS. A test can move the slot boundaries between them.
type fakeCluster struct {
	servers []*resptest.Server
	bounds  [2]atomic.Int64 // the first slots of the second and third servers
	handler func(node int, args []string) string
}

func startCluster(t *testing.T, handler func(node int, args []string) string) *fakeCluster {
	t.Helper()
	f := &fakeCluster{handler: handler}
	f.bounds[0].Store(4096) // the servers own a quarter, a half and a quarter of the slots
	f.bounds[1].Store(12288)
	f.servers = make([]*resptest.Server, 3)
	for i := range f.servers {
		f.servers[i] = resptest.Start(t, 0, func(args []string) string {
			switch args[0] {
			case "CLUSTER":
				return f.slots()
			case "AUTH":
				return "+OK\r\n"
			}
			return f.handler(i, args)
		})
	}
	return f
}

func (f *fakeCluster) slots() string {
	edges := []int64{0, f.bounds[0].Load(), f.bounds[1].Load(), slot.Count}
	var b strings.Builder
	ranges := 0
	for i, s := range f.servers {
		if edges[i] == edges[i+1] {
			continue
		}
		ranges++
		host, port, _ := strings.Cut(s.Addr, ":")
		fmt.Fprintf(&b, "*3\r\n:%d\r\n:%d\r\n*3\r\n$%d\r\n%s\r\n:%s\r\n$2\r\nid\r\n",
			edges[i], edges[i+1]-1, len(host), host, port)
	}
	return fmt.Sprintf("*%d\r\n%s", ranges, b.String())
}

func (f *fakeCluster) primary(key string) int {
	s := int64(slot.Of([]byte(key)))
	switch {
	case s < f.bounds[0].Load():
		return 0
	case s < f.bounds[1].Load():
		return 1
	}
	return 2
}

// job returns a job with a password, so that connections can be counted by their AUTH commands.
func (f *fakeCluster) job(t *testing.T, name string, slotAware bool) Job {
	t.Helper()
	job := jobFor(t, f.servers[0].Addr, name, 4, 8, 2)
	job.Endpoints = nil
	for _, s := range f.servers {
		job.Endpoints = append(job.Endpoints, target.Endpoint{Addr: s.Addr, Password: "p"})
	}
	if slotAware {
		var err error
		if job.Slots, err = target.FetchSlots(context.Background(), job.Endpoints); err != nil {
			t.Fatal(err)
		}
	}
	return job
}

func (f *fakeCluster) connections() (n []int) {
	for _, s := range f.servers {
		n = append(n, len(s.Commands("AUTH")))
	}
	return n
}

func replyOKOnAllNodes(int, []string) string { return "+OK\r\n" }

func TestPlainClientsAreSpreadEvenly(t *testing.T) {
	f := startCluster(t, replyOKOnAllNodes)
	job := f.job(t, "SET", false)
	s := openSession(t, Builtin{}, job)
	if _, err := s.Round(context.Background(), Limit{Requests: 800}); err != nil {
		t.Fatal(err)
	}
	if got := f.connections(); !slices.Equal(got, []int{3, 3, 2}) {
		t.Fatalf("connections per address for 8 clients: %v", got)
	}
	misrouted := 0
	for i, server := range f.servers {
		for _, args := range server.Commands("SET") {
			if f.primary(args[1]) != i {
				misrouted++
			}
		}
	}
	if misrouted < 200 {
		t.Fatalf("only %d of 800 keys went to a node other than their primary", misrouted)
	}
}

func TestSlotAwareClientsUseThePrimary(t *testing.T) {
	forEachLoop(t, func(t *testing.T, d Builtin) {
		for name, keyAt := range map[string]int{"SET": 1, "LPUSH": 1, "HSET": 1, "ZADD": 1} {
			f := startCluster(t, replyOKOnAllNodes)
			job := f.job(t, name, true)
			job.Shape.Collections = 200
			before := f.connections()
			s := openSession(t, d, job)
			idle := func(server *resptest.Server) bool { return len(server.Commands(name)) == 0 }
			// A client that starts late may find the quota used up.
			for round := 0; round == 0 || round < 100 && slices.ContainsFunc(f.servers, idle); round++ {
				if _, err := s.Round(t.Context(), Limit{Requests: 800}); err != nil {
					t.Fatal(err)
				}
			}
			after := f.connections()
			for i, server := range f.servers {
				if got, want := after[i]-before[i], []int{2, 4, 2}[i]; got != want {
					t.Errorf("%s: %d clients on node %d, want %d", name, got, i, want)
				}
				all := server.Commands(name)
				if len(all) == 0 {
					t.Errorf("%s: node %d received no commands", name, i)
				}
				for _, args := range all {
					if f.primary(args[keyAt]) != i {
						t.Fatalf("%s: %q was sent to node %d", name, args[keyAt], i)
					}
				}
			}
		}
	})
}

func TestMultiKeyCommandsGoToAnyPrimary(t *testing.T) {
	f := startCluster(t, replyOKOnAllNodes)
	job := f.job(t, "MSET", true)
	before := f.connections()
	s := openSession(t, Builtin{}, job)
	if _, err := s.Round(context.Background(), Limit{Requests: 40}); err != nil {
		t.Fatal(err)
	}
	for i, n := range f.connections() {
		if n -= before[i]; n < 2 || n > 3 {
			t.Errorf("%d of 8 clients on node %d", n, i)
		}
	}
}

func TestTaggedRequestsGoToTheirPrimary(t *testing.T) {
	f := startCluster(t, func(_ int, args []string) string {
		if args[0] == "EXEC" {
			return "*1\r\n+OK\r\n"
		}
		return "+OK\r\n"
	})
	for _, name := range []string{"MSET", "EXEC", "EVAL", "SUNION"} {
		job := f.job(t, name, true)
		job.Workload = job.Workload.WithTags(job.Shape)
		s := openSession(t, Builtin{}, job)
		if _, err := s.Round(context.Background(), Limit{Requests: 200}); err != nil {
			t.Fatal(err)
		}
		for i, server := range f.servers {
			for _, args := range server.Commands("") {
				for _, w := range args {
					if strings.HasPrefix(w, "{") && f.primary(w) != i {
						t.Fatalf("%q was sent to node %d", args, i)
					}
				}
			}
		}
	}
}

func TestSlotAwarePrefillWritesEveryKeyToItsPrimary(t *testing.T) {
	f := startCluster(t, replyOKOnAllNodes)
	job := f.job(t, "GET", true)
	out, err := Builtin{}.Prefill(context.Background(), job, *job.Workload.Prefill)
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for i, server := range f.servers {
		for _, args := range server.Commands("SET") {
			seen[args[1]] = true
			if f.primary(args[1]) != i {
				t.Fatalf("%q was sent to node %d", args[1], i)
			}
		}
	}
	if len(seen) != int(shape.Keys) || out.Requests < int64(shape.Keys) {
		t.Fatalf("wrote %d keys, want %d; outcome %+v", len(seen), shape.Keys, out)
	}
}

// With a single key, only its primary receives requests.
func TestPrimariesWithoutKeysGetNoClients(t *testing.T) {
	f := startCluster(t, replyOKOnAllNodes)
	job := f.job(t, "SET", true)
	job.Shape.Keys = 1
	s := openSession(t, Builtin{}, job)
	if _, err := s.Round(context.Background(), Limit{Requests: 80}); err != nil {
		t.Fatal(err)
	}
	for i, server := range f.servers {
		if n := len(server.Commands("SET")); (n > 0) != (f.primary("key:000000000000") == i) {
			t.Errorf("%d requests on node %d", n, i)
		}
	}
}

// A slotFilter falls back to a known key if its source yields only other nodes' keys.
func TestSlotFilterFallsBack(t *testing.T) {
	f := startCluster(t, replyOKOnAllNodes)
	job := f.job(t, "SET", true)
	foreign := f.primary("key:000000000000")
	node := (foreign + 1) % 3
	filter, err := newSlotFilter(workload.NewSequence(1), job.Workload.Key, job.Slots, node, maxDraws)
	if err != nil {
		t.Fatal(err)
	}
	var ok bool
	if filter.fallback, ok = filter.lowest(1000); !ok || !filter.accepts(filter.fallback) {
		t.Fatal("none of a thousand keys belongs to the node")
	}
	if n := filter.Next(); n != filter.fallback {
		t.Fatalf("got %d, want the fallback", n)
	}
}

func TestAssignClientsIsProportionalAtEveryStep(t *testing.T) {
	weights := []int{1, 0, 3, 2}
	assigned := assignClients(600, weights)
	counts := make([]int, len(weights))
	for i, p := range assigned {
		counts[p]++
		for q, w := range weights {
			if fair := float64(w*(i+1)) / 6; float64(counts[q]) > fair+1 || float64(counts[q]) < fair-1 {
				t.Fatalf("after %d clients, endpoint %d has %d; its fair share is %.2f", i+1, q, counts[q], fair)
			}
		}
	}
}

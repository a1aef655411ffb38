package robustness

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// jobsPerStage is the number of jobs that must be processed after each change to the cluster.
const jobsPerStage = 600

// TestClientGuideBullMQPlacement runs BullMQ without a hash tag or a key pattern. No acknowledged job may be lost
// while the cluster gathers, loses its hub, restarts node by node, and spreads because other data grows.
func TestClientGuideBullMQPlacement(t *testing.T) {
	slowtest.Nightly(t)
	library := guideLibrary{name: "BullMQ", driver: "bullmq-load.mjs"}
	library.require(t)
	c := newCluster(t, 3, "--maxmemory", "128mb")
	c.placement, c.autoSplit = "auto", true
	direct, first := &relays{cluster: c}, c.nodes[0]
	for _, n := range c.nodes {
		n.dir, direct.ports = t.TempDir(), append(direct.ports, n.port)
	}
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	load := startGuideProgram(c, library.build(t, guideExample(t, library.name), direct)...)

	hub := c.awaitHub(first)
	load.awaitJobs("gathering")
	first.awaitStatusText(`(?s)room for .* before the shards spread.*transactions were contending.*add 'bull:\*:'`)

	first.awaitSafeToStop()
	hub.kill()
	hub.checkLog()
	load.awaitJobs("the crash of the hub")
	c.start(hub)
	for _, n := range c.nodes {
		n.awaitSafeToStop()
		n.terminate()
		n.checkLog()
		c.start(n)
		c.awaitHub(n)
		load.awaitJobs("the restart of " + n.name)
	}

	fillHub(first, 72)
	first.awaitStatusText(`will spread over all nodes at 80%.\n.*add 'bull:\*:'`)
	fillHub(first, 82)
	first.awaitStatusText("the data has recently outgrown the hub")
	c.await("the shards to spread", func() string {
		st := first.mustStatus()
		if len(st.Moves)+len(st.Planned) > 0 ||
			slices.ContainsFunc(c.nodes, func(n *node) bool { return memberOf(st, n.name).Shards == 0 }) {
			return "they are still moving"
		}
		return ""
	})
	load.awaitJobs("spreading")
	first.expectCLI(documentedPatternChange(t), 1, "was used in the last")

	for end := time.Now().Add(jobsTimeout); load.send("stop") != ""; time.Sleep(time.Second) {
		if time.Now().After(end) {
			t.Fatalf("these jobs were not processed: %s", load.send("stop"))
		}
	}
	t.Logf("all %s jobs were processed", load.send("count"))
	load.end()
	addPatternToWaitingJobs(t, direct)
}

// awaitJobs waits until bullmq-load.mjs has processed jobsPerStage more jobs. It fails only if the queue stalls,
// because the rate depends on the load of the machine.
func (p *guideProgram) awaitJobs(after string) {
	p.c.t.Helper()
	count := func() int {
		n, _ := strconv.Atoi(p.send("count"))
		return n
	}
	before, began := count(), time.Now()
	for done := 0; done < jobsPerStage; done = count() - before {
		p.c.await("jobs to be processed after "+after, func() string {
			if count()-before == done {
				return strconv.Itoa(done) + " were processed"
			}
			return ""
		})
	}
	p.c.t.Logf("after %s, %d jobs took %v", after, jobsPerStage, time.Since(began).Round(time.Millisecond))
}

func (p *guideProgram) end() {
	_ = p.cmd.Process.Kill()
	<-p.done
}

// fillHub adds unrelated keys until the data takes about the given part of the hub's capacity. It calculates their
// number in advance, because the size in the status lags.
func fillHub(n *node, percent int64) {
	n.c.t.Helper()
	const keyBytes = 16 << 10
	p, conn, value := n.mustStatus().Placement, n.client(1), strings.Repeat("v", keyBytes-100)
	for i := range (p.Capacity*percent/100 - p.Bytes) / keyBytes {
		if err := conn.Set(n.c.t.Context(), fmt.Sprint("other:", percent, ":", i), value, 0).Err(); err != nil {
			n.c.t.Fatal(err)
		}
	}
}

// addPatternToWaitingJobs follows the advice of the status, and checks that the jobs from before are processed.
func addPatternToWaitingJobs(t *testing.T, r *relays) {
	command := guideLibrary{driver: "bullmq.mjs"}.build(t, guideExample(t, "BullMQ"), r)
	q := &guideQueue{relays: r, producer: startGuideProgram(r.cluster, command...)}
	q.enqueue()
	q.producer.end()
	r.await("the pattern to be added", func() string {
		time.Sleep(time.Second)
		out, err := r.nodes[0].cliCommand(strings.Fields("cluster " + documentedPatternChange(t))...).CombinedOutput()
		if err != nil {
			return fmt.Sprint(err, ": ", string(out))
		}
		return ""
	})
	q.worker = startGuideProgram(r.cluster, append(command, "worker")...)
	q.awaitProcessed()
}

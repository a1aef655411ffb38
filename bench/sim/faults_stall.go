package sim

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// Part is a kind of actor or event loop, which can stall while the rest of its node keeps running.
type Part string

// The parts that can stall. If a node has several of a kind, the first to call NodeConfig.Stall is affected.
const (
	EventLoop       Part = "event loop"
	ReplicationLoop Part = "replication loop"
	Shard           Part = "shard"
	Maintenance     Part = "maintenance actor"
	CatalogWatcher  Part = "catalog watcher"
)

type stall struct {
	part     Part
	duration time.Duration
	began    chan struct{}
}

// beginStall implements NodeConfig.Stall.
func (p *process) beginStall(part Part) time.Duration {
	s := p.stall.Load()
	if s == nil || s.part != part || !p.stall.CompareAndSwap(s, nil) {
		return 0
	}
	close(s.began)
	return s.duration
}

// stall makes a part of a node block the next time that it runs. The channel is closed when that happens.
func (c *cluster) stall(m *machine, part Part, d time.Duration) (began <-chan struct{}) {
	c.journal.event("stall one %s of %s for %v", part, m, d)
	s := &stall{part, d, make(chan struct{})}
	m.process.stall.Store(s)
	return s.began
}

// stallOne stalls a random part of a node. Shards move in the meantime if that is needed to give the part work.
func stallOne(c *cluster) {
	m, d := pick(c.random, c.dataNodes()), c.outageDuration()
	part := pick(c.random, []Part{EventLoop, ReplicationLoop, Shard, Maintenance, CatalogWatcher})
	c.stall(m, part, d)
	if part == CatalogWatcher || c.random.IntN(3) == 0 {
		moveShards(c)
	}
	time.Sleep(d)
	m.process.stall.Store(nil)
}

// readAcrossStall runs MGET a b just as a stall of the maintenance actor on a's node ends. If that node mistook the
// ticks that it has missed for elapsed time, it would release its lock on a before the read has reached b.
func readAcrossStall(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	nodes := c.shuffled()
	a, b := l.keyOn(nodes[0]), l.keyOn(nodes[1])
	connA, connB, reader := c.connect(nodes[0]), c.connect(nodes[1]), c.connect(nodes[2])
	defer connA.close()
	defer connB.close()
	defer reader.close()
	c.insist(nodes[2], "MSET", a, "1", b, "1")
	c.net.SetDelay(nodes[2].host, nodes[1].host, 60*time.Millisecond)
	defer c.repairLinks()

	const stallFor, headStart = 2 * time.Second, 20 * time.Millisecond
	c.await("the stall to begin", c.stall(nodes[0], Maintenance, stallFor))
	time.Sleep(stallFor - headStart)
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		time.Sleep(headStart)
		if _, err := connA.do("SET", a, "2"); err == nil {
			_, _ = connB.do("SET", b, "2")
		}
	})
	if v, err := reader.do("MGET", a, b); err != nil {
		c.journal.fail(fmt.Errorf("MGET: %w", err))
	} else if string(v.Elems[0].Text) == "1" && string(v.Elems[1].Text) == "2" {
		c.journal.fail(errors.New("MGET saw the second of two consecutive writes, but not the first"))
	}
}

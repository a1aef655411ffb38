package sim

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"
)

// blackoutDuringPipelines cuts the power of all machines while clients write a job on their own node and push it to a
// queue on another node, in one pipeline. The queue's node is the last to hold its output for each recovery point. The
// rollback must not keep a push without its job. The fault needs three nodes.
func blackoutDuringPipelines(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	followers := slices.DeleteFunc(c.shuffled(), func(m *machine) bool { return m == l.leader() })
	home, other := followers[0], followers[1]
	c.net.SetDelay(l.leader().host, other.host, 20*time.Millisecond)
	job := func(i int) string { return fmt.Sprintf("{%s}job%d", l.keyOn(home), i) }
	queue := func(i int) string { return fmt.Sprintf("{%s}queue%d", l.keyOn(other), i) }
	forms := [][]string{{"RPUSH"}, {"EVAL", "return redis.call('RPUSH', KEYS[1], ARGV[1])", "1"}}

	const clients = 8
	var running sync.WaitGroup
	for i := range clients {
		conn, pause := c.connect(home), c.between(10*time.Millisecond, 30*time.Millisecond)
		running.Go(func() {
			defer conn.close()
			for n := 1; ; n++ {
				push := slices.Concat(forms[i%len(forms)], []string{queue(i), strconv.Itoa(n)})
				if _, err := conn.pipeline([]string{"SET", job(i), strconv.Itoa(n)}, push); err != nil {
					return
				}
				time.Sleep(pause)
			}
		})
	}
	time.Sleep(c.between(3*time.Second, 4*time.Second))
	c.cutAllPower()
	c.repairLinks()
	running.Wait()
	if !c.settle() {
		return
	}
	for i := range clients {
		if written, pushed := c.readInt("GET", job(i)), c.readInt("LINDEX", queue(i), "-1"); pushed > written {
			c.journal.fail(fmt.Errorf("the rollback kept push %d of client %d, but only job %d", pushed, i, written))
		}
	}
}

// readInt repeats a read until it succeeds, and returns its result as an integer, or 0 if it is not one.
func (c *cluster) readInt(args ...string) (n int) {
	c.retry("a read", func() error {
		text, err := c.command(c.running()[0], args...)
		n, _ = strconv.Atoi(string(text))
		return err
	})
	return n
}

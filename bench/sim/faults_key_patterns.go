package sim

import (
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"
)

// changedPattern is the key pattern that the faults add and remove. The clients of the history use no matching key.
const changedPattern = "racing:*:"

// racingWriters is the number of clients that may create a matching key during one change.
const racingWriters = 2

// racingWrite is an attempt to create a key that matches changedPattern.
type racingWrite struct {
	key string
	err error
}

// changePatternAnd returns a fault that injects f while a key pattern is being added or removed, and while clients
// create matching keys. Whether or not the change commits, every key that exists must be found under its name.
func changePatternAnd(f fault) fault {
	return func(c *cluster) {
		var running sync.WaitGroup
		via, writes := c.shuffled()[0], make([]racingWrite, c.random.IntN(racingWriters+1))
		began := time.Now()
		c.togglePattern(via, c.insist) // This also measures a change, so that the others can be aimed at the next one.
		took := time.Since(began)
		running.Go(func() { c.togglePattern(via, c.request) })
		for i := range writes {
			w, node, delay := &writes[i], c.shuffled()[0], c.between(took/4, took*5/4)
			w.key = fmt.Sprintf("racing:%d:%d", c.random.IntN(100), i)
			command := pick(c.random, [][]string{
				{"SET", w.key, "1"}, {"MSET", w.key, "1", "unmatched", "1"},
				{"EVAL", "return redis.call('SET', ARGV[1], 1)", "1", "unmatched", w.key},
			})
			running.Go(func() {
				time.Sleep(delay)
				_, w.err = c.command(node, command...)
				c.journal.event("%v at %s: %v", command, node, w.err)
			})
		}
		time.Sleep(c.between(took/4, took*5/4))
		f(c)
		running.Wait()
		if c.settle() {
			c.checkRacingWrites(writes)
		}
	}
}

// togglePattern uses send to remove changedPattern if it is in force, and to add it otherwise.
func (c *cluster) togglePattern(via *machine, send func(*machine, ...string)) {
	conn := c.connect(via)
	defer conn.close()
	list, _ := conn.do("TROUPE", "KEY-PATTERN", "LIST")
	operation := "ADD"
	for _, pattern := range list.Elems {
		if string(pattern.Text) == changedPattern {
			operation = "REMOVE"
		}
	}
	send(via, "TROUPE", "KEY-PATTERN", operation, changedPattern)
}

// checkRacingWrites verifies that all nodes find the acknowledged keys, and that deleting the keys leaves none behind.
func (c *cluster) checkRacingWrites(writes []racingWrite) {
	for _, w := range writes {
		for _, m := range c.dataNodes() {
			c.retry("a matching key to be readable", func() error {
				value, err := c.command(m, "GET", w.key)
				if err == nil && w.err == nil && string(value) != "1" {
					c.journal.fail(fmt.Errorf("%s does not find the acknowledged key %s", m, w.key))
				}
				return err
			})
		}
		c.insist(c.shuffled()[0], "DEL", w.key)
	}
	c.retry("the matching keys to be listed", func() error {
		conn := c.connect(c.shuffled()[0])
		defer conn.close()
		keys, err := conn.do("KEYS", changedPattern+"*")
		if len(keys.Elems) > 0 {
			c.journal.fail(errors.New("DEL does not find the key " + strconv.Quote(string(keys.Elems[0].Text))))
		}
		return err
	})
}

// stallCatalogWatcher makes one node slow to learn of the catalog's next change.
func stallCatalogWatcher(c *cluster) {
	c.stall(c.shuffled()[0], CatalogWatcher, c.between(0, 1500*time.Millisecond))
}

// blackoutAfterPatternChange renames a durable key to make way for a pattern, adds the pattern and renames the key
// back.
// Then all machines lose power. The key must survive under one of its names.
func blackoutAfterPatternChange(c *cluster) {
	const name, parked = "racing:1:kept", "parked"
	via := c.shuffled()[0]
	c.insist(via, "SET", name, probeValue)
	if _, ok := c.layoutAtRecoveryPoint(); !ok {
		return
	}
	c.insist(via, "RENAME", name, parked)
	c.togglePattern(via, c.insist)
	c.insist(via, "RENAME", parked, name)
	c.cutAllPower()
	if !c.settle() {
		return
	}
	c.retry("the key to be readable", func() error {
		conn := c.connect(via)
		defer conn.close()
		found, err := conn.do("EXISTS", name, parked)
		if err == nil && string(found.Text) != "1" {
			c.journal.fail(fmt.Errorf("after the rollback, the key exists under %s of its two names", found.Text))
		}
		return err
	})
}

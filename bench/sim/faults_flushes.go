package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/backup/restore"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
)

const (
	// firstFlushedDB is the lowest of the databases that flushInEveryWay uses, one for each node.
	firstFlushedDB = 8
	// maxFlushTime allows two flushes to wait once for the store, and to get their locks on a slow network.
	// TestFlushWithHungStore checks the exact limit.
	maxFlushTime = 1790 * time.Millisecond
	// bystanderKey is locked by some of the flushes before they find that they need a restore point.
	bystanderKey = "bystander"
)

// flushForm is a way to send a flush.
type flushForm struct {
	port     int
	pipeline [][]string
}

var flushForms = []flushForm{
	{ClientPort, [][]string{{"FLUSHDB"}}},
	{ClientPort, [][]string{{"INCR", bystanderKey}, {"FLUSHDB", "ASYNC"}, {"SET", "after", "1"}}},
	{ClientPort, [][]string{{"MULTI"}, {"INCR", bystanderKey}, {"FLUSHDB"}, {"EXEC"}, {"SET", "after", "1"}}},
	{ClientPort, [][]string{
		{"EVAL", "redis.call('INCR', KEYS[1]) return redis.pcall('FLUSHDB')", "1", bystanderKey}, {"SET", "after", "1"},
	}},
	{ClientPort, [][]string{{"EVAL", "redis.call('GET', 'undeclared') return redis.call('FLUSHDB')", "0"}}},
	{ClusterModePort, [][]string{{"FLUSHDB"}}},
}

// flushInEveryWay flushes a database through each node at the same time. With a healthy store, the undo of each flush
// must have exactly the keys that it has removed. With a hanging store, only the flush may wait, and not for long.
func flushInEveryWay(c *cluster) {
	c.store.setRepaired(true)
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	time.Sleep(6 * time.Second) // The leader may still be backing off.
	c.insist(l.leader(), "CONFIG", "SET", "backup-interval", "1m")
	for turn := range flushForms {
		var flushers sync.WaitGroup
		for i, m := range c.running() {
			form, delay := flushForms[(turn+i)%len(flushForms)], c.between(0, 100*time.Millisecond)
			flushers.Go(func() {
				time.Sleep(delay)
				if err := c.flushAndCheckUndo(l, m, firstFlushedDB+i, form, fmt.Sprint("turn", turn)); err != nil {
					c.journal.fail(fmt.Errorf("%v on %s: %w", form, m, err))
				}
			})
		}
		flushers.Wait()
	}
	c.insist(l.leader(), "CONFIG", "SET", "backup-interval", "300ms")
	c.flushWhileStoreHangs()
}

// inDatabase sends a pipeline on a new connection, and returns the last reply. Any error reply is an error.
func (c *cluster) inDatabase(m *machine, port, db int, commands ...[]string) (last client.Value, _ error) {
	conn := c.connectTo(m, port)
	defer conn.close()
	replies, err := conn.pipeline(append([][]string{{"SELECT", strconv.Itoa(db)}}, commands...)...)
	for _, last = range replies {
		if last.Kind == client.Error {
			return last, errors.New(string(last.Text))
		}
	}
	return last, err
}

func (c *cluster) flushAndCheckUndo(l layout, m *machine, db int, form flushForm, value string) error {
	var writes [][]string
	mget := []string{"MGET"}
	for _, s := range l.status.Shards {
		writes, mget = append(writes, []string{"SET", keyIn(s), value}), append(mget, keyIn(s))
	}
	if _, err := c.inDatabase(l.leader(), ClientPort, db, writes...); err != nil {
		return err
	}
	began := time.Now()
	if _, err := c.inDatabase(m, form.port, db, form.pipeline...); err != nil {
		return err
	}
	c.journal.event("a flush with a healthy store took %v", time.Since(began))
	left, err := c.inDatabase(m, ClientPort, db, append(mget, "after"))
	if err != nil {
		return err
	}
	if form.pipeline[len(form.pipeline)-1][0] == "SET" && len(left.Elems[len(writes)].Text) == 0 {
		return errors.New("a write has overtaken the flush")
	}
	time.Sleep(time.Second)
	restored, err := c.keysOfUndo(db)
	if err != nil {
		return err
	}
	for i, key := range mget[1:] {
		if kept := string(left.Elems[i].Text); kept+restored[key] != value {
			return fmt.Errorf("%s was %q, is %q, and its undo has %q", key, value, kept, restored[key])
		}
	}
	return nil
}

// lastFlush returns the newest event for a FLUSHDB of a database, and its restore point.
func (c *cluster) lastFlush(db int) (*archive.Event, *archive.Manifest, error) {
	ctx := context.Background()
	h, err := restore.Open(ctx, &c.store.objects)
	if err != nil {
		return nil, nil, err
	}
	events, err := h.Events(ctx, time.Time{}, math.MaxInt)
	for _, e := range slices.Backward(events.List) {
		if strings.HasPrefix(e.Text, fmt.Sprintf("FLUSHDB of database %d ", db)) {
			m, err := h.Find(ctx, e.RestoreTo)
			return &e, m, err
		}
	}
	return nil, nil, cmp.Or(err, errors.New("the archive has no event for the flush"))
}

// keysOfUndo returns the strings that the undo of the last flush of a database restores.
func (c *cluster) keysOfUndo(db int) (map[string]string, error) {
	ctx, keys := context.Background(), map[string]string{}
	e, m, err := c.lastFlush(db)
	if err != nil || e.Undo == nil {
		return keys, err
	}
	slots, err := dump.ParseSlotSet(cmp.Or(e.Undo.Slots, "0-16383"))
	if err != nil || e.Undo.Stale || !slices.Equal(e.Undo.Databases, []uint8{uint8(db)}) {
		return nil, fmt.Errorf("the undo is %+v", *e.Undo)
	}
	point, err := archive.New(&c.store.objects).Download(ctx, m, archive.DownloadOptions{File: &objectstoretest.File{}})
	if err != nil {
		return nil, err
	}
	for i := range m.Ranges {
		ks, err := point.Rebuild(ctx, i, shard.Makers())
		if err != nil {
			return nil, err
		}
		ks.Walk(db, func(r data.Ref) {
			if key := ks.Arena.Key(r); slots.Has(int(ks.SlotOf(key))) {
				keys[string(key)] = string(ks.Arena.Val(r))
			}
		})
		ks.Close()
	}
	return keys, nil
}

func (c *cluster) flushWhileStoreHangs() {
	c.store.hang(2 * time.Second)
	form, m := flushForms[c.random.IntN(len(flushForms))], c.dataNodes()[0]
	within := func(limit time.Duration, what string, port int, commands ...[]string) {
		began := time.Now()
		_, err := c.inDatabase(m, port, firstFlushedDB, commands...)
		c.journal.event("%s with a hanging store took %v", what, time.Since(began))
		if err != nil || time.Since(began) > limit {
			c.journal.fail(fmt.Errorf("%q took %v while the store was hanging: %v", commands, time.Since(began), err))
		}
	}
	var flusher sync.WaitGroup
	flusher.Go(func() { within(maxFlushTime, "two flushes", form.port, slices.Repeat(form.pipeline, 2)...) })
	time.Sleep(200 * time.Millisecond)
	within(maxWaitForHungNode, "a write", ClientPort, []string{"INCR", bystanderKey})
	flusher.Wait()
	c.retry("an undo that admits to being stale", func() error {
		e, _, err := c.lastFlush(firstFlushedDB)
		if err == nil && (e.Undo == nil || !e.Undo.Stale) {
			return fmt.Errorf("the undo is %+v", e.Undo)
		}
		return err
	})
}

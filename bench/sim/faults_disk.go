package sim

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// maxDiskOutage is how long one bad disk may keep writes from succeeding.
const maxDiskOutage = 10 * time.Second

// fillDisk leaves a disk without free space. The checkpoint makes the node notice that before it has used up the space
// that it has preallocated.
func (c *cluster) fillDisk(m *machine) {
	c.journal.event("fill the disk of %s", m)
	m.disk.SetCapacity(0)
	c.request(m, "BGREWRITEAOF")
}

// breakDisk makes all writes or all syncs fail, either on the whole disk or in one directory.
func (c *cluster) breakDisk(m *machine) {
	failing, dir := pick(c.random, []string{"write", "sync"}), pick(c.random, []string{"/", "/data/"})
	c.journal.event("fail every %s below %s on %s", failing, dataDir+dir, m)
	m.disk.SetFail(func(op, path string) error {
		// A node tests its disk with a file at the top of the data directory.
		if op == failing && (strings.HasPrefix(path, dataDir+dir) || filepath.Dir(path) == dataDir) {
			return syscall.EIO
		}
		return nil
	})
}

func (c *cluster) repairDisks() {
	c.journal.event("repair all disks")
	for _, m := range c.machines {
		m.disk.SetCapacity(vfs.Unlimited)
		m.disk.SetFail(nil)
	}
}

// oneBadDisk fills or breaks one disk. Its node must stop serving, and all shards must accept writes again.
func oneBadDisk(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	m := c.shuffled()[0]
	pick(c.random, []func(*machine){c.fillDisk, c.breakDisk})(m)
	time.Sleep(maxDiskOutage)
	c.expectAvailable(l, "INCR")
	if _, err := c.command(m, "GET", l.keyOn(m)); err == nil {
		c.journal.fail(fmt.Errorf("%s still serves clients", m))
	}
	c.repairDisks()
}

// diskFailsDuringHandoff makes a node's journal fail while the node gives up its shards because of its catalog log.
func diskFailsDuringHandoff(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	m := c.follower(l)
	failBelow := func(dir string) {
		c.journal.event("fail every write and sync below %s on %s", dir, m)
		m.disk.SetFail(func(op, path string) error {
			if (op == "write" || op == "sync") && strings.HasPrefix(path, dir) {
				return syscall.EIO
			}
			return nil
		})
	}
	failBelow(dataDir + "/catalog/")
	for began := time.Now(); !l.node(m).BadDisk && time.Since(began) < maxDiskOutage; time.Sleep(time.Millisecond) {
		if status, err := c.status(l.leader()); err == nil && status.Leader != 0 {
			l.status = status
		}
	}
	failBelow(dataDir)
	time.Sleep(maxDiskOutage)
	c.expectAvailable(l, "INCR")
	c.repairDisks()
}

// fillAllDisks fills every disk. Reads must continue.
func fillAllDisks(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	for _, m := range c.shuffled() {
		c.fillDisk(m)
		time.Sleep(c.between(0, time.Second))
	}
	time.Sleep(maxDiskOutage)
	c.expectAvailable(l, "GET")
	c.repairDisks()
	// A node notices the repair only when it next writes to its disk. Until then it may still restart.
	time.Sleep(maxDiskOutage)
}

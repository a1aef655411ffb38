package persist_test

import (
	"sync"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

// TestStalledDisk verifies that commands continue while a log write or sync hangs, which shows that no holder of a
// mailbox lock waits for the disk. While a sync hangs, new records must still be written.
func TestStalledDisk(t *testing.T) {
	slowtest.Skip(t)
	for _, op := range []string{"write", "sync"} {
		n := populatedNode(t, 11)
		await(t, "the log to be committed", func() bool { return n.Log.Committed() == n.Log.Last() })
		stalled, resume, commandsDone := make(chan struct{}), make(chan struct{}), make(chan struct{})
		stall := sync.OnceFunc(func() { close(stalled) })
		n.fs.SetFail(func(o, _ string) error {
			if o == op {
				stall()
				<-resume
			}
			return nil
		})
		for n.Log.Committed() == n.Log.Last() {
			n.RandomOp()
		}
		go n.Log.Flush()
		<-stalled
		go func() {
			defer close(commandsDone)
			for from := n.Log.Last(); n.Log.Last() < from+3<<19; { // more than one chunk of the log
				n.RandomOp()
				if op == "sync" {
					n.Log.Flush()
				}
			}
		}()
		await(t, "commands to finish during a stalled "+op, func() bool {
			select {
			case <-commandsDone:
				return true
			default:
				return false
			}
		})
		close(resume)
		n.Log.Flush()
		await(t, "the log to be committed again", func() bool { return n.Log.Committed() == n.Log.Last() })
		if err := n.store.Close(); err != nil {
			t.Error(err)
		}
	}
}

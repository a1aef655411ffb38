package persist_test

import (
	"sync"
	"testing"
)

// TestStalledDisk: commands go on while a write or a sync of the log does not return, so no shard's owner waits for the disk. During a sync
// their records are written, too.
func TestStalledDisk(t *testing.T) {
	for _, op := range []string{"write", "sync"} {
		n := populatedNode(t, 11)
		await(t, "the log to be safe", func() bool { return n.Log.Committed() == n.Log.Last() })
		stalled, resume, worked := make(chan struct{}), make(chan struct{}), make(chan struct{})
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
			defer close(worked)
			for from := n.Log.Last(); n.Log.Last() < from+3<<19; { // more than a chunk of the log
				if n.RandomOp(); op == "sync" {
					n.Log.Flush()
				}
			}
		}()
		await(t, "the end of the commands during a "+op, func() bool {
			select {
			case <-worked:
				return true
			default:
				return false
			}
		})
		close(resume)
		n.Log.Flush()
		await(t, "the log to be safe again", func() bool { return n.Log.Committed() == n.Log.Last() })
		if err := n.store.Close(); err != nil {
			t.Error(err)
		}
	}
}

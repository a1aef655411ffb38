package replication

import (
	"encoding/binary"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/mirror"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// ackRecorder is an end of a link that keeps what was last written to it.
type ackRecorder struct {
	discardingWriter
	last []byte
}

func (w *ackRecorder) TryWrite(b []byte) (int, error) { return w.Write(b) }

func (w *ackRecorder) Write(b []byte) (int, error) {
	w.last = append(w.last[:0], b...)
	return len(b), nil
}

// pauseRecorder is a FlowControl that notes whether it has been paused.
type pauseRecorder struct{ wasPaused bool }

func (f *pauseRecorder) Pause()      { f.wasPaused = true }
func (f *pauseRecorder) Resume()     {}
func (f *pauseRecorder) Post(func()) {}

func deliverFrame(t *testing.T, l *inboundLink, flow FlowControl, frame []byte) {
	t.Helper()
	in := append(binary.LittleEndian.AppendUint32(nil, uint32(len(frame))), frame...)
	if _, err := l.OnData(flow, in); err != nil {
		t.Error(err)
	}
}

// TestFullSyncYieldsToLaggingReplica verifies that a snapshot slows down long before the replica has to stop reading,
// which would make clients wait.
func TestFullSyncYieldsToLaggingReplica(t *testing.T) {
	p, acks := newPair(t, 1), &ackRecorder{}
	in := newInboundLink(acks)
	p.replica.attach(topology.Replica{Member: 1, IncarnationID: 1}, in)
	r := in.replica
	r.whenIdle(func() { r.applying = true }) // simulates a slow applier
	defer p.replica.opts.System.Root.Send(r.pid, entriesReady{})
	frame := mirror.AppendSnapshotData(nil, 0, make([]byte, laggingBytes/2))
	for i, want := range []time.Duration{0, laggingDelay} {
		deliverFrame(t, in, nil, frame)
		synctest.Test(t, func(t *testing.T) {
			out, began := newTestLink(&ackRecorder{}), time.Now()
			if _, err := out.OnData(nil, acks.last); err != nil {
				t.Fatal(err)
			}
			if err := (yieldingLink{out}).Send(frame); err != nil || time.Since(began) != want {
				t.Errorf("after %d frames, the next waited for %v, want %v: %v", i+1, time.Since(began), want, err)
			}
		})
	}
}

// TestReplicaReadsWhileItSyncsNewShards lets a checkpoint wait for the applier, while that waits for the disk at the
// end of a full sync.
func TestReplicaReadsWhileItSyncsNewShards(t *testing.T) {
	fs, synced := vfs.NewMemory(), make(chan struct{})
	journal, _ := openJournal(t, fs)
	p := newPair(t, 1, func(o *Options) { o.Journal, o.Shards = journal, shard.NewList() })
	in, flow := newInboundLink(discardingWriter{}), &pauseRecorder{}
	p.replica.attach(topology.Replica{Member: 1, IncarnationID: 1}, in)
	r := in.replica
	fs.SetFail(func(op, _ string) error {
		if op == "sync" {
			<-synced
		}
		return nil
	})
	var checkpoint sync.WaitGroup
	defer checkpoint.Wait()
	defer close(synced)
	inventory := append([]byte{frameRequest}, (&troupev1.ReplicaRequest{Kind: requestInventory}).Encode()...)
	deliverFrame(t, in, flow, mirror.SnapshotBeginFrame(0, p.node.Shards[0].State()))
	deliverFrame(t, in, flow, inventory)
	checkpoint.Go(func() { r.whenIdle(func() {}) })
	p.workUntil("the checkpoint to have waited", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.blocked && r.waiters > 0 && time.Since(r.waitingSince) > drainPauseDelay
	})
	deliverFrame(t, in, flow, inventory)
	if flow.wasPaused {
		t.Error("the replica has stopped reading")
	}
}

package gateway

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/marks"
	"github.com/troupedb/troupe/gateway/partner"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/persist"
)

// closedFile in a node's --dir has the incarnation of the last process that made all of its log durable before it ended.
const closedFile = "closed"

// power is what a node with a disk does so that its cluster survives a loss of power. It is the marks.Disk.
type power struct {
	s       *storage // nil: there is no disk
	g       *Gateway // nil: the node is no member yet
	options persist.Options
	marks   marks.Node
	flusher marks.Flusher

	incarnation uint64 // of this process, once it is a member
	rewound     uint64 // see catalog.Restart

	layout   atomic.Uint64 // that the node follows
	securing atomic.Int32  // calls of secure
}

// begin is called before the disk is read.
func (p *power) begin(s *storage) {
	p.s, p.marks.Log = s, s.log
	if name := clock.BootID(); name != "" {
		sum := sha256.Sum256([]byte(name))
		p.marks.Boot = binary.LittleEndian.Uint64(sum[:]) | 1
	}
}

// join is called when the node is a member, and returns how it keeps its copies.
func (p *power) join(g *Gateway) partner.Disk {
	p.g, p.marks.Disk, p.marks.Catalog = g, p, cluster.RecoveryPoints{Cluster: g.member.Cluster}
	if p.flusher.Flush = p.flush; p.s == nil {
		return partner.Disk{}
	}
	if me := g.member.Topology().LocalMember(); me != nil {
		p.incarnation = me.Incarnation
	}
	return partner.Disk{
		Dir: filepath.Join(p.s.dir, replicasDir), Policy: p.policy, Secured: p.secured, Outlast: p.marks.AwaitNewPoint,
		Least: func() int64 { return p.s.settings.Load().Least },
	}
}

// recall keeps what the disk has of shards that this node has lent, so that only their changes need to come back.
func (p *power) recall() {
	if p.s == nil {
		return
	}
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	d := p.g.Node.Env.Topology.Load()
	for i, a := range d.Assignments {
		if was, ok := p.s.found.HandedOff[i]; ok && a.PreferredPrimary == d.Self && a.FromSwitchover() && a.Epoch == was.Epoch+1 {
			p.s.replication.Keep(i, was.Epoch, was.KS)
			delete(p.s.found.HandedOff, i)
		}
	}
	p.s.found.CloseHandedOff()
}

func (p *power) policy() persist.Policy { return policies[p.s.settings.Load().Sync] }

// follow brings the data of shards to the disk that this node has taken over with a copy since before: the log has their changes only.
func (p *power) follow(before, d *directory.Topology) {
	if p.s == nil {
		return
	}
	var promoted []*shard.Handle
	for i, a := range d.Assignments {
		if a.Primary == d.Self && a.PromotedFrom != 0 && (i >= len(before.Assignments) || before.Assignments[i].Epoch != a.Epoch) {
			promoted = append(promoted, p.g.Node.Env.Shards[i])
		}
	}
	if len(promoted) > 0 {
		p.securing.Add(1)
		p.s.done.Go(func() { p.secure(promoted) })
	}
	p.layout.Store(d.LayoutVersion())
}

// secureAgain is after what time checkpoints of shards that were taken over are tried again.
const secureAgain = 10 * time.Second

// secure makes checkpoints of shards that have been told to open.
func (p *power) secure(promoted []*shard.Handle) {
	var opened sync.WaitGroup
	opened.Add(len(promoted))
	for _, h := range promoted {
		h.Send(shard.Func(func(*engine.Engine) { opened.Done() }))
	}
	for opened.Wait(); p.s.ctx.Err() == nil; {
		err := persist.CheckpointPromoted(p.s.ctx, p.s.store, promoted, p.g.CommandCounter())
		if err == nil {
			p.securing.Add(-1)
			return
		}
		if p.s.ctx.Err() == nil {
			p.s.logger.Error("shards that this node has taken over are not on its disk yet", "error", err)
		}
		select {
		case <-p.s.ctx.Done():
		case <-time.After(secureAgain):
		}
	}
}

// secured is partner.Disk.Secured.
func (p *power) secured(layout uint64) bool {
	d := p.g.Node.Env.Topology.Load()
	closed := func(h *shard.Handle) bool { return d.IsLocal(h.Index) && h.RemotePrimary() != 0 }
	return p.layout.Load() == layout && p.securing.Load() == 0 && !slices.ContainsFunc(p.g.Node.Env.Shards, closed)
}

// Marked implements marks.Disk.
func (p *power) RecoveryPointsEnabled() bool { return p.s != nil && p.policy() == persist.EverySecond }

// Ready implements marks.Disk.
func (p *power) Ready(process directory.IncarnationID, layout uint64) bool {
	return p.s != nil && p.g.Node.Env.Incarnation() == process && p.secured(layout)
}

// Keep implements marks.Disk.
func (p *power) SyncTo(ctx context.Context, m *catalog.RecoveryPoint) (copies bool, err error) {
	p.s.logger.Debug("the log is made durable", "position", m.PositionOf(p.g.Node.Env.Incarnation()).Position)
	if err := p.s.sync(); err != nil {
		return false, err
	}
	return p.s.replication.Sync(ctx, m)
}

// flush is marks.Flusher.Flush.
func (p *power) flush() marks.Durability {
	is, err := marks.Flush(p.g.storage.ctx, cluster.RecoveryPoints{Cluster: p.g.member.Cluster}, p.g.Node.Env.Topology.Load())
	if err != nil {
		p.g.log.Debug("changes cannot be made durable yet", "error", err)
	}
	return is
}

// Flusher implements session.Flushing.
func (m *member) Flusher() *marks.Flusher { return &m.g.storage.power.flusher }

// close closes the store, and notes that the log of this process is complete.
func (p *power) close() error {
	if err := errors.Join(p.s.sync(), p.s.store.Close()); err != nil || p.incarnation == 0 {
		return err
	}
	f, err := os.Create(filepath.Join(p.s.dir, closedFile))
	if err != nil {
		return err
	}
	_, err = f.WriteString(strconv.FormatUint(p.incarnation, 10))
	return errors.Join(err, f.Sync(), f.Close())
}

// Restart implements cluster.Disk.
func (s *storage) RestartInfo() catalog.RestartInfo {
	text, _ := os.ReadFile(filepath.Join(s.dir, closedFile)) // without it no process is known to have closed its log
	closed, _ := strconv.ParseUint(string(text), 10, 64)
	s.mu.Lock()
	defer s.mu.Unlock()
	return catalog.RestartInfo{ReplicaLogs: partner.Stored(filepath.Join(s.dir, replicasDir)), BootID: s.power.marks.Boot, CleanShutdown: closed, TruncatedAt: s.power.rewound}
}

// Handed implements cluster.Disk.
func (s *storage) ClaimSwitchoverShards(by directory.IncarnationID, epochs map[int]uint64) error {
	all, err := partner.Handed(filepath.Join(s.dir, replicasDir), by, epochs)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, d := range all { // the order has no effect
		if old, ok := s.found.Shards[i]; ok {
			old.KS.Close()
		}
		s.log.LogShardData(i, d.Epoch, d.KS)
		s.found.Shards[i] = d
	}
	return errors.Join(err, s.sync())
}

// Rewind implements cluster.Disk. It reads all data again.
func (s *storage) Truncate(position uint64) error {
	s.mu.Lock()
	store, end := s.store, s.log.Last()
	if s.power.rewound = position; end <= position {
		s.mu.Unlock()
		return nil
	}
	s.store = nil
	s.found.Close()
	s.mu.Unlock()
	if err := store.Close(); err != nil {
		return err
	}
	if err := persist.Truncate(s.lock, position, end); err != nil {
		return err
	}
	return s.read()
}

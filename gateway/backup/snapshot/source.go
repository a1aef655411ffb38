package snapshot

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

const (
	// maxSources is the maximum number of concurrent snapshots and change streams on a node.
	maxSources = 32
	// sourceIdleTimeout is how long a source stays open without receiving a request.
	sourceIdleTimeout = 15 * time.Second
	// scanChunk is roughly the number of bytes copied from a shard at a time, which takes about 100 µs.
	scanChunk = 64 << 10
)

var (
	errClosed         = errors.New("the node has closed its part of the snapshot")
	errTooManySources = fmt.Errorf("a cluster supports at most %d concurrent downstream servers and snapshots",
		maxSources)
)

// source supplies one node's data for a snapshot, and for the change stream that follows it.
type source struct {
	svc    *Service
	reader func() *feed.Reader // the first call starts reading the change feed; nil if no change stream follows
	cancel context.CancelFunc
	idle   *time.Timer

	mu       sync.Mutex // held while a request is handled
	scans    []*shard.Scan
	unsent   []byte // the remainder of the last response
	response []byte // the buffer that nextOps reuses until the scans have visited every key
	closed   bool

	functionsMu sync.Mutex
	functions   *script.Functions // the newest function libraries that a shard saw at the cut
}

func (svc *Service) startSource(name string, withFeed bool) error {
	ctx, cancel := context.WithCancel(svc.ctx)
	s := &source{svc: svc, cancel: cancel, idle: time.AfterFunc(sourceIdleTimeout, cancel)}
	s.functions = &script.Functions{}
	if withFeed {
		s.reader = sync.OnceValue(svc.feed.NewReader)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	svc.mu.Lock()
	svc.sources[name] = s
	overLimit := len(svc.sources) > maxSources
	svc.mu.Unlock()
	if !svc.spawn(func() { <-ctx.Done(); s.close(name) }) {
		return errClosed
	}
	if overLimit {
		cancel()
		return errTooManySources
	}
	opts := shard.ScanOptions{SnapshotID: name, OnCut: s.onCut, Table: svc.node.Table}
	if withFeed {
		opts.Feed = &svc.feed
	}
	for _, h := range svc.node.Shards.All() {
		if scan := h.BeginScan(opts); scan != nil {
			s.scans = append(s.scans, scan)
		}
	}
	return nil
}

// onCut notes the node's function libraries and, if a change stream follows, starts reading the feed. It runs on each
// shard while one saga holds locks on all keys of the cluster. exact is false if the shard's scan is incomplete or
// inconsistent.
func (s *source) onCut(exact bool) {
	if exact && s.reader != nil {
		s.reader()
	}
	functions := s.svc.node.Scripts.Functions()
	s.functionsMu.Lock()
	defer s.functionsMu.Unlock()
	if functions != nil && functions.Version > s.functions.Version {
		s.functions = functions
	}
}

// handleRequest executes a request and returns the next chunk of its response.
func (s *source) handleRequest(req request) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle.Reset(sourceIdleTimeout)
	var err error
	switch {
	case s.closed:
		err = errClosed
	case req == reqCopy:
		s.unsent, err = s.nextOps()
	case req == reqCutState:
		s.unsent = s.appendCutState(nil)
	case req == reqFeed && s.reader != nil:
		s.unsent, err = s.reader().Drain()
	case req == reqEnd:
		s.unsent = nil
		s.cancel()
	case req != reqMore:
		err = errMalformed
	}
	if err != nil {
		return failureChunk(err)
	}
	n := min(len(s.unsent), maxChunk)
	chunk := append([]byte{chunkMore}, s.unsent[:n]...)
	if s.unsent = s.unsent[n:]; len(s.unsent) == 0 {
		chunk[0], s.unsent = chunkLast, nil
	}
	return chunk
}

// nextOps builds the response to reqCopy. It reads every scan once, and then keeps reading those that make progress
// until the response nearly fills a chunk, so that the speed does not depend on how many shards have keys left.
func (s *source) nextOps() (response []byte, err error) {
	response = append(s.response[:0], 0)
	unfinished := map[*shard.Scan]bool{}
	queue := slices.Clone(s.scans)
	for i := 0; i < len(queue) && (i < len(s.scans) || len(response) < maxChunk-2*scanChunk); i++ {
		scan := queue[i]
		ops, hasMore, err := scan.Next(scanChunk)
		if err != nil {
			return nil, err
		}
		response = appendOps(response, scan.Index(), ops)
		delete(unfinished, scan)
		if hasMore {
			unfinished[scan] = true
		}
		if hasMore && len(ops) >= scanChunk/2 {
			queue = append(queue, scan)
		}
	}
	s.response = response
	if len(unfinished) == 0 {
		response[0], s.response = 1, nil
	}
	return response, nil
}

// cutStateHeaderSize is the size of the two numbers at the start of the response to reqCutState.
const cutStateHeaderSize = 16

// appendCutState appends the response to reqCutState. The response starts with two 8-byte little-endian numbers: the
// sum of the shards' change counters, and the newest function library version that any shard saw at the cut. The
// libraries of that version follow.
func (s *source) appendCutState(dst []byte) []byte {
	changes := uint64(0)
	for _, scan := range s.scans {
		changes += scan.Changes()
	}
	s.functionsMu.Lock()
	newest := s.functions
	s.functionsMu.Unlock()
	dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, changes), newest.Version)
	return append(dst, rdb.LibrariesPayload(newest.Sources())...)
}

// opsHeaderSize is the size of the header before a block of operations: the shard (2 bytes) and the length (8 bytes),
// both little-endian.
const opsHeaderSize = 10

func appendOps(dst []byte, index int, ops []byte) []byte {
	if len(ops) == 0 {
		return dst
	}
	dst = binary.LittleEndian.AppendUint16(dst, uint16(index))
	return append(binary.LittleEndian.AppendUint64(dst, uint64(len(ops))), ops...)
}

// eachOps calls f for each block that appendOps wrote.
func eachOps(b []byte, f func(index int, ops []byte) error) error {
	for len(b) > 0 {
		if len(b) < opsHeaderSize || binary.LittleEndian.Uint64(b[2:]) > uint64(len(b)-opsHeaderSize) {
			return errMalformed
		}
		end := opsHeaderSize + binary.LittleEndian.Uint64(b[2:])
		if err := f(int(binary.LittleEndian.Uint16(b)), b[opsHeaderSize:end]); err != nil {
			return err
		}
		b = b[end:]
	}
	return nil
}

// close stops the scans. It also stops the shards' change feeds, unless another source reads them.
func (s *source) close(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.idle.Stop()
	for _, scan := range s.scans {
		scan.End()
	}
	if s.reader != nil {
		s.reader().Close()
		for _, h := range s.svc.node.Shards.All() {
			h.EndUnusedFeed(&s.svc.feed)
		}
	}
	s.svc.mu.Lock()
	defer s.svc.mu.Unlock()
	delete(s.svc.sources, name)
}

package gateway

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/dump"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
)

// A node that saves the keys of the cluster asks the others for copies of their shards: piece by piece, so that no more
// is on its way than it can take.

// topicSave is the topic of questions about saves: a byte that says what is asked for, and for a piece the copy
// (8 bytes, little endian), the shard (2) and the piece's number from 0 on (4).
const topicSave peer.Topic = 'S'

const (
	askPiece   = iota // of a copy
	askChanges        // that the node's shards have counted: 8 bytes
)

// What a piece begins with.
const (
	pieceMore   = iota // operations, perhaps none yet; there is more
	pieceLast          // changes that the shard has counted (8 bytes), the last operations
	pieceGone          // the shard is on another node
	pieceFailed        // why
)

const (
	// pieceBytes is about how many bytes a piece has.
	pieceBytes = 256 << 10
	// pieceWait is how long a piece is waited for until an empty one is sent, so that the other node does not give up.
	pieceWait = time.Second
	// pieceIdle is after what time a copy ends that nobody asks for any more.
	pieceIdle = 10 * time.Second
	// copyTries is how often the copy of a shard is begun that moves meanwhile, and copyAgain is between two of them.
	copyTries = 50
	copyAgain = 100 * time.Millisecond
)

// replicas copies shards: those of other nodes for this one, and this node's for others, at most one at a time for each.
type replicas struct {
	g      *Gateway
	ctx    context.Context // ends with the node
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu   sync.Mutex
	live map[directory.Number]*outgoing
}

type outgoing struct {
	id     uint64
	next   uint32
	pieces chan []byte
	cancel context.CancelFunc
	idle   *time.Timer
}

var errQuestion = errors.New("malformed question about a save")

// hear answers questions of other nodes, on an event loop.
func (r *replicas) hear(from directory.Number, content []byte, answer func([]byte)) error {
	switch {
	case answer == nil || len(content) == 0:
		return errQuestion
	case content[0] == askChanges:
		answer(binary.LittleEndian.AppendUint64(nil, r.changes()))
		return nil
	case content[0] != askPiece || len(content) != 15:
		return errQuestion
	}
	id, index := binary.LittleEndian.Uint64(content[1:]), int(binary.LittleEndian.Uint16(content[9:]))
	number := binary.LittleEndian.Uint32(content[11:])
	if index >= len(r.g.Node.Env.Shards) {
		return errQuestion
	}
	o := r.outgoing(from, id, index, number)
	if o == nil {
		answer(append([]byte{pieceFailed}, "the copy has ended"...))
		return nil
	}
	r.done.Go(func() {
		select {
		case piece := <-o.pieces:
			answer(piece)
		case <-time.After(pieceWait):
			answer([]byte{pieceMore})
		case <-r.ctx.Done():
			answer([]byte{pieceGone})
		}
	})
	return nil
}

// outgoing returns the copy that a node asks for, nil if it has ended. The first question begins it.
func (r *replicas) outgoing(from directory.Number, id uint64, index int, number uint32) *outgoing {
	r.mu.Lock()
	defer r.mu.Unlock()
	o := r.live[from]
	if o != nil && o.id == id && o.next == number {
		o.next++
		o.idle.Reset(pieceIdle)
		return o
	}
	if o != nil {
		o.cancel()
		delete(r.live, from)
	}
	if number != 0 || r.ctx.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithCancel(r.ctx)
	o = &outgoing{id: id, next: 1, pieces: make(chan []byte, 1), cancel: cancel, idle: time.AfterFunc(pieceIdle, cancel)}
	if r.live == nil {
		r.live = map[directory.Number]*outgoing{}
	}
	r.live[from] = o
	r.done.Go(func() {
		defer o.idle.Stop()
		o.run(ctx, r.g.Node.Env.Shards[index], Load(r.g))
	})
	return o
}

// run copies the shard.
func (o *outgoing) run(ctx context.Context, h *shard.Handle, load func() uint64) {
	piece := []byte{pieceMore}
	send := func() error {
		select {
		case o.pieces <- piece:
			piece = make([]byte, 1, pieceBytes+pieceBytes/2)
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	var last []byte
	err := h.Copy(ctx, shard.Copy{
		Load: load,
		Write: func(ops []byte) error {
			if piece = append(piece, ops...); len(piece) < pieceBytes {
				return nil
			}
			return send()
		},
		Exact: func(e *engine.Engine, rest []byte, _ shard.Point) {
			last = append(binary.LittleEndian.AppendUint64([]byte{pieceLast}, e.Changes), rest...)
		},
	})
	if err == nil {
		err = send()
	}
	switch {
	case errors.Is(err, shard.ErrGone):
		last = []byte{pieceGone}
	case err != nil:
		last = append([]byte{pieceFailed}, err.Error()...)
	}
	piece = last
	_ = send() // nobody asks any more
}

// copy copies a shard, wherever it is.
func (r *replicas) copy(ctx context.Context, index int) (copied *dump.Replica, err error) {
	env := r.g.Node.Env
	for range copyTries {
		copied = dump.NewReplica(index, len(env.Shards))
		d := env.Where.Load()
		if d.Mine(index) {
			err = copied.Take(ctx, env.Shards[index], Load(r.g))
		} else {
			err = r.fetch(ctx, copied, index, d.Assignments[index].Owner)
		}
		if err == nil {
			return copied, nil
		}
		if copied.Close(); !errors.Is(err, shard.ErrGone) {
			break
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(copyAgain):
		}
	}
	return nil, shardError{fmt.Errorf("shard %d: %w", index, err)}
}

// shardError tells that a shard could not be copied.
type shardError struct{ error }

// missing returns how many shards nobody serves, as far as this node knows.
func (r *replicas) missing() (n int) {
	d := r.g.Node.Env.Where.Load()
	for _, a := range d.Assignments {
		if m := d.Member(a.Owner); m == nil || m.State == directory.Down || a.Owner != d.Self && r.g.streams.Suspected(a.Owner) {
			n++
		}
	}
	return n
}

// fetch copies a shard of another node.
func (r *replicas) fetch(ctx context.Context, into *dump.Replica, index int, owner directory.Number) error {
	question := binary.LittleEndian.AppendUint64([]byte{askPiece}, uint64(time.Now().UnixNano()))
	question = binary.LittleEndian.AppendUint16(question, uint16(index))
	for n := uint32(0); ; n++ {
		piece, err := peer.Await(ctx, r.g.streams, owner, topicSave, binary.LittleEndian.AppendUint32(question, n))
		switch {
		case err != nil:
			return err
		case len(piece) == 0:
			return errQuestion
		case piece[0] == pieceMore:
			if err := into.Apply(piece[1:]); err != nil {
				return err
			}
		case piece[0] == pieceLast && len(piece) >= 9:
			return into.End(piece[9:], binary.LittleEndian.Uint64(piece[1:]))
		case piece[0] == pieceGone:
			return shard.ErrGone
		default:
			return fmt.Errorf("its node says: %.256q", piece[1:])
		}
	}
}

// askChanges asks the other nodes how many changes their shards have counted, and tells the sum later.
func (r *replicas) askChanges(then func(sum uint64)) {
	others := r.g.Server.Others()
	if len(others) == 0 {
		return
	}
	r.done.Go(func() {
		sum := uint64(0)
		for _, n := range others {
			if answer, err := peer.Await(r.ctx, r.g.streams, n, topicSave, []byte{askChanges}); err == nil && len(answer) == 8 {
				sum += binary.LittleEndian.Uint64(answer)
			}
		}
		then(sum)
	})
}

// changes returns how many changes this node's shards have counted, as of their last tick.
func (r *replicas) changes() (n uint64) {
	for _, h := range r.g.Node.Env.Shards {
		if h.Owner() == 0 {
			n += h.Engine.Changed.Load()
		}
	}
	return n
}

package shard

import (
	"context"
	"errors"
	"time"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

var errBusy = errors.New("timed out waiting for a running script or transaction")

// Seal holds back all commands on the given shards and waits until no saga can change their data. It returns an error
// if that takes longer than timeout or if ctx is canceled. The caller must call Unseal whether or not Seal succeeds.
func Seal(ctx context.Context, timeout time.Duration, shards []*Handle) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errBusy)
	defer cancel()
	for _, h := range shards {
		h.send(engine.SealForHandoff.Seal)
	}
	for _, h := range shards {
		for sealed := false; !sealed; {
			result := make(chan bool, 1)
			h.send(func(e *engine.Engine) { result <- e.Sealed() })
			select {
			case sealed = <-result:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
			if !sealed {
				time.Sleep(time.Millisecond)
			}
		}
	}
	return nil
}

// ReadSealed calls read on the shard with the shard's data, and returns its result. read must not change or keep the
// data. The shard must be sealed, because it can do nothing else until read returns. ReadSealed blocks.
func (h *Handle) ReadSealed(read func(*keyspace.Keyspace) error) (err error) {
	h.call(func(e *engine.Engine) { err = read(e.KS) })
	return err
}

// Unseal resumes the commands that Seal held back.
func Unseal(shards []*Handle) {
	for _, h := range shards {
		h.send(engine.SealForHandoff.Unseal)
	}
}

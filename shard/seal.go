package shard

import (
	"context"
	"errors"
	"time"

	"github.com/troupedb/troupe/shard/engine"
)

var errBusy = errors.New("timed out waiting for a running script or transaction")

// Seal holds back all commands on the given shards and waits until no saga can change them either. It returns an error
// if that takes longer than timeout or if ctx is canceled. The caller must call Unseal in either case.
func Seal(ctx context.Context, timeout time.Duration, shards []*Handle) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errBusy)
	defer cancel()
	for _, h := range shards {
		h.Send(Func(engine.SealForHandoff.Seal))
	}
	for _, h := range shards {
		for sealed := false; !sealed; {
			result := make(chan bool, 1)
			h.Send(Func(func(e *engine.Engine) { result <- e.Sealed() }))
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

// Unseal resumes the commands that Seal held back.
func Unseal(shards []*Handle) {
	for _, h := range shards {
		h.Send(Func(engine.SealForHandoff.Unseal))
	}
}

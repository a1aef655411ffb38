package shard

import (
	"context"
	"errors"
	"time"

	"github.com/troupedb/troupe/shard/engine"
)

var errBusy = errors.New("a script or a transaction does not end")

// Seal holds back all commands of the shards, and returns when no saga can change them either. If that takes longer than most, or
// ctx ends, it returns an error; the caller calls Unseal in any case.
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

// Unseal lets the commands go on that Seal has held back.
func Unseal(shards []*Handle) {
	for _, h := range shards {
		h.Send(Func(engine.SealForHandoff.Unseal))
	}
}

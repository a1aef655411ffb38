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
func Seal(ctx context.Context, most time.Duration, shards []*Handle) error {
	ctx, cancel := context.WithTimeoutCause(ctx, most, errBusy)
	defer cancel()
	for _, h := range shards {
		h.Tell(Func(engine.ForNode.Seal))
	}
	for _, h := range shards {
		for sealed := false; !sealed; {
			answer := make(chan bool, 1)
			h.Tell(Func(func(e *engine.Engine) { answer <- e.Sealed() }))
			select {
			case sealed = <-answer:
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
		h.Tell(Func(engine.ForNode.Unseal))
	}
}

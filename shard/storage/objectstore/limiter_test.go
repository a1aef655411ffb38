package objectstore

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestCancelledChange(t *testing.T) {
	for _, tc := range []struct {
		name     string
		duration time.Duration
		want     error
	}{
		{"finishes on a working file system", changeGrace / 2, nil},
		{"is abandoned on one that hangs", 2 * changeGrace, context.Canceled},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				finished := make(chan struct{})
				err := changeInterruptibly(ctx, make(Limiter, 1), func() error {
					defer close(finished)
					cancel()
					time.Sleep(tc.duration)
					return nil
				})
				if !errors.Is(err, tc.want) {
					t.Errorf("got %v, want %v", err, tc.want)
				}
				<-finished
			})
		})
	}
}

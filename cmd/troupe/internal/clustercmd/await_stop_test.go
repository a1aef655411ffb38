package clustercmd

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/admin/health"
)

func TestAwaitStop(t *testing.T) {
	const forever = time.Hour
	verdict := func(v health.Verdict) stopCheck { return stopCheck{StopCheck: health.StopCheck{Verdict: v}} }
	notYet := verdict(health.NotYetSafe)
	noQuorum := stopCheck{notYet.StopCheck, true}
	for name, c := range map[string]struct {
		check            stopCheck
		checkErr, dnsErr error
		remaining        int
		after            time.Duration
		want             error
	}{
		"safe":              {check: verdict(health.SafeToStop), remaining: 2},
		"never safe":        {check: verdict(health.NeverSafe), remaining: 1, want: exitNeverSafe},
		"another is down":   {check: notYet, remaining: 1, after: forever, want: context.DeadlineExceeded},
		"DNS fails":         {check: notYet, dnsErr: io.EOF, after: forever, want: context.DeadlineExceeded},
		"all are stopping":  {check: notYet},
		"no quorum":         {check: noQuorum, after: notServingTimeout},
		"check is refused":  {checkErr: io.EOF, remaining: 2, after: notServingTimeout, want: io.EOF},
		"still starting up": {checkErr: cli.UnavailableError{Err: io.EOF}, remaining: 2, after: notServingTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), forever)
			defer cancel()
			w := stopWaiter{
				remaining: "nodes",
				check:     func() (stopCheck, error) { return c.check, c.checkErr },
				addresses: func(context.Context, string) (int, error) { return c.remaining, c.dnsErr },
			}
			began := time.Now()
			if err := w.wait(ctx, io.Discard); !errors.Is(err, c.want) || time.Since(began) != c.after {
				t.Errorf("%s: got %v after %v, want %v after %v", name, err, time.Since(began), c.want, c.after)
			}
		})
	}
}

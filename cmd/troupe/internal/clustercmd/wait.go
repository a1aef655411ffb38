package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/admin/health"
)

// defaultWaitTimeout is the default of `status --wait-timeout`.
const defaultWaitTimeout = 10 * time.Minute

// waitUntilSafeToStop implements `status --wait`. It also waits for the node itself, which may have just been started.
func waitUntilSafeToStop(ctx context.Context, node *cli.NodeClient, timeout time.Duration, out io.Writer) error {
	p := progressLine{w: out, isTerminal: terminal.IsTerminal(out)}
	node.Deadline = time.Now().Add(timeout)
	for {
		check, err := checkStop(node)
		switch {
		case errors.As(err, new(cli.UnavailableError)):
			check.Verdict, check.Advice, check.Reason = health.NotYetSafe, "Do not stop any node.", err.Error()
		case err != nil:
			return p.finish(err)
		}
		switch result := cli.WrapForTerminal(check.String(), out); {
		case check.Verdict == health.SafeToStop:
			return p.finish(nil, result)
		case check.Verdict == health.NeverSafe:
			return p.finish(exitNeverSafe, "This cluster cannot spare a node.", result)
		case !time.Now().Before(node.Deadline):
			return p.finish(exitTimedOut, fmt.Sprintf("Timed out after %v.", timeout), result)
		}
		p.show("Waiting: " + check.Reason + ".")
		select {
		case <-ctx.Done():
			return p.finish(ctx.Err())
		case <-time.After(min(pollInterval, time.Until(node.Deadline))):
		}
	}
}

// stopCheck is the result of checkStop.
type stopCheck struct {
	health.StopCheck
	noQuorum bool
}

// checkStop asks the cluster whether it can spare a node. It reads the stats after the status, so that they reveal a
// status that is out of date.
func checkStop(node *cli.NodeClient) (stopCheck, error) {
	st, err := node.Status()
	if err != nil {
		return stopCheck{}, err
	}
	c := health.Cluster{Status: st, Now: time.Now().UnixMilli()}
	if st.Quorum {
		if c.Nodes, err = fetchStats(node, time.Now()); err != nil {
			return stopCheck{}, err
		}
	}
	return stopCheck{health.CheckStop(&c), !st.Quorum}, nil
}

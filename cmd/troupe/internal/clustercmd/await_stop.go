package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/admin/health"
)

// notServingTimeout is how long a node must have been out of service before await-stop allows it to stop. It is
// longer than a failover or an election, so that a brief interruption does not count.
const notServingTimeout = 10 * time.Second

func awaitStopCommand(node *cli.NodeClient) *cobra.Command {
	var w stopWaiter
	cmd := &cobra.Command{
		Use:   "await-stop",
		Short: "Wait until a node that is about to be terminated may stop",
		Long: "Waits without a time limit until the cluster can spare the node that you connect to. The Helm chart " +
			"runs this command before it stops a pod.\n" +
			"Unlike `status --wait`, it also succeeds if waiting protects nothing: if the node has been without " +
			"quorum or unreachable for ten seconds, or if --remaining shows that all nodes are being stopped. It " +
			"exits with 4 and a warning if the cluster has too few nodes or replicas ever to spare a node, and " +
			"with 1 if the node has refused the check for ten seconds, as it does for a wrong password.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.Close()
			w.check = func() (stopCheck, error) { return checkStop(node) }
			w.addresses = countAddresses
			return w.wait(c.Context(), c.OutOrStdout())
		},
	}
	cmd.Flags().StringVar(&w.remaining, "remaining", "",
		"DNS `name` that has the addresses of the nodes that are ready and are not being terminated")
	return cmd
}

// stopWaiter implements await-stop.
type stopWaiter struct {
	remaining string
	check     func() (stopCheck, error)
	addresses func(ctx context.Context, host string) (int, error)
}

func (w *stopWaiter) wait(ctx context.Context, out io.Writer) error {
	p := progressLine{w: out}
	for lastServed := time.Now(); ; {
		check, err := w.check()
		serving := err == nil && !check.noQuorum
		if serving {
			lastServed = time.Now()
		} else if err != nil {
			check.Verdict, check.Reason = health.NotYetSafe, err.Error()
		}
		timedOut := time.Since(lastServed) >= notServingTimeout
		switch {
		case check.Verdict == health.SafeToStop:
			return p.finish(nil, check.String())
		case check.Verdict == health.NeverSafe:
			return p.finish(exitNeverSafe, "WARNING: the node is stopping, although this cluster cannot spare one.",
				check.String())
		case timedOut && err != nil && !errors.As(err, new(cli.UnavailableError)):
			return p.finish(err)
		case timedOut:
			return p.finish(nil, "The node may stop, because it is not serving: "+check.Reason+".")
		case serving && w.noneRemains(ctx): // A brief loss of quorum also makes all nodes unready.
			return p.finish(nil, "The node may stop, because all others are being stopped too.")
		}
		p.show("Waiting: " + check.Reason + ".")
		select {
		case <-ctx.Done():
			return p.finish(ctx.Err())
		case <-time.After(pollInterval):
		}
	}
}

func (w *stopWaiter) noneRemains(ctx context.Context) bool {
	if w.remaining == "" {
		return false
	}
	n, err := w.addresses(ctx, w.remaining)
	return n == 0 && err == nil
}

// countAddresses resolves host and returns the number of addresses. If the name does not exist, it returns 0 and no
// error, because that is the response for a headless Kubernetes service without pods.
func countAddresses(ctx context.Context, host string) (int, error) {
	addrs, err := net.DefaultResolver.LookupHost(ctx, host)
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
		return 0, nil
	} else if err != nil {
		return 0, fmt.Errorf("cannot count the nodes: %w", err)
	}
	return len(addrs), nil
}

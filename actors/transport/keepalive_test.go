package transport

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/bench/sim/memnet"
)

// TestKeepalives verifies that an idle connection stays open, and that both sides close it if the network drops its
// packets in either direction.
func TestKeepalives(t *testing.T) {
	for _, cut := range []struct{ from, to int }{{0, 1}, {1, 0}} {
		synctest.Test(t, func(t *testing.T) {
			net := memnet.New(1, time.Millisecond)
			var hosts [2]*memnet.Host
			var nodes [2]*node
			for i, ip := range []string{"192.0.2.1", "192.0.2.2"} {
				hosts[i] = net.AddHost(netip.MustParseAddr(ip))
				t.Cleanup(hosts[i].PowerOff)
				nodes[i] = start(t, ip, func(c *Config) { c.Network, c.Bind = hosts[i].Start(), ip })
			}
			a, b := nodes[0], nodes[1]
			a.echo(t, b.Addr())
			pending := make(chan error, 1)
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				_, err := a.Request(ctx, b.Addr(), kindHang, nil)
				pending <- err
			}()
			time.Sleep(10 * silenceTimeout)
			if len(pending) != 0 || a.connections.Load() != 1 || b.connections.Load() != 1 {
				t.Fatal("an idle connection was closed")
			}

			net.Cut(hosts[cut.from], hosts[cut.to])
			cutAt := time.Now()
			if err := <-pending; !errors.Is(err, ErrUnreachable) || time.Since(cutAt) > silenceTimeout+time.Second {
				t.Errorf("cut %v: the request returned %v after %v", cut, err, time.Since(cutAt))
			}
			time.Sleep(silenceTimeout)
			if open := a.connections.Load() + b.connections.Load(); open != 0 || a.Refused()+b.Refused() != 0 {
				t.Errorf("cut %v: %d connections are open; refused %d and %d", cut, open, a.Refused(), b.Refused())
			}
			net.Repair(hosts[cut.from], hosts[cut.to])
			a.echo(t, b.Addr())
		})
	}
}

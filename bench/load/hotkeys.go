package load

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/load/drive"
	"github.com/troupedb/troupe/bench/load/hotkey"
	"github.com/troupedb/troupe/bench/load/workload"
)

// minAppProcesses gives an application the same processes for one node as for three, so that the runs are comparable.
const minAppProcesses = 3

// gatherTime is how long a cluster with automatic placement gets to adapt to a workload. With an application, a Redis
// peer gets it too, because an application becomes faster as its runtime compiles it.
const gatherTime = 15 * time.Second

func hotKeyNames() (names []string) {
	for _, w := range hotkey.All() {
		names = append(names, w.Name)
	}
	return names
}

// hotKeyWorkloads returns the selected hot-key workloads, followed by the applications.
func (c *Config) hotKeyWorkloads() (selected []hotkey.Workload) {
	for _, w := range hotkey.All() {
		if slices.ContainsFunc(c.Workloads, func(name string) bool {
			return strings.EqualFold(name, w.Name) || strings.EqualFold(name, allHotKeys)
		}) {
			selected = append(selected, w)
		}
	}
	for _, path := range c.Apps {
		selected = append(selected, hotkey.App(path, max(c.TargetNodes, minAppProcesses)))
	}
	return selected
}

// requireOrdinaryClients checks the options for a workload whose clients know nothing about slots.
func (c *Config) requireOrdinaryClients(name string) error {
	hasCluster := slices.ContainsFunc(c.Peers, func(peer string) bool {
		kind, _, _ := parsePeer(peer)
		return kind == PeerCluster
	})
	if c.SlotAware || hasCluster || c.WatchLatency {
		return fmt.Errorf("%s runs in rounds with ordinary clients, and cannot be combined with "+
			"--slot-aware, --peer cluster or --watch-latency", name)
	}
	return nil
}

func (c *Config) validateHotKeys() error {
	var errs []error
	if hot := c.hotKeyWorkloads(); len(hot) > 0 {
		errs = append(errs, c.requireOrdinaryClients(hot[0].Name))
	}
	if len(c.Apps) > 0 && c.TargetNodes == 0 {
		errs = append(errs, errors.New("--app requires --target-cluster, because an application leaves keys behind"))
	}
	for _, path := range c.Apps {
		if _, err := exec.LookPath(path); err != nil {
			errs = append(errs, fmt.Errorf("--app: %w", err))
		}
	}
	return errors.Join(errs...)
}

// runHotKeys measures a hot-key workload, and reports it only if the final state is correct on every side.
func (r *run) runHotKeys(ctx context.Context, w hotkey.Workload) error {
	begin := time.Now()
	if err := r.flush(ctx); err != nil {
		return err
	}
	var sessions []drive.Session
	var checks []func() error
	for _, s := range r.sides {
		session, err := w.Open(ctx, hotkey.Options{
			Endpoints: s.Endpoints, Clients: r.cfg.Clients, HashTag: s.hashTags, Seed: r.cfg.Seed,
			Progress: &r.progress.requests,
		})
		if err != nil {
			return fmt.Errorf("%s on the %s: %w", w.Name, s.Name, err)
		}
		defer session.Close()
		sessions, checks = append(sessions, session), append(checks, session.Check)
		if s == r.sides[0] {
			r.sent = append(r.sent, sentCommand{append([]string{"DEL"}, session.Keys()...), r.cfg.shape()})
		}
	}
	for i := 0; i < len(sessions) && r.cfg.Placement == "auto"; i++ {
		if r.sides[i].redisPeer && slices.Contains(hotKeyNames(), w.Name) {
			continue
		}
		_, err := r.measureRound(ctx, r.sides[i], sessions[i], workload.Workload{Name: w.Name},
			drive.Limit{Duration: gatherTime}, w.Name+" warming up")
		if err != nil {
			return err
		}
	}
	row, err := r.measureRounds(ctx, sessions, workload.Workload{Name: w.Name}, 1)
	if err != nil {
		return err
	}
	for i, check := range checks {
		if err := check(); err != nil {
			return fmt.Errorf("%s: checking the final state of the %s: %w", w.Name, r.sides[i].Name, err)
		}
	}
	row.HotKeys = true
	r.addRow(row, begin)
	return nil
}

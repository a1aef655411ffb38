package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/auth"
	"github.com/troupedb/troupe/actors/membership"
)

const (
	// waitEvery is how often a node checks for what it waits for.
	pollInterval = 100 * time.Millisecond
	// callEvery is the time between two rounds of calls. It doubles each time, up to maxCallEvery.
	minJoinBackoff, maxJoinBackoff = 200 * time.Millisecond, 3 * time.Second
)

// meet finds other nodes, and tells whether this one is to found the cluster. A node that was a member before looks for
// the others in the background, until that ctx ends.
func (c *Cluster) discover(ctx, background context.Context) (bootstrap bool, err error) {
	if c.clusterID() != "" {
		c.rediscover(background)
		if err := c.joinAttempts.awaitFirstRound(ctx); len(c.opts.Join) > 0 && allRefused(err) {
			if errors.Is(err, auth.ErrMismatch) { // The directory may well be the right one.
				return false, oneLineError(err)
			}
			return false, fmt.Errorf("--dir %s is of a node of another cluster than that at --join: give this node another --dir, or leave "+
				"--join out (%w)", c.opts.Dir, oneLineError(err))
		}
		return false, nil
	}
	if len(c.opts.Join) > 0 {
		return c.discoverViaSeeds(ctx)
	}
	type outcome struct {
		bootstrap bool
		err       error
	}
	ended := make(chan outcome, 1)
	go func() { // not waited for: it may be in a call, which Stop does not cut short
		_, bootstrap, err := c.membership.Discover(ctx)
		ended <- outcome{bootstrap, err}
	}()
	for {
		select {
		case o := <-ended:
			if o.err != nil {
				return false, fmt.Errorf("look for other nodes on this machine: %w", o.err)
			}
			return o.bootstrap, nil
		case <-ctx.Done():
			return false, fmt.Errorf("look for other nodes on this machine: %w", ctx.Err())
		case <-time.After(pollInterval):
			c.reportProgress(c.discoveryProgress())
		}
	}
}

func (c *Cluster) discoveryProgress() string {
	others, _ := c.aliveNodes()
	others = slices.DeleteFunc(others, func(name string) bool { return name == c.opts.Name })
	if len(others) == 0 {
		return "looking for other nodes on this machine"
	}
	return "waiting for one of " + strings.Join(others, ", ") + " to found the cluster"
}

// remeet looks for the other members after a restart, until this node is one again: at their addresses in the
// catalog, and on this machine, where they may have other ports.
func (c *Cluster) rediscover(ctx context.Context) {
	c.joinAttempts = c.startJoinAttempts(ctx, slices.Concat(c.memberAddrs(), c.opts.Join))
	if len(c.opts.Join) == 0 {
		go func() { _, _, _ = c.membership.Discover(ctx) }() // it joins what it finds
	}
}

// calls are attempts to join nodes at some addresses.
type joinAttempts struct {
	firstRoundDone chan struct{} // closed after the first round
	mu             sync.Mutex
	lastErr        error // why the last round has reached no node, nil: it has reached one
}

// firstCall is how long a node that was a member waits to hear that it was called to another cluster.
const firstRoundTimeout = time.Second

// first returns the error of the first round, nil if that takes long.
func (k *joinAttempts) awaitFirstRound(ctx context.Context) error {
	select {
	case <-k.firstRoundDone:
		return k.err()
	case <-ctx.Done():
	case <-time.After(firstRoundTimeout):
	}
	return nil
}

// call joins nodes at the addresses. It tries again until this node sees a cluster, or ctx ends. Stop does not
// wait for it, as it cannot interrupt a call.
func (c *Cluster) startJoinAttempts(ctx context.Context, addrs []string) *joinAttempts {
	k := &joinAttempts{firstRoundDone: make(chan struct{})}
	if len(addrs) == 0 {
		close(k.firstRoundDone)
		return k
	}
	go func() {
		backoff, once := minJoinBackoff, sync.OnceFunc(func() { close(k.firstRoundDone) })
		defer once()
		for ctx.Err() == nil {
			if names, hasCluster := c.aliveNodes(); len(names) < 2 || !hasCluster {
				err := c.membership.Join(addrs)
				k.mu.Lock()
				k.lastErr = err
				k.mu.Unlock()
			}
			once()
			select {
			case <-ctx.Done():
			case <-time.After(backoff):
			}
			backoff = min(2*backoff, maxJoinBackoff)
		}
	}()
	return k
}

func (k *joinAttempts) err() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.lastErr
}

// meetAt joins nodes at the addresses that were given, until one of them knows a
// cluster, or as many are there as are to found one.
func (c *Cluster) discoverViaSeeds(ctx context.Context) (bootstrap bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	attempts := c.startJoinAttempts(ctx, c.opts.Join)
	for {
		alive, hasCluster := c.aliveNodes()
		switch joinErr := attempts.err(); {
		case hasCluster:
			return false, nil
		case c.opts.Expect > 0 && len(alive) >= c.opts.Expect && c.bootstrapCandidate() == c.opts.Name:
			if c.runBootstrapElection(ctx) {
				return true, nil
			}
		case len(alive) < 2 && allRefused(joinErr):
			return false, fmt.Errorf("no node to join takes this one: %w", oneLineError(joinErr))
		default:
			c.reportProgress(c.seedProgress(alive, joinErr))
		}
		select {
		case <-ctx.Done():
			return false, fmt.Errorf("join %s: %w", strings.Join(c.opts.Join, ", "), ctx.Err())
		case <-time.After(pollInterval):
		}
	}
}

// refused tells whether all nodes that were called have refused this one, for reasons that will not pass.
func allRefused(err error) bool {
	some := false
	for _, e := range flattenErrors(err) {
		var refusal *membership.Refusal
		switch {
		case errors.As(e, &refusal), errors.Is(e, auth.ErrMismatch):
			some = true
		case errors.Is(e, membership.ErrSelf):
		default:
			return false
		}
	}
	return some
}

// parts returns the errors that were joined.
func flattenErrors(err error) []error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		if err == nil {
			return nil
		}
		return []error{err}
	}
	var all []error
	for _, e := range joined.Unwrap() {
		all = append(all, flattenErrors(e)...)
	}
	return all
}

// words joins errors into one line, without those of calls to this node itself.
func oneLineError(err error) error {
	var all []string
	for _, e := range flattenErrors(err) {
		if !errors.Is(e, membership.ErrSelf) {
			all = append(all, e.Error())
		}
	}
	return errors.New(strings.Join(all, "; "))
}

// meetingNews says what is being waited for.
func (c *Cluster) seedProgress(alive []string, joinErr error) string {
	switch count := len(alive); {
	case count < 2 && joinErr != nil:
		return "nobody to join yet: " + oneLineError(joinErr).Error()
	case count < 2:
		return "calling " + strings.Join(c.opts.Join, ", ")
	case c.opts.Expect == 0:
		return fmt.Sprintf("%d nodes are here (%s), and none is in a cluster: start them with --bootstrap-expect %d to found one",
			count, strings.Join(alive, ", "), count)
	case count < c.opts.Expect:
		return fmt.Sprintf("%d of %d nodes are here (%s)", count, c.opts.Expect, strings.Join(alive, ", "))
	}
	if first := c.bootstrapCandidate(); first != "" {
		return "waiting for " + first + " to found the cluster"
	}
	return "only witnesses are here (" + strings.Join(alive, ", ") + "): start a node that keeps keys"
}

// founder returns the name of the node that is to found the cluster, of those that are up; "": all are witnesses.
func (c *Cluster) bootstrapCandidate() string {
	for _, m := range c.membership.Members() { // in the order of names
		if m.Status == membership.Alive && !m.Witness {
			return m.Name
		}
	}
	return ""
}

// present returns the sorted names of the nodes that are up, with this one, and whether one of them has a cluster.
func (c *Cluster) aliveNodes() (names []string, hasCluster bool) {
	for _, m := range c.membership.Members() {
		if m.Status == membership.Alive {
			names = append(names, m.Name)
			hasCluster = hasCluster || m.ClusterID != ""
		}
	}
	slices.Sort(names)
	return names, hasCluster
}

func (c *Cluster) reportProgress(message string) {
	if c.opts.Progress != nil && message != "" {
		c.opts.Progress(PendingNode{c}, message)
	}
}

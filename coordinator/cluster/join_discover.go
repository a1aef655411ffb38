package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/nodeauth"
)

const (
	// progressInterval is how often a waiting node repeats its call of Options.Progress.
	progressInterval = 250 * time.Millisecond
	// The delay between rounds of join attempts doubles from minJoinBackoff to maxJoinBackoff.
	minJoinBackoff, maxJoinBackoff = 200 * time.Millisecond, 3 * time.Second
)

// discovery finds other nodes at startup. If no cluster exists yet, it decides which node bootstraps one.
type discovery struct {
	opts  *Options
	self  *localNode
	store *store
	net   *nodeNetwork

	progress func(status string) // reports what the node is waiting for
	attempts *joinAttempts       // attempts to contact the other members after a restart
	election bootstrapElection
}

// run finds other nodes, and reports whether this node should bootstrap the cluster. If the node is already a member,
// the search continues after run returns, until searchCtx is done.
func (d *discovery) run(ctx, searchCtx context.Context) (bootstrap bool, err error) {
	if d.opts.Isolated {
		return d.net.clusterID() == "", nil
	}
	if d.net.clusterID() != "" {
		d.rediscover(searchCtx)
		if err := d.attempts.awaitFirstRound(ctx); len(d.opts.Join) > 0 && allRefused(err) {
			if errors.Is(err, nodeauth.ErrMismatch) { // The secret is wrong, so --dir may well be correct.
				return false, oneLineError(err)
			}
			return false, fmt.Errorf("--dir %s belongs to a different cluster than the nodes in --join: use a "+
				"different --dir, or remove --join (%w)",
				d.opts.Dir, oneLineError(err))
		}
		return false, nil
	}
	if len(d.opts.Join) > 0 {
		return d.discoverViaSeeds(ctx)
	}
	type outcome struct {
		bootstrap bool
		err       error
	}
	done := make(chan outcome, 1)
	go func() { // Stop does not wait for this goroutine, because a join attempt cannot be interrupted.
		_, bootstrap, err := d.net.gossip.Discover(ctx)
		done <- outcome{bootstrap, err}
	}()
	for {
		select {
		case o := <-done:
			if o.err != nil {
				return false, fmt.Errorf("discover local nodes: %w", o.err)
			}
			return o.bootstrap, nil
		case <-ctx.Done():
			return false, fmt.Errorf("discover local nodes: %w", ctx.Err())
		case <-time.After(progressInterval):
			d.progress(d.scanProgress())
		}
	}
}

func (d *discovery) scanProgress() string {
	others, _ := d.net.aliveNodes()
	others = slices.DeleteFunc(others, func(name string) bool { return name == d.opts.Name })
	if len(others) == 0 {
		return "looking for other nodes on this machine"
	}
	return "waiting for one of " + strings.Join(others, ", ") + " to bootstrap the cluster"
}

// rediscover searches for the other members after a restart, until this node has rejoined. It tries the addresses in
// the catalog. It also scans this machine's discovery ports, because local members may have restarted on different
// ports.
func (d *discovery) rediscover(ctx context.Context) {
	d.attempts = d.startJoinAttempts(ctx, slices.Concat(d.net.memberAddrs(), d.opts.Join))
	if len(d.opts.Join) == 0 {
		go func() { _, _, _ = d.net.gossip.Discover(ctx) }() // Discover joins the nodes that it finds.
	}
}

// joinAttempts tracks repeated attempts to join the nodes at a set of addresses.
type joinAttempts struct {
	firstRoundDone chan struct{} // closed after the first round
	mu             sync.Mutex
	lastErr        error // nil if the last round reached a node
}

// firstRoundTimeout is how long a restarted member waits to find out whether --join points to a different cluster.
const firstRoundTimeout = time.Second

// awaitFirstRound returns the error from the first round of attempts, or nil if the round takes too long.
func (a *joinAttempts) awaitFirstRound(ctx context.Context) error {
	select {
	case <-a.firstRoundDone:
		return a.err()
	case <-ctx.Done():
	case <-time.After(firstRoundTimeout):
	}
	return nil
}

// startJoinAttempts starts a goroutine that tries to join the nodes at addrs. Until ctx is done, it retries whenever
// this node sees no cluster. Stop does not wait for the goroutine, because an attempt cannot be interrupted.
func (d *discovery) startJoinAttempts(ctx context.Context, addrs []string) *joinAttempts {
	attempts := &joinAttempts{firstRoundDone: make(chan struct{})}
	if len(addrs) == 0 {
		close(attempts.firstRoundDone)
		return attempts
	}
	go func() {
		backoff, finishFirstRound := minJoinBackoff, sync.OnceFunc(func() { close(attempts.firstRoundDone) })
		defer finishFirstRound()
		for ctx.Err() == nil {
			if names, hasCluster := d.net.aliveNodes(); len(names) < 2 || !hasCluster {
				err := d.net.gossip.Join(addrs)
				attempts.mu.Lock()
				attempts.lastErr = err
				attempts.mu.Unlock()
			}
			finishFirstRound()
			d.store.wake()
			select {
			case <-ctx.Done():
			case <-time.After(backoff):
			}
			backoff = min(2*backoff, maxJoinBackoff)
		}
	}()
	return attempts
}

// hasTriedAll reports whether every address has responded or failed at least once.
func (a *joinAttempts) hasTriedAll() bool {
	select {
	case <-a.firstRoundDone:
		return true
	default:
		return false
	}
}

func (a *joinAttempts) err() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.lastErr
}

// discoverViaSeeds contacts the --join addresses until it finds a cluster, or until enough nodes are present and this
// node is elected to bootstrap. It tries every address before that, because the nodes that respond first may be
// founders that have lost their directories, while the others still run the cluster.
func (d *discovery) discoverViaSeeds(ctx context.Context) (bootstrap bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	attempts := d.startJoinAttempts(ctx, d.opts.Join)
	for {
		changed, timeout := d.store.nextChange(), progressInterval
		triedAll := attempts.hasTriedAll() // This comes first, so that alive includes the results of the attempts.
		alive, hasCluster := d.net.aliveNodes()
		switch joinErr := attempts.err(); {
		case hasCluster:
			return false, nil
		case !triedAll:
			d.progress("contacting " + strings.Join(d.opts.Join, ", "))
		case d.opts.Expect > 0 && len(d.founders(alive)) >= d.opts.Expect && d.bootstrapCandidate() == d.opts.Name:
			if d.runBootstrapElection(ctx) {
				return true, nil
			}
			changed, timeout = nil, retryInterval
		case len(alive) < 2 && allRefused(joinErr):
			return false, fmt.Errorf("every node in --join refused this node: %w", oneLineError(joinErr))
		default:
			d.progress(d.seedProgress(alive, joinErr))
		}
		if awaitChange(ctx, changed, timeout) != nil {
			return false, fmt.Errorf("join %s: %w", strings.Join(d.opts.Join, ", "), ctx.Err())
		}
	}
}

// allRefused reports whether err shows that every contacted node has permanently refused the join.
func allRefused(err error) bool {
	anyRefused := false
	for _, e := range flattenErrors(err) {
		var refusal *membership.Refusal
		switch {
		case errors.As(e, &refusal), errors.Is(e, nodeauth.ErrMismatch):
			anyRefused = true
		case errors.Is(e, membership.ErrSelf):
		default:
			return false
		}
	}
	return anyRefused
}

// flattenErrors returns the individual errors that were combined with errors.Join.
func flattenErrors(err error) []error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		if err == nil {
			return nil
		}
		return []error{err}
	}
	var errs []error
	for _, e := range joined.Unwrap() {
		errs = append(errs, flattenErrors(e)...)
	}
	return errs
}

// oneLineError formats joined errors on one line. It omits the errors from this node's attempts to join itself.
func oneLineError(err error) error {
	var messages []string
	for _, e := range flattenErrors(err) {
		if !errors.Is(e, membership.ErrSelf) && !slices.Contains(messages, e.Error()) {
			messages = append(messages, e.Error())
		}
	}
	return errors.New(strings.Join(messages, "; "))
}

// gossipPortHint names the most common reason why a seed does not respond.
const gossipPortHint = "check that --join has gossip ports (by default the client port + 1567), not client ports"

// seedProgress describes what discoverViaSeeds is waiting for.
func (d *discovery) seedProgress(alive []string, joinErr error) string {
	switch count := len(alive); {
	case count < 2 && errors.Is(joinErr, membership.ErrNoResponse):
		return "no node to join yet; " + gossipPortHint + ": " + oneLineError(joinErr).Error()
	case count < 2 && joinErr != nil:
		return "no node to join yet: " + oneLineError(joinErr).Error()
	case count < 2:
		return "contacting " + strings.Join(d.opts.Join, ", ")
	case d.opts.Expect == 0:
		return fmt.Sprintf("found %d nodes (%s), but none belongs to a cluster: start them with --bootstrap-expect "+
			"%d to create one",
			count, strings.Join(alive, ", "), count)
	case len(d.opts.Founders) > 0 && len(d.founders(alive)) < d.opts.Expect:
		return fmt.Sprintf("found %s, but a new cluster needs %d of the nodes %s (--bootstrap-from)",
			strings.Join(alive, ", "), d.opts.Expect, strings.Join(d.opts.Founders, ", "))
	case count < d.opts.Expect:
		return fmt.Sprintf("found %d of %d expected nodes (%s)", count, d.opts.Expect, strings.Join(alive, ", "))
	}
	if first := d.bootstrapCandidate(); first != "" {
		return "waiting for " + first + " to bootstrap the cluster"
	}
	return "found only witnesses (" + strings.Join(alive, ", ") + "): start a data node"
}

// bootstrapCandidate returns the name of the live node that should bootstrap the cluster, or "" if all are witnesses.
func (d *discovery) bootstrapCandidate() string {
	for _, m := range d.net.gossip.Members() { // sorted by name
		if m.Status == membership.Alive && !m.Witness && d.isFounder(m.Name) {
			return m.Name
		}
	}
	return ""
}

func (d *discovery) isFounder(name string) bool {
	return len(d.opts.Founders) == 0 || slices.Contains(d.opts.Founders, name)
}

// founders returns those of the named nodes that count for Options.Expect.
func (d *discovery) founders(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !d.isFounder(name) })
}

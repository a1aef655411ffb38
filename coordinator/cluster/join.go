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
	waitEvery = 100 * time.Millisecond
	// callEvery is the time between two rounds of calls. It doubles each time, up to maxCallEvery.
	callEvery, maxCallEvery = 200 * time.Millisecond, 3 * time.Second
)

// meet finds other nodes, and tells whether this one is to found the cluster. A node that was a member before looks for
// the others in the background, until that ctx ends.
func (c *Cluster) meet(ctx, background context.Context) (bootstrap bool, err error) {
	if c.clusterID() != "" {
		c.remeet(background)
		if err := c.calls.first(ctx); len(c.o.Join) > 0 && refused(err) {
			if errors.Is(err, auth.ErrMismatch) { // The directory may well be the right one.
				return false, words(err)
			}
			return false, fmt.Errorf("--dir %s is of a node of another cluster than that at --join: give this node another --dir, or leave "+
				"--join out (%w)", c.o.Dir, words(err))
		}
		return false, nil
	}
	if len(c.o.Join) > 0 {
		return c.meetAt(ctx)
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
		case <-time.After(waitEvery):
			c.say(c.discoveryProgress())
		}
	}
}

func (c *Cluster) discoveryProgress() string {
	others, _ := c.present()
	others = slices.DeleteFunc(others, func(name string) bool { return name == c.o.Name })
	if len(others) == 0 {
		return "looking for other nodes on this machine"
	}
	return "waiting for one of " + strings.Join(others, ", ") + " to found the cluster"
}

// remeet looks for the other members after a restart, until this node is one again: at their addresses in the
// catalog, and on this machine, where they may have other ports.
func (c *Cluster) remeet(ctx context.Context) {
	c.calls = c.call(ctx, slices.Concat(c.known(), c.o.Join))
	if len(c.o.Join) == 0 {
		go func() { _, _, _ = c.membership.Discover(ctx) }() // it joins what it finds
	}
}

// calls are attempts to join nodes at some addresses.
type calls struct {
	called chan struct{} // closed after the first round
	mu     sync.Mutex
	last   error // why the last round has reached no node, nil: it has reached one
}

// firstCall is how long a node that was a member waits to hear that it was called to another cluster.
const firstCall = time.Second

// first returns the error of the first round, nil if that takes long.
func (k *calls) first(ctx context.Context) error {
	select {
	case <-k.called:
		return k.err()
	case <-ctx.Done():
	case <-time.After(firstCall):
	}
	return nil
}

// call joins nodes at the addresses. It tries again until this node sees a cluster, or ctx ends. Stop does not
// wait for it, as it cannot interrupt a call.
func (c *Cluster) call(ctx context.Context, addrs []string) *calls {
	k := &calls{called: make(chan struct{})}
	if len(addrs) == 0 {
		close(k.called)
		return k
	}
	go func() {
		pause, once := callEvery, sync.OnceFunc(func() { close(k.called) })
		defer once()
		for ctx.Err() == nil {
			if names, withCluster := c.present(); len(names) < 2 || !withCluster {
				err := c.membership.Join(addrs)
				k.mu.Lock()
				k.last = err
				k.mu.Unlock()
			}
			once()
			select {
			case <-ctx.Done():
			case <-time.After(pause):
			}
			pause = min(2*pause, maxCallEvery)
		}
	}()
	return k
}

func (k *calls) err() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.last
}

// meetAt joins nodes at the addresses that were given, until one of them knows a
// cluster, or as many are there as are to found one.
func (c *Cluster) meetAt(ctx context.Context) (bootstrap bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	calls := c.call(ctx, c.o.Join)
	for {
		alive, withCluster := c.present()
		switch why := calls.err(); {
		case withCluster:
			return false, nil
		case c.o.Expect > 0 && len(alive) >= c.o.Expect && c.bootstrapCandidate() == c.o.Name:
			if c.elect(ctx) {
				return true, nil
			}
		case len(alive) < 2 && refused(why):
			return false, fmt.Errorf("no node to join takes this one: %w", words(why))
		default:
			c.say(c.seedProgress(alive, why))
		}
		select {
		case <-ctx.Done():
			return false, fmt.Errorf("join %s: %w", strings.Join(c.o.Join, ", "), ctx.Err())
		case <-time.After(waitEvery):
		}
	}
}

// refused tells whether all nodes that were called have refused this one, for reasons that will not pass.
func refused(err error) bool {
	some := false
	for _, e := range parts(err) {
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
func parts(err error) []error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		if err == nil {
			return nil
		}
		return []error{err}
	}
	var all []error
	for _, e := range joined.Unwrap() {
		all = append(all, parts(e)...)
	}
	return all
}

// words joins errors into one line, without those of calls to this node itself.
func words(err error) error {
	var all []string
	for _, e := range parts(err) {
		if !errors.Is(e, membership.ErrSelf) {
			all = append(all, e.Error())
		}
	}
	return errors.New(strings.Join(all, "; "))
}

// meetingNews says what is being waited for.
func (c *Cluster) seedProgress(alive []string, why error) string {
	switch here := len(alive); {
	case here < 2 && why != nil:
		return "nobody to join yet: " + words(why).Error()
	case here < 2:
		return "calling " + strings.Join(c.o.Join, ", ")
	case c.o.Expect == 0:
		return fmt.Sprintf("%d nodes are here (%s), and none is in a cluster: start them with --bootstrap-expect %d to found one",
			here, strings.Join(alive, ", "), here)
	case here < c.o.Expect:
		return fmt.Sprintf("%d of %d nodes are here (%s)", here, c.o.Expect, strings.Join(alive, ", "))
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
func (c *Cluster) present() (names []string, withCluster bool) {
	for _, m := range c.membership.Members() {
		if m.Status == membership.Alive {
			names = append(names, m.Name)
			withCluster = withCluster || m.ClusterID != ""
		}
	}
	slices.Sort(names)
	return names, withCluster
}

func (c *Cluster) say(what string) {
	if c.o.Progress != nil && what != "" {
		c.o.Progress(Waiting{c}, what)
	}
}

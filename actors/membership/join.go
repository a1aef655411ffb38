package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/nodeauth"
)

const (
	// maxDials limits the number of concurrent join attempts.
	maxDials = 16
	// JoinLoop waits joinBackoff between attempts, doubling the wait up to maxJoinBackoff.
	joinBackoff, maxJoinBackoff = 200 * time.Millisecond, 5 * time.Second
	// maxRejoin limits how many missing members are contacted in one round.
	maxRejoin = 8
	// While other nodes still know this node by its previous address, it announces itself every announceInterval. It
	// continues for announceDuration after the conflict was last observed.
	announceInterval, announceDuration = 500 * time.Millisecond, 5 * time.Second
)

var (
	// ErrSelf means that the address belongs to this node.
	ErrSelf = errors.New("address belongs to this node")
	// ErrNoNode means that nothing is listening at the address.
	ErrNoNode = errors.New("no node is listening at this address")
	// ErrNoResponse means that the address is unreachable, or that its listener does not speak the gossip protocol.
	ErrNoResponse = errors.New("no valid response from a Troupe node")
)

// Join resolves each element of addrs, a host or host:port, and contacts all of the resulting addresses. It succeeds if
// at least one remote node accepts the join. Otherwise the error wraps each failure, such as nodeauth.ErrMismatch,
// ErrSelf, ErrNoNode, ErrNoResponse, or a *Refusal from a node of another cluster.
func (m *Membership) Join(addrs []string) error {
	ctx, cancel := context.WithTimeout(m.ctx, networkTimeout)
	targets, err := resolve(ctx, m.conf.Network, addrs)
	cancel()
	joined, joinErr := m.joinAll(targets)
	if len(joined) == 0 {
		return errors.Join(err, joinErr)
	}
	// Join again through serf, which broadcasts a join intent that overrides any earlier leave.
	_, err = m.serf.Join(joined[:1], true)
	if err != nil {
		return fmt.Errorf("join %s: %w", joined[0], err)
	}
	return nil
}

// JoinLoop retries Join with backoff until it succeeds, ctx is done or Shutdown is called.
func (m *Membership) JoinLoop(ctx context.Context, addrs []string) error {
	backoff, loggedErr := joinBackoff, ""
	for {
		err := m.Join(addrs)
		if err == nil {
			return nil
		}
		if text := err.Error(); text != loggedErr {
			loggedErr = text
			m.logs.warn("join failed, retrying", text)
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-m.ctx.Done():
			return errShutDown
		case <-time.After(backoff):
		}
		backoff = min(2*backoff, maxJoinBackoff)
	}
}

// SetKnownAddrs sets the function that returns addresses as Join takes them. Those at which no member is alive are
// contacted periodically, because serf forgets a member after a day's absence. These attempts also detect a second
// cluster with the same name.
func (m *Membership) SetKnownAddrs(known func() []string) { m.knownAddrs.Store(&known) }

// maintain periodically contacts missing members, and re-announces this node while other nodes know it by a different
// address.
func (m *Membership) maintain() {
	rejoin := time.NewTicker(m.conf.Timing.Rejoin)
	defer rejoin.Stop()
	announce := time.NewTicker(announceInterval)
	defer announce.Stop()
	first := 0 // index of the missing member at which the next round starts
	var announceUntil time.Time
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-rejoin.C:
			first = m.rejoin(first)
		case now := <-announce.C:
			if m.admission.nameConflict.Swap(false) {
				announceUntil = now.Add(announceDuration)
			}
			if now.Before(announceUntil) {
				m.mu.Lock()
				if !m.shutDown {
					m.announce()
				}
				m.mu.Unlock()
			}
		}
	}
}

// rejoin contacts up to maxRejoin missing members, starting at index first. It returns the index at which the next
// round should start, so that every missing member gets a turn.
func (m *Membership) rejoin(first int) (next int) {
	missing := m.missingAddrs()
	if len(missing) == 0 {
		return 0
	}
	first %= len(missing)
	missing = slices.Concat(missing[first:], missing[:first])
	if len(missing) > maxRejoin {
		missing = missing[:maxRejoin]
	}
	if _, err := m.joinAll(missing); err != nil {
		m.logs.logger.Debug("cannot reach missing members", "error", err)
	}
	return first + len(missing)
}

// missingAddrs returns the addresses of known members that are not alive.
func (m *Membership) missingAddrs() []string {
	alive := map[string]bool{}
	var addrs []string
	for _, member := range m.Members() {
		switch member.Status {
		case Alive:
			alive[member.GossipAddr()] = true
		case Failed:
			addrs = append(addrs, member.GossipAddr())
		}
	}
	if known := m.knownAddrs.Load(); known != nil {
		ctx, cancel := context.WithTimeout(m.ctx, networkTimeout)
		resolved, err := resolve(ctx, m.conf.Network, (*known)())
		cancel()
		if err != nil {
			m.logs.logger.Debug("cannot resolve member addresses", "error", err)
		}
		addrs = append(addrs, resolved...)
	}
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	return slices.DeleteFunc(addrs, func(addr string) bool {
		return slices.ContainsFunc(m.candidates(addr), func(candidate string) bool { return alive[candidate] })
	})
}

// joinAll contacts all of addrs concurrently, and returns the addresses that accepted this node.
func (m *Membership) joinAll(addrs []string) (joined []string, err error) {
	triedAddrs, results := make([]string, len(addrs)), make([]error, len(addrs))
	semaphore := make(chan struct{}, maxDials)
	var wg sync.WaitGroup
	for i, addr := range addrs {
		semaphore <- struct{}{}
		wg.Go(func() {
			triedAddrs[i], results[i] = m.joinAny(m.candidates(addr))
			<-semaphore
		})
	}
	wg.Wait()
	var errs []error
	for i, err := range results {
		if errors.Is(err, nodeauth.ErrMismatch) && m.conf.OnRejection != nil {
			m.conf.OnRejection(triedAddrs[i], err)
		}
		if err == nil {
			joined = append(joined, triedAddrs[i])
		} else {
			errs = append(errs, fmt.Errorf("%s: %w", triedAddrs[i], err))
		}
	}
	return joined, errors.Join(errs...)
}

// candidates returns the host:port addresses to try for addr, which comes from resolve and may lack a port. Gossip
// ports are derived from client ports and vary, so a bare host is tried at this node's own gossip port, at the default
// port and, on loopback, at the first discovery port.
func (m *Membership) candidates(addr string) []string {
	if _, _, err := net.SplitHostPort(addr); err == nil {
		return []string{addr}
	}
	withPort := func(port int) string { return net.JoinHostPort(addr, strconv.Itoa(port)) }
	addrs := []string{withPort(m.port), withPort(DefaultPort)}
	if net.ParseIP(addr).IsLoopback() {
		addrs = append(addrs, withPort(m.conf.BasePort))
	}
	return slices.Compact(addrs)
}

// joinAny tries the addresses in order until a node accepts or refuses the join. It returns that node's address and
// result, or the first failure if no node responded.
func (m *Membership) joinAny(addrs []string) (addr string, err error) {
	for _, next := range addrs {
		result := m.joinOne(next)
		if _, refused := errors.AsType[*Refusal](result); result == nil || refused ||
			errors.Is(result, nodeauth.ErrMismatch) {
			return next, result
		}
		if err == nil {
			addr, err = next, result
		}
	}
	return addr, err
}

// joinOne exchanges member lists with the node at addr, an ip:port.
func (m *Membership) joinOne(addr string) error {
	if m.ctx.Err() != nil {
		return errShutDown
	}
	if m.isSelf(addr) {
		return ErrSelf
	}
	_, err := m.serf.Memberlist().Join([]string{addr})
	if err == nil {
		return nil
	}
	text := err.Error() // memberlist preserves only the text of the errors below.
	if last := m.admission.lastRefusal.Load(); last != nil && strings.Contains(text, last.reason) {
		return last
	}
	if strings.Contains(text, syscall.ECONNREFUSED.Error()) {
		return ErrNoNode
	}
	if strings.Contains(text, nodeauth.ErrMismatch.Error()) {
		return m.conf.Secret.Mismatch()
	}
	_, after, _ := strings.Cut(text, "failed to join ")
	return fmt.Errorf("%w (%s)", ErrNoResponse, strings.TrimSpace(after))
}

// isSelf reports whether addr, an ip:port, refers to this node.
func (m *Membership) isSelf(addr string) bool {
	self := m.admission.self.Load()
	if addr == self.GossipAddr() {
		return true
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil || port != strconv.Itoa(m.port) && port != strconv.Itoa(m.localPort()) {
		return false
	}
	ip, bound := net.ParseIP(host), net.ParseIP(m.conf.Bind)
	if ip.Equal(bound) {
		return true
	}
	if !bound.IsUnspecified() {
		return false
	}
	if ip.IsLoopback() {
		return true
	}
	local, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(local, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(ip)
	})
}

// resolve returns every address of every host, as ip:port, or as a bare IP address if no port was given.
func resolve(ctx context.Context, n network.Network, addrs []string) ([]string, error) {
	var resolved []string
	var errs []error
	for _, addr := range addrs {
		host, port, err := net.SplitHostPort(addr)
		hasPort := err == nil
		if !hasPort {
			host = strings.Trim(addr, "[]")
		}
		if p, err := strconv.ParseUint(port, 10, 16); hasPort && (err != nil || p == 0) || host == "" {
			errs = append(errs, fmt.Errorf("invalid join address %q", addr))
			continue
		}
		ips, err := n.LookupIP(ctx, host)
		if err != nil {
			errs = append(errs, fmt.Errorf("resolve %q: %w", host, err))
			continue
		}
		for _, ip := range ips {
			if hasPort {
				resolved = append(resolved, net.JoinHostPort(ip.String(), port))
			} else {
				resolved = append(resolved, ip.String())
			}
		}
	}
	slices.Sort(resolved)
	return slices.Compact(resolved), errors.Join(errs...)
}

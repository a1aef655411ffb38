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

	"github.com/troupedb/troupe/actors/auth"
)

const (
	// maxDials bounds the addresses that are called at a time.
	maxDials = 16
	// joinPause is between two rounds of JoinLoop, doubled each time up to maxJoinPause.
	joinBackoff, maxJoinBackoff = 200 * time.Millisecond, 5 * time.Second
	// maxRejoin bounds how many absent members are called in a round.
	maxRejoin = 8
	// presentEvery is between two attempts to have this node's address taken while
	// others still believe in its last one; presentFor is how long after a sign of
	// that it goes on.
	announceInterval, announceDuration = 500 * time.Millisecond, 5 * time.Second
)

var (
	// ErrSelf: the address is this node's own.
	ErrSelf = errors.New("that is this node itself")
	// ErrNoNode: nobody listens there.
	ErrNoNode = errors.New("nobody listens there")
)

// Join calls the nodes at addrs, host or host:port, at all addresses that the hosts
// have, and succeeds if one took this node in. The error names why each did not: a
// *Refusal for a node of another cluster, auth.ErrMismatch, ErrSelf, ErrNoNode.
func (m *Membership) Join(addrs []string) error {
	ctx, cancel := context.WithTimeout(m.ctx, streamTimeout)
	targets, err := resolve(ctx, addrs)
	cancel()
	joined, joinErr := m.joinAll(targets)
	if len(joined) == 0 {
		return errors.Join(err, joinErr)
	}
	// Once more through serf, which lets all know that this node did not just leave.
	_, err = m.serf.Join(joined[:1], true)
	if err != nil {
		return fmt.Errorf("join %s: %w", joined[0], err)
	}
	return nil
}

// JoinLoop joins again and again until one answers.
func (m *Membership) JoinLoop(ctx context.Context, addrs []string) error {
	backoff, logged := joinBackoff, ""
	for {
		err := m.Join(addrs)
		if err == nil {
			return nil
		}
		if text := err.Error(); text != logged {
			logged = text
			m.logs.warn("no node to join yet", text)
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

// SetKnown gives where members are to be found, host:port, as the catalog has it:
// those that are not alive are called from time to time. serf forgets a member that
// has been away for a day.
func (m *Membership) SetKnownAddrs(known func() []string) { m.knownAddrs.Store(&known) }

// keep calls absent members, and presents this node anew while others believe it
// at another address.
func (m *Membership) maintain() {
	rejoin := time.NewTicker(m.conf.Timing.Rejoin)
	defer rejoin.Stop()
	announce := time.NewTicker(announceInterval)
	defer announce.Stop()
	first := 0 // of the absent, where the next round begins
	var until time.Time
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-rejoin.C:
			first = m.rejoin(first)
		case now := <-announce.C:
			if m.admission.nameConflict.Swap(false) {
				until = now.Add(announceDuration)
			}
			if now.Before(until) {
				m.mu.Lock()
				if !m.shutDown {
					m.announce()
				}
				m.mu.Unlock()
			}
		}
	}
}

func (m *Membership) rejoin(first int) (next int) {
	absent := m.missingAddrs()
	if len(absent) == 0 {
		return 0
	}
	first %= len(absent)
	absent = slices.Concat(absent[first:], absent[:first])
	if len(absent) > maxRejoin {
		absent = absent[:maxRejoin]
	}
	if _, err := m.joinAll(absent); err != nil {
		m.logs.logger.Debug("absent members", "error", err)
	}
	return first + len(absent)
}

// absent returns where members should be that are not alive.
func (m *Membership) missingAddrs() []string {
	alive := map[string]bool{}
	var failed []string
	for _, member := range m.Members() {
		switch member.Status {
		case Alive:
			alive[member.GossipAddr()] = true
		case Failed:
			failed = append(failed, member.GossipAddr())
		}
	}
	if known := m.knownAddrs.Load(); known != nil {
		ctx, cancel := context.WithTimeout(m.ctx, streamTimeout)
		more, err := resolve(ctx, (*known)())
		cancel()
		if err != nil {
			m.logs.logger.Debug("known members", "error", err)
		}
		failed = append(failed, more...)
	}
	slices.Sort(failed)
	failed = slices.Compact(failed)
	return slices.DeleteFunc(failed, func(addr string) bool { return alive[addr] })
}

// call joins the nodes at these addresses and returns those that took this one in.
func (m *Membership) joinAll(addrs []string) (joined []string, err error) {
	answered, results := make([]string, len(addrs)), make([]error, len(addrs))
	semaphore := make(chan struct{}, maxDials)
	var calls sync.WaitGroup
	for i, addr := range addrs {
		semaphore <- struct{}{}
		calls.Go(func() {
			answered[i], results[i] = m.joinAny(m.candidates(addr))
			<-semaphore
		})
	}
	calls.Wait()
	var errs []error
	for i, err := range results {
		if err == nil {
			joined = append(joined, answered[i])
		} else {
			errs = append(errs, fmt.Errorf("%s: %w", answered[i], err))
		}
	}
	return joined, errors.Join(errs...)
}

// candidates returns the addresses to try for a result of resolve. Gossip ports follow client ports, so a host without
// a port is tried at this node's own gossip port, at the default one, and on loopback at the first discovery port.
func (m *Membership) candidates(addr string) []string {
	if _, _, err := net.SplitHostPort(addr); err == nil {
		return []string{addr}
	}
	at := func(port int) string { return net.JoinHostPort(addr, strconv.Itoa(port)) }
	all := []string{at(m.port), at(DefaultPort)}
	if net.ParseIP(addr).IsLoopback() {
		all = append(all, at(m.conf.BasePort))
	}
	return slices.Compact(all)
}

// callAny calls the addresses in order until a node accepts or refuses this one. It returns that address and the
// result, or else the first failure.
func (m *Membership) joinAny(addrs []string) (addr string, err error) {
	for _, next := range addrs {
		result := m.joinOne(next)
		if _, refused := errors.AsType[*Refusal](result); result == nil || refused || errors.Is(result, auth.ErrMismatch) {
			return next, result
		}
		if err == nil {
			addr, err = next, result
		}
	}
	return addr, err
}

// callOne exchanges lists with the node at ip:port.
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
	text := err.Error() // memberlist keeps no more of the errors below
	if last := m.admission.lastRefusal.Load(); last != nil && strings.Contains(text, last.reason) {
		return last
	}
	if strings.Contains(text, syscall.ECONNREFUSED.Error()) {
		return ErrNoNode
	}
	if strings.Contains(text, auth.ErrMismatch.Error()) {
		return m.conf.Secret.Mismatch()
	}
	_, after, _ := strings.Cut(text, "failed to join ")
	return fmt.Errorf("no answer of a Troupe node (%s)", strings.TrimSpace(after))
}

// isSelf tells whether addr, ip:port, is this node.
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
func resolve(ctx context.Context, addrs []string) ([]string, error) {
	var all []string
	var errs []error
	for _, addr := range addrs {
		host, port, err := net.SplitHostPort(addr)
		hasPort := err == nil
		if !hasPort {
			host = strings.Trim(addr, "[]")
		}
		if n, err := strconv.ParseUint(port, 10, 16); hasPort && (err != nil || n == 0) || host == "" {
			errs = append(errs, fmt.Errorf("%q is no address to join", addr))
			continue
		}
		ips, err := net.DefaultResolver.LookupIPAddr(ctx, host)
		if err != nil {
			errs = append(errs, fmt.Errorf("resolve %q: %w", host, err))
			continue
		}
		for _, ip := range ips {
			if hasPort {
				all = append(all, net.JoinHostPort(ip.String(), port))
			} else {
				all = append(all, ip.String())
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all), errors.Join(errs...)
}

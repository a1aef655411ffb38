package access

import (
	"hash/maphash"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// window is for how long the wrong passwords of an address count, from the first one on.
	failureWindow = time.Minute
	// maxAddresses is how many addresses are remembered. A further one takes the place of any other.
	maxAddresses = 10_000
	// hostBits is the length of the IPv6 prefix that one machine usually has to itself.
	hostBits = 64
)

// Attempts limits how fast passwords can be guessed. The same wrong password counts once, so a program with an old password
// does not lock out others at its address. The zero value is ready. It is safe for concurrent use.
type LoginLimiter struct {
	mu        sync.Mutex
	byAddress map[netip.Prefix]failures
}

type failures struct {
	since  time.Time
	hashes []uint64 // hashes of name and password
}

var seed = maphash.MakeSeed()

// source returns who counts as one with "ip:port". All clients of a Unix socket do.
func addressPrefix(remote string) netip.Prefix {
	addr, _ := netip.ParseAddrPort(remote)
	ip := addr.Addr().Unmap()
	p, _ := ip.Prefix(min(ip.BitLen(), hostBits))
	return p
}

// Barred tells whether a client at "ip:port" must wait, as most different passwords from there were wrong. 0 is no limit.
func (a *LoginLimiter) Blocked(remote string, limit int, now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byAddress[addressPrefix(remote)].blocked(limit, now)
}

func (f failures) blocked(limit int, now time.Time) bool {
	return limit > 0 && len(f.hashes) >= limit && now.Sub(f.since) < failureWindow
}

// Check calls verify, which reports whether a password is correct, and counts the password if it is not. If barred is
// true, the caller must not reveal the result of verify. The limit is checked again after verify, because concurrent
// attempts from the same address may have reached it in the meantime.
func (a *LoginLimiter) Check(remote, name, password string, limit int, now time.Time, verify func() bool) (blocked bool) {
	switch {
	case a.Blocked(remote, limit, now):
		return true
	case verify():
		return a.Blocked(remote, limit, now)
	}
	return a.RecordFailure(remote, name, password, limit, now)
}

// Failed counts a wrong password. It reports whether the address had already reached the limit.
func (a *LoginLimiter) RecordFailure(remote, name, password string, limit int, now time.Time) (blocked bool) {
	prefix, hash := addressPrefix(remote), maphash.Comparable(seed, [2]string{name, password})
	a.mu.Lock()
	defer a.mu.Unlock()
	f, known := a.byAddress[prefix]
	if now.Sub(f.since) >= failureWindow {
		f = failures{since: now}
	}
	if len(f.hashes) >= limit || slices.Contains(f.hashes, hash) {
		return f.blocked(limit, now)
	}
	if a.byAddress == nil {
		a.byAddress = map[netip.Prefix]failures{}
	}
	for other := range a.byAddress {
		if known || len(a.byAddress) < maxAddresses {
			break
		}
		delete(a.byAddress, other)
	}
	f.hashes = append(f.hashes, hash)
	a.byAddress[prefix] = f
	return false
}

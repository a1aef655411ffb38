package auth

import (
	"hash/maphash"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/shard/command/acl"
)

const (
	// failureWindow is how long failed logins count against an address, measured from the first failure.
	failureWindow = time.Minute
	// maxAddresses limits the number of tracked addresses. At the limit, a new address evicts an arbitrary one.
	maxAddresses = 10_000
	// hostPrefixBits is the length of the IPv6 prefix that usually belongs to a single host.
	hostPrefixBits = 64
)

// LoginLimiter limits the rate at which passwords can be guessed. Repeating the same wrong password counts only once,
// so an application with an outdated password does not lock out other clients at its address. The zero value is ready
// to use, and a LoginLimiter is safe for concurrent use.
type LoginLimiter struct {
	// OnFailure, if not nil, receives the failures that are passed to Report. It must not block.
	OnFailure func(remote, user string)

	mu        sync.Mutex
	byAddress map[netip.Prefix]failures
}

type failures struct {
	since  time.Time
	hashes []uint64 // one hash per distinct pair of user name and password
}

var seed = maphash.MakeSeed()

// addressPrefix returns the prefix under which failures from remote ("ip:port") are counted. All Unix socket clients
// share one prefix.
func addressPrefix(remote string) netip.Prefix {
	addr, _ := netip.ParseAddrPort(remote)
	ip := addr.Addr().Unmap()
	p, _ := ip.Prefix(min(ip.BitLen(), hostPrefixBits))
	return p
}

// Blocked reports whether logins from remote ("ip:port") are blocked. An address is blocked once its number of distinct
// wrong passwords within failureWindow reaches limit. A limit of 0 disables blocking.
func (l *LoginLimiter) Blocked(remote string, limit int, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byAddress[addressPrefix(remote)].blocked(limit, now)
}

func (f failures) blocked(limit int, now time.Time) bool {
	return limit > 0 && len(f.hashes) >= limit && now.Sub(f.since) < failureWindow
}

// Check calls verify, which reports whether the password is correct, and records a failure if it is not. If blocked is
// true, the caller must not reveal the result of verify. The limit is checked again after verify, because concurrent
// attempts from the same address may have reached it in the meantime.
func (l *LoginLimiter) Check(
	remote, name, password string, limit int, now time.Time, verify func() bool,
) (blocked bool) {
	switch {
	case l.Blocked(remote, limit, now):
		return true
	case verify():
		return l.Blocked(remote, limit, now)
	}
	return l.RecordFailure(remote, name, password, limit, now)
}

// RecordFailure records a wrong password. It reports whether the address had already reached the limit.
func (l *LoginLimiter) RecordFailure(remote, name, password string, limit int, now time.Time) (blocked bool) {
	prefix, hash := addressPrefix(remote), maphash.Comparable(seed, [2]string{name, password})
	l.mu.Lock()
	defer l.mu.Unlock()
	f, known := l.byAddress[prefix]
	if now.Sub(f.since) >= failureWindow {
		f = failures{since: now}
	}
	if len(f.hashes) >= limit || slices.Contains(f.hashes, hash) {
		return f.blocked(limit, now)
	}
	if l.byAddress == nil {
		l.byAddress = map[netip.Prefix]failures{}
	}
	// If the address is new and the map is full, evict an arbitrary address.
	for other := range l.byAddress {
		if known || len(l.byAddress) < maxAddresses {
			break
		}
		delete(l.byAddress, other)
	}
	f.hashes = append(f.hashes, hash)
	l.byAddress[prefix] = f
	return false
}

// Report passes a refused login from remote ("ip:port") to OnFailure. It omits the user's name unless that user exists,
// because the name may otherwise be a misplaced password.
func (l *LoginLimiter) Report(remote, name string, users *acl.Users) {
	if l.OnFailure == nil {
		return
	}
	if users.Find(name) == nil {
		name = ""
	}
	l.OnFailure(remote, name)
}

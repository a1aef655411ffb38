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
	window = time.Minute
	// maxAddresses is how many addresses are remembered. A further one takes the place of any other.
	maxAddresses = 10_000
	// hostBits is the length of the IPv6 prefix that one machine usually has to itself.
	hostBits = 64
)

// Attempts limits how fast passwords can be guessed. The same wrong password counts once, so a program with an old password
// does not lock out others at its address. The zero value is ready. It is safe for concurrent use.
type Attempts struct {
	mu sync.Mutex
	by map[netip.Prefix]failures
}

type failures struct {
	since time.Time
	tried []uint64 // hashes of name and password
}

var seed = maphash.MakeSeed()

// source returns who counts as one with "ip:port". All clients of a Unix socket do.
func source(remote string) netip.Prefix {
	at, _ := netip.ParseAddrPort(remote)
	ip := at.Addr().Unmap()
	p, _ := ip.Prefix(min(ip.BitLen(), hostBits))
	return p
}

// Barred tells whether a client at "ip:port" must wait, as most different passwords from there were wrong. 0 is no limit.
func (a *Attempts) Barred(remote string, most int, now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.by[source(remote)].barred(most, now)
}

func (f failures) barred(most int, now time.Time) bool {
	return most > 0 && len(f.tried) >= most && now.Sub(f.since) < window
}

// Check calls verify, which reports whether a password is correct, and counts the password if it is not. If barred is
// true, the caller must not reveal the result of verify. The limit is checked again after verify, because concurrent
// attempts from the same address may have reached it in the meantime.
func (a *Attempts) Check(remote, name, password string, most int, now time.Time, verify func() bool) (barred bool) {
	switch {
	case a.Barred(remote, most, now):
		return true
	case verify():
		return a.Barred(remote, most, now)
	}
	return a.Failed(remote, name, password, most, now)
}

// Failed counts a wrong password. It reports whether the address had already reached the limit.
func (a *Attempts) Failed(remote, name, password string, most int, now time.Time) (barred bool) {
	from, tried := source(remote), maphash.Comparable(seed, [2]string{name, password})
	a.mu.Lock()
	defer a.mu.Unlock()
	f, known := a.by[from]
	if now.Sub(f.since) >= window {
		f = failures{since: now}
	}
	if len(f.tried) >= most || slices.Contains(f.tried, tried) {
		return f.barred(most, now)
	}
	if a.by == nil {
		a.by = map[netip.Prefix]failures{}
	}
	for other := range a.by {
		if known || len(a.by) < maxAddresses {
			break
		}
		delete(a.by, other)
	}
	f.tried = append(f.tried, tried)
	a.by[from] = f
	return false
}

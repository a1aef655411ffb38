package audit

import (
	"net"
	"time"
)

const (
	// loginWindow is the period for which failed logins are counted before they are recorded.
	loginWindow = time.Minute
	// maxLoginAddresses limits the addresses that get an entry of their own in one window. It bounds both the memory of
	// the counts and the rate at which clients without a password can fill the log.
	maxLoginAddresses = 256
	// otherAddresses is the address of the entry that counts the failures of all further addresses.
	otherAddresses = "(other)"
)

// failedLogins holds the counts of the current window, which starts with its first failure. The zero value means that
// there is no window.
type failedLogins struct {
	entries []Entry        // in the order of each address's first failure
	index   map[string]int // the position of each address in entries
	timer   *time.Timer    // ends the window
}

// FailedLogin counts a failed login from remote ("ip:port"). user is the user that the client has named, and must be
// empty if there is no such user, because the name may then be a misplaced password.
func (l *Log) FailedLogin(remote, user string) {
	addr, _, err := net.SplitHostPort(remote)
	if err != nil {
		addr = remote
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	w := &l.logins
	if w.timer == nil {
		w.index = map[string]int{}
		w.timer = time.AfterFunc(loginWindow, func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.endLoginWindow()
		})
	}
	i, known := w.index[addr]
	if !known && len(w.entries) >= maxLoginAddresses {
		addr = otherAddresses
		i, known = w.index[addr]
	}
	if !known {
		i, w.index[addr] = len(w.entries), len(w.entries)
		w.entries = append(w.entries, Entry{Time: l.now(), Action: "login-failed", Addr: addr})
	}
	w.entries[i].Count++
	if user != "" {
		w.entries[i].User = shorten(user)
	}
}

// endLoginWindow records the counts of the current window, if there is one. The caller must hold mu.
func (l *Log) endLoginWindow() {
	if l.logins.timer != nil {
		l.logins.timer.Stop()
	}
	for _, e := range l.logins.entries {
		l.enqueue(e)
	}
	l.logins = failedLogins{}
}

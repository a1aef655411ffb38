package saga

import (
	"io"
	"time"
)

// Dial connects to another server. What the program sends there cannot be rolled back, so after the first byte the call
// is never run again: if its attempt aborts, it fails with ErrInterrupted. To keep that rare, Dial first restarts a
// call that runs in any way that may have to be given up, and does not return in that case. Afterward the attempt keeps
// its time, even if the call then has no single time.
func (t *Tx) Dial(host, port string, timeout time.Duration) (io.ReadWriteCloser, error) {
	t.Mode().RestartIfOnEventLoop()
	t.Mode().RestartIfInterleaved()
	r := t.exec.(*run) // An inline program has been restarted.
	switch {
	case r.rehearsal.active:
		panic(cannotRehearse{})
	case r.outdatedRounds > 0:
		panic(abandoned{})
	}
	t.Mode().ReturnIfDelegated()
	if r.useWorkspace {
		panic(diverged{})
	}
	t.time.final = true
	conn, err := t.env.Dial(host, port, timeout)
	if err != nil {
		return nil, err
	}
	return externalConn{conn, r}, nil
}

// externalConn is a connection that makes its run irreversible once it has sent anything.
type externalConn struct {
	io.ReadWriteCloser
	run *run
}

// Write implements io.Writer.
func (c externalConn) Write(b []byte) (int, error) {
	n, err := c.ReadWriteCloser.Write(b)
	c.run.irreversible = c.run.irreversible || n > 0
	return n, err
}

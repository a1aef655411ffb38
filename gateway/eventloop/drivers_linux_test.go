package eventloop

import (
	"runtime"
	"testing"
)

// drivers are the drivers that the suite runs against.
var drivers = map[string]func(t *testing.T, h Handler) Driver{
	"epoll": func(t *testing.T, h Handler) Driver { return newEpoll(t, h, false) },
	"epoll with dedicated procs": func(t *testing.T, h Handler) Driver {
		before := runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + testLoops)
		t.Cleanup(func() { runtime.GOMAXPROCS(before) })
		return newEpoll(t, h, true)
	},
	withTLS:    func(t *testing.T, h Handler) Driver { return newEpoll(t, h, false) },
	"shared":   newSharedPortable,
	"portable": func(t *testing.T, h Handler) Driver { return newPortable(t, h) },
}

const testLoops = 2

func newEpoll(t *testing.T, h Handler, dedicatedProcs bool) Driver {
	d, err := New(Options{Loops: testLoops, DedicatedProcs: dedicatedProcs}, h, keepAlive)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

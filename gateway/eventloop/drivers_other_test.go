//go:build !linux

package eventloop

import "testing"

// drivers are the drivers that the suite runs against.
var drivers = map[string]func(t *testing.T, h Handler) Driver{
	"shared":   newSharedPortable,
	"portable": func(t *testing.T, h Handler) Driver { return newPortable(t, h) },
}

package commands_test

import (
	"testing"

	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestFunctionFlushAndListWithoutLibraries(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("FUNCTION FLUSH", "+OK")
	c.Expect("FUNCTION FLUSH async", "+OK")
	c.Expect("FUNCTION FLUSH now", "-ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
	c.Expect("FUNCTION LIST LIBRARYNAME x WITHCODE", "[]")
	c.Expect("FUNCTION LIST LIBRARYNAME", "-ERR library name argument was not given")
}

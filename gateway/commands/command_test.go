package commands_test

import (
	"fmt"
	"testing"

	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestCommandIntrospection(t *testing.T) {
	node := servertest.Start(t)
	c := servertest.Dial(t, node)
	c.Expect("COMMAND COUNT", fmt.Sprintf(":%d", len(node.Server.Table.Top())))
	c.Expect("COMMAND GETKEYS MSET a 1 b 2", `["a" "b"]`)
	c.Expect("COMMAND LIST FILTERBY PATTERN config|se*", `["config|set"]`)
	c.Expect("COMMAND INFO nothing", "[nil]")
	c.Match("COMMAND DOCS get", `^\["get" \["summary" `)
	c.Match("COMMAND HELP", "COMMAND <subcommand>")
	c.Match("COMMAND LIST FILTERBY PATTERN ~*", `^\[\]$`)
}
